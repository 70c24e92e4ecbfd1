"""Built-in profiles, and recognising an operator's profile."""

import string

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.knowledge.profile import ControllerProfile, Default, Knob, Profile, Recognition, matches_pattern
from advisor.knowledge.profiles import GENERIC, KUBERAY, PROFILES, get_profile
from advisor.knowledge.recognition import SeenOperator, list_matches, recognise_profile
from advisor.knowledge.reconcile_programs import EXTERNAL_CALLERS, FIXED_WORKERS, PROGRAMS
from advisor.knowledge.versions import VERSIONS, latest
from advisor.model.setting_table import SETTINGS

NAMES = [profile.name for profile in PROFILES]
KNOWN = sorted({name for profile in PROFILES for name in profile.recognised_by.controllers})
WORDS = st.one_of(st.sampled_from(KNOWN), st.text(string.ascii_lowercase, min_size=1, max_size=8))


@pytest.mark.parametrize("profile", PROFILES, ids=NAMES)
class TestEachProfile:
    def test_profile_round_trips_through_json(self, profile: Profile) -> None:
        assert msgspec.json.decode(msgspec.json.encode(profile), type=Profile) == profile

    def test_each_value_has_a_source(self, profile: Profile) -> None:
        sources = [default.source for _, knob in profile.knobs() for default in knob.defaults]
        sources += [controller.source for controller in profile.controllers]
        assert all(map(str.strip, sources))

    def test_defaults_are_unique_per_controller_and_release(self, profile: Profile) -> None:
        for _, knob in profile.knobs():
            places = [(default.controller, default.since) for default in knob.defaults]
            assert len(set(places)) == len(places)

    def test_setting_with_default_has_a_flag_or_instructions(self, profile: Profile) -> None:
        for _, knob in profile.knobs():
            assert knob.flag or knob.words or not knob.defaults

    def test_profile_is_recognised_by_its_names_and_controllers(self, profile: Profile) -> None:
        for name in profile.recognised_by.operators:
            assert recognise_profile(SeenOperator(operator=name.upper())).profile is profile
        if controllers := profile.recognised_by.controllers:
            assert recognise_profile(SeenOperator(controllers=controllers)).profile is profile

    def test_profile_is_found_by_name(self, profile: Profile) -> None:
        assert get_profile(profile.name) is profile


class TestKubeRay:
    def test_profile_matches_the_release_facts(self) -> None:
        values = dict(latest().helm_value_paths)
        for name, knob in KUBERAY.knobs():
            assert (knob.flag, knob.field, knob.helm_value) == (
                SETTINGS[name].flag,
                SETTINGS[name].configuration_field,
                values[name],
            )
        newest = [KUBERAY.qps.defaults[-1].value, KUBERAY.burst.defaults[-1].value]
        assert newest == [latest().default_qps, latest().default_burst]
        assert KUBERAY.fixed_workers == FIXED_WORKERS
        assert KUBERAY.external_callers == EXTERNAL_CALLERS
        assert {KUBERAY.program(program.controller) for program in PROGRAMS} == set(PROGRAMS)

    def test_every_controller_label_of_every_release_is_recognised(self) -> None:
        for version in VERSIONS:
            for _, label in version.controller_labels:
                assert recognise_profile(SeenOperator(controllers=[label])).profile is KUBERAY


def test_defaults_that_depend_on_the_release_are_not_assumed() -> None:
    """Kueue's changed with 0.19, and Flux has no limiter where the API server has priority and fairness."""
    for name in ("kueue", "flux"):
        profile = get_profile(name)
        assert profile is not None
        assert (profile.qps.default, profile.burst.default) == (None, None)
        assert len(profile.qps.defaults) == 2


class TestKnob:
    def test_ambiguous_or_per_controller_default_is_none(self) -> None:
        first, second = Default(value=20, source="a"), Default(value=-1, since="2", source="b")
        assert Knob(defaults=(first,)).default == first
        assert Knob(defaults=(first, second)).default is None
        assert Knob(defaults=(Default(value=5, source="a", controller="x"),)).default is None
        assert GENERIC.qps.default is None

    def test_controller_flag_overrides_common_flag(self) -> None:
        knob = Knob(flag="--workers", flags={"backup": "--backup-workers"})
        assert (knob.flag_for("backup"), knob.flag_for("database")) == ("--backup-workers", "--workers")

    def test_unknown_setting_raises_key_error(self) -> None:
        with pytest.raises(KeyError):
            KUBERAY.knob("cpu")


class TestRecognise:
    @given(
        controllers=st.lists(WORDS, unique=True, max_size=6),
        operator=st.none() | WORDS,
        series=st.lists(WORDS, max_size=3),
        labels=st.dictionaries(st.sampled_from(["job", "container"]), st.lists(WORDS, max_size=2)),
    )
    @pytest.mark.long
    def test_recognition_always_succeeds_regardless_of_order(
        self, controllers: list[str], operator: str | None, series: list[str], labels: dict[str, list[str]]
    ) -> None:
        seen = SeenOperator(operator=operator, controllers=controllers, series=series, labels=labels)
        turned = SeenOperator(operator=operator, controllers=controllers[::-1], series=set(series), labels=labels)
        found = recognise_profile(seen)
        assert found.profile in PROFILES
        assert found.why
        assert recognise_profile(turned) == found

    def test_profile_with_more_matching_controllers_wins(self) -> None:
        """Kueue also reconciles Ray's kinds."""
        seen = SeenOperator(controllers=["rayjob", "raycluster", "workload", "clusterqueue", "localqueue"])
        found = recognise_profile(seen)
        assert found.profile.name == "kueue"
        assert found.why.endswith("controllers clusterqueue, localqueue, workload")

    @pytest.mark.parametrize(
        ("name", "controllers"),
        [
            ("kueue", ["rayjob", "raycluster", "workload_controller", "clusterqueue_controller", "cohort_controller"]),
            ("flux", ["helmrelease"]),
            ("flux", ["gitrepository", "helmchart", "bucket"]),
            ("spark-operator", ["spark-application-controller", "mutating-webhook-configuration-controller"]),
            ("argo-workflows", ["workflow_queue", "pod_cleanup_queue"]),
        ],
    )
    def test_renamed_or_separate_controllers_are_recognised(self, name: str, controllers: list[str]) -> None:
        assert recognise_profile(SeenOperator(controllers=controllers)).profile.name == name

    @pytest.mark.parametrize(
        ("seen", "name", "why"),
        [
            (SeenOperator(leases=["ray-operator-leader"]), "kuberay", "lease ray-operator-leader"),
            (SeenOperator(series=["kuberay_cluster_info", "up"]), "kuberay", "series kuberay_cluster_info"),
            (
                SeenOperator(labels={"job": ["kustomize-controller-2"]}),
                "flux",
                "labels job=kustomize-controller-2",
            ),
            (SeenOperator(), "kuberay", "no controller"),
            (SeenOperator(operator="rook"), "generic", "called rook"),
            (
                SeenOperator(controllers=["f", "e", "d", "c", "b", "a"]),
                "generic",
                "a, b, c, d and 2 more",
            ),
            (SeenOperator(operator="mine", controllers=["kustomization"]), "flux", "controllers kustomization"),
            (SeenOperator(operator="kueue", controllers=["kustomization"]), "kueue", "called kueue"),
        ],
    )
    def test_name_precedes_controllers_lease_series_and_labels(self, seen: SeenOperator, name: str, why: str) -> None:
        found = recognise_profile(seen)
        assert found.profile.name == name
        assert why in found.why

    def test_only_trailing_star_is_a_wildcard(self) -> None:
        assert matches_pattern("a*", "ab")
        assert not matches_pattern("a*b", "aab")
        assert not matches_pattern("a", "ab")

    def test_generic_profile_matches_nothing(self) -> None:
        assert not any(list_matches(GENERIC, SeenOperator(controllers=KNOWN, series=["kuberay_x"])).values())


def test_controller_properties_follow_from_the_profile() -> None:
    profile = Profile(
        name="mine",
        title="mine",
        summary="mine",
        recognised_by=Recognition(),
        controllers=(
            ControllerProfile(name="a", workers=1, source="x"),
            ControllerProfile(name="b", external_calls=True, source="x"),
            ControllerProfile(name="c", external_calls=False, source="x"),
        ),
    )
    assert profile.fixed_workers == {"a": 1}
    assert profile.external_callers == {"b"}
    assert profile.known_callers == {"b", "c"}
    assert [profile.stays_inside(name) for name in "abcd"] == [False, False, True, False]
    assert profile.program("raycluster") is None
