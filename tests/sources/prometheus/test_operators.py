"""Discovering the operators in a store and selecting one."""

import pytest

from advisor.errors import NothingToAnalyseError, UnknownNameError
from advisor.knowledge.profile import Profile, Recognition
from advisor.knowledge.profiles import get_profile
from advisor.knowledge.profiles.other_operators import KUEUE
from advisor.sources.prometheus.operators import Operator, choose_operator, group_operators, make_finders
from advisor.sources.prometheus.promql import Matcher
from tests.messages import Mentions

KUBERAY = [
    {"namespace": "ray", "job": "kuberay-operator", "controller": name, "pod": "op-1"}
    for name in ("raycluster", "rayjob", "rayservice")
]
FLUX = {"namespace": "flux-system", "job": "flux", "controller": "kustomization", "pod": "flux-1"}


def test_series_of_one_job_are_one_operator() -> None:
    found = group_operators([*KUBERAY, {**KUBERAY[0], "pod": "op-2"}])
    assert found == (
        Operator("", "ray", "kuberay-operator", "", ("raycluster", "rayjob", "rayservice"), ("op-1", "op-2")),
    )
    assert found[0].name == "ray/kuberay-operator"


@pytest.mark.parametrize("label", ["cluster", "k8s_cluster_name"])
def test_clusters_are_distinguished_by_common_labels(label: str) -> None:
    found = group_operators([{**KUBERAY[0], label: name} for name in ("eu", "us")])
    assert [operator.cluster for operator in found] == ["eu", "us"]
    assert Matcher(label, "=", "us") in found[1].matchers()


def test_custom_cluster_label_separates_operators() -> None:
    series = [{**KUBERAY[0], "site": name} for name in ("a", "b")]
    assert len(group_operators(series)) == 1
    assert [operator.cluster for operator in group_operators(series, "site")] == ["a", "b"]


def test_absent_labels_give_no_matchers() -> None:
    (operator,) = group_operators([{"controller": "raycluster", "instance": "10.0.0.1:8080"}])
    assert (operator.matchers(), operator.name) == ((), "unnamed")


def test_user_matchers_are_kept() -> None:
    further = (Matcher("env", "=", "prod"),)
    assert group_operators(KUBERAY, "", further)[0].matchers()[-1] == further[0]


def test_only_kuberay_operator_is_chosen_among_others() -> None:
    assert choose_operator(group_operators([*KUBERAY, FLUX]), narrowed=False, where="store").job == "kuberay-operator"


def test_other_operator_needs_an_explicit_filter() -> None:
    operators = group_operators([FLUX])
    assert choose_operator(operators, narrowed=True, where="store").job == "flux"
    with pytest.raises(UnknownNameError) as caught:
        choose_operator(operators, narrowed=False, where="store")
    assert str(caught.value) == Mentions(
        "store ... KubeRay ... flux-system/flux ... --cluster ... --namespace ... --job"
    )


def test_several_operators_are_listed_not_guessed() -> None:
    operators = group_operators([{**KUBERAY[0], "cluster": f"c{number:02d}"} for number in range(12)])
    with pytest.raises(UnknownNameError) as caught:
        choose_operator(operators, narrowed=False, where="store")
    assert caught.value.message == Mentions("12 operators ... c00/ray/kuberay-operator, c01/")
    assert caught.value.message.endswith("c09/ray/kuberay-operator and 2 more")


def test_no_operator_suggests_the_service_monitor() -> None:
    with pytest.raises(NothingToAnalyseError) as caught:
        choose_operator((), narrowed=False, where="store")
    for value in ("enabled", "additionalLabels.release", "selector.release"):
        assert f"metrics.serviceMonitor.{value}" in caught.value.hint


def test_standby_replica_is_found_by_its_lease() -> None:
    lease = {
        "__name__": "leader_election_master_status",
        "name": "ray-operator-leader",
        "namespace": "ray",
        "job": "op",
    }
    (operator,) = group_operators([lease])
    assert (operator.is_kuberay, operator.controllers) == (True, ())


def test_object_series_are_selected_without_namespace() -> None:
    """Their namespace label is the object's, not the operator's."""
    (operator,) = group_operators(KUBERAY)
    assert operator.objects() == (Matcher("job", "=", "kuberay-operator"), Matcher("pod", "=", "op-1"))


class TestProfiles:
    """A profile selects only its own operators, unless the user narrows the choice."""

    def test_profile_chooses_its_own_operator(self) -> None:
        operators = group_operators([*KUBERAY, FLUX])
        assert choose_operator(operators, narrowed=False, where="store", profile=get_profile("flux")).job == "flux"
        assert (
            choose_operator(operators, narrowed=False, where="store", profile=get_profile("kuberay")).job
            == "kuberay-operator"
        )

    def test_generic_profile_matches_every_operator(self) -> None:
        generic = get_profile("generic")
        assert choose_operator(group_operators([FLUX]), narrowed=False, where="store", profile=generic).job == "flux"
        with pytest.raises(UnknownNameError, match="2 operators"):
            choose_operator(group_operators([*KUBERAY, FLUX]), narrowed=False, where="store", profile=generic)

    def test_missing_operator_error_names_the_profile(self) -> None:
        kueue = get_profile("kueue")
        with pytest.raises(UnknownNameError, match=r"Kueue.*flux-system/flux"):
            choose_operator(group_operators([FLUX]), narrowed=False, where="store", profile=kueue)
        assert choose_operator(group_operators([FLUX]), narrowed=True, where="store", profile=kueue).job == "flux"
        with pytest.raises(NothingToAnalyseError) as caught:
            choose_operator((), narrowed=False, where="store", profile=kueue)
        assert "KubeRay" not in caught.value.hint

    def test_finders_include_the_lease_of_the_profile(self) -> None:
        own = Profile(name="own", title="Own", summary="Ours.", lease="own-leader", recognised_by=Recognition())
        assert make_finders(())[1] == 'leader_election_master_status{name="ray-operator-leader"}'
        assert make_finders((), own)[1] == 'leader_election_master_status{name="own-leader"}'
        assert len(make_finders((), get_profile("flux"))) == 1

    def test_kueue_is_not_taken_for_kuberay(self) -> None:
        """Kueue has controllers for Ray's kinds too."""
        names = ("rayjob", "raycluster", "workload", "clusterqueue", "localqueue")
        operators = group_operators([{**FLUX, "job": "kueue", "controller": name} for name in names])
        assert not operators[0].is_kuberay
        assert operators[0].matches_profile(KUEUE)
