"""Which repetitions are loops, what drives them, and that ordinary life has none."""

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.recordings.pseudonyms import Pseudonyms
from fakes.kubernetes.objects import NOW, Cluster, ago, condition, container, ended, make, pod
from tests.reasons.examples import QUOTA
from tests.reasons.looping_clusters import REJECTED, lose, make_line, replace_pods, sized, with_log
from tests.sources.pastes.pasting import read

SHUT_DOWN = {"phase": "Failed", "reason": "Terminated", "message": "terminated in response to imminent node shutdown"}
CRASHED = {"phase": "Failed", "containerStatuses": [container(ended(1))]}


def list_drivers(live):
    return [loop.driver for reason in live.reasons for loop in reason.loops]


class TestLostPods:
    @pytest.mark.parametrize("role", ["head", "g-worker"])
    @pytest.mark.parametrize("every", [1, 30])
    @pytest.mark.long_except("30-g-worker")
    def test_rejected_pods_are_a_loop_of_their_team(self, role, every):
        (reason,) = replace_pods(REJECTED, every=every, first=120, role=role).reasons
        (loop,) = reason.loops
        assert (loop.subject, loop.driver, loop.count) == ("RayCluster team-a/demo", "SysctlForbidden", 120 / every)
        assert (loop.per_second, loop.requests_per_second) == pytest.approx((1 / every, 2 / every))
        assert (reason.owner, reason.is_ongoing) == ("workload", True)
        assert "somaxconn" in reason.message

    def test_driver_needs_no_pattern(self):
        (reason,) = replace_pods({"phase": "Failed", "reason": "MoonPhase", "message": "not tonight"}).reasons
        assert (reason.loops[0].driver, reason.message) == ("MoonPhase", "MoonPhase: not tonight")

    def test_refused_host_drives_the_replacement_of_the_others(self):
        assert list_drivers(replace_pods(None).reconcile(3, error=QUOTA)) == ["quota-exceeded"]

    def test_no_driver_is_guessed(self):
        assert list_drivers(replace_pods(None)) == [""]

    def test_loop_is_over_after_a_calm_minute_or_with_its_object(self):
        assert replace_pods(REJECTED, first=200, last=70).over == ["container-config"]
        assert replace_pods(REJECTED, last=4).delete("RayCluster", "demo", 3).over == ["container-config"]

    def test_pods_that_fail_together_are_one_round_however_slowly_they_are_deleted(self):
        live = Cluster(sized(), age=900)
        for age in range(200, 0, -2):
            lose(live, 300, age, CRASHED)
        assert list_drivers(live) == []

    def test_retries_of_a_job_are_no_loop(self):
        live = Cluster(make("RayJob", "train"), age=900)
        for age in range(200, 0, -20):
            live.put(make("RayCluster", f"train-{age}", owner="RayJob/train"), age)
            lose(live, age, age - 10, CRASHED, role="head", cluster=f"train-{age}")
        assert list_drivers(live) == []

    @given(st.integers(0))
    @pytest.mark.long
    def test_autoscaling_and_spot_losses_are_no_loop(self, seed):
        random, live, age = Random(seed), Cluster(sized(), age=900), 890
        drained = {"conditions": [condition("DisruptionTarget", "True", 1, "EvictionByEvictionAPI")]}
        for generation in range(2, 40, 2):
            born, age = age, age - random.randint(5, 45)
            if random.random() < 0.5:
                lose(live, born, age, random.choice([SHUT_DOWN, drained, None]), was_ready=True)
                continue
            live.put(sized(5, "autoscaler", generation, born), born)
            lose(live, born, age, random.choice([CRASHED, None]), was_ready=random.random() < 0.5)
            live.put(sized(4, "autoscaler", generation + 1, age, ["a"]), age)
        assert list_drivers(live) == []


class TestWriters:
    def write(self, writes, every):
        live = Cluster(sized(), age=900)
        for index, (fields, writer) in enumerate(writes):
            age = every * (len(writes) - index)
            live.put(sized(writer=writer, generation=index + 2, age=age, **fields), age)
        return live

    def test_both_writers_and_their_field_are_named(self):
        (reason,) = self.write([({"replicas": 2}, "argocd"), ({"replicas": 12}, "script")] * 3, 30).reasons
        assert reason.loops[0].driver == "replicas: argocd, script"
        assert "to 2 Pods by argocd and to 12 Pods by script" in reason.message

    def test_suspension_may_be_the_field(self):
        live = self.write([({"suspend": True}, "flux"), ({"suspend": False}, "kueue")] * 3, 30)
        assert list_drivers(live) == ["spec.suspend: flux, kueue"]

    @pytest.mark.parametrize(("every", "drivers"), [(10, ["replicas: script"]), (60, [])])
    def test_one_name_has_to_be_faster_than_autoscaling(self, every, drivers):
        assert list_drivers(self.write([({"replicas": n}, "script") for n in (2, 12) * 5], every)) == drivers

    def test_writers_that_do_not_undo_each_other_are_no_loop(self):
        assert list_drivers(self.write([({"replicas": n}, "ab"[n % 2]) for n in range(10)], 10)) == []

    @pytest.mark.parametrize(("state", "drivers"), [(None, ["rayClusterConfig"]), ("ready", [])])
    def test_updates_of_a_service_are_a_loop_unless_they_get_ready(self, state, drivers):
        live = Cluster(make("RayService", "shop"), age=900)
        for age in range(200, 0, -40):
            new = make("RayCluster", f"shop-{age}", age=age, owner="RayService/shop")
            live.put(new, age).put(new | {"status": {"state": state}}, age - 20)
        assert list_drivers(live) == drivers


class TestLog:
    AGES = range(150, 0, -2)
    OLD_NAMES = tuple(make_line(age, "Deleting pod", name=name) for age in AGES for name in "abc")

    def test_old_names_are_a_loop_also_under_pseudonyms(self):
        live = with_log(self.OLD_NAMES)
        assert live.reasons[0].loops[0].per_second == pytest.approx(1.5)
        assert list_drivers(with_log(map(Pseudonyms().line, live.records))) == ["workersToDelete"]

    def test_scale_downs_and_a_draining_worker_are_no_loop(self):
        assert not with_log(make_line(age, "Deleting pod", name=f"w{age // 40}") for age in self.AGES).reasons
        assert not list_drivers(with_log(self.OLD_NAMES, pod(name="a", deletionTimestamp=ago(150))))

    def test_deletion_that_fails_is_no_loop(self):
        messages = ("Deleting pod", "Reconciler error")
        lines = (make_line(age, message, name="a", error="500") for age in self.AGES for message in messages)
        assert list_drivers(with_log(lines)) == []

    @pytest.mark.parametrize(
        ("finalizer", "drivers"),
        [("a.io/backup", ["finalizer a.io/backup"]), ("ray.io/gcs-ft-redis-cleanup-finalizer", [])],
    )
    def test_finalizer_drives_the_deletion_of_old_clusters(self, finalizer, drivers):
        lines = (
            make_line(age, "reconcileRayCluster", "RayService", **{"delete Ray cluster": "a"}) for age in self.AGES
        )
        old = make("RayCluster", "a", owner="RayService/demo", deletionTimestamp=ago(150), finalizers=[finalizer])
        assert list_drivers(with_log(lines, old)) == drivers

    def test_few_old_names_in_rare_reconciles_are_no_loop(self):
        lines = (make_line(age, "Deleting pod", name=f"w{n}") for age in range(900, 0, -40) for n in range(10))
        assert not with_log(lines).reasons

    def test_slow_termination_becomes_no_loop_when_its_object_is_gone(self):
        field, finalizer = {"delete Ray cluster": "a"}, "ray.io/gcs-ft-redis-cleanup-finalizer"
        lines = (make_line(age, "reconcileRayCluster", "RayService", **field) for age in self.AGES)
        old = make("RayCluster", "a", owner="RayService/demo", deletionTimestamp=ago(150), finalizers=[finalizer])
        assert not list_drivers(with_log(lines, old).delete("RayCluster", "a", 1))
        assert not list_drivers(
            with_log(self.OLD_NAMES, pod(name="a", deletionTimestamp=ago(150))).delete("Pod", "a", 5)
        )

    def test_loop_is_forgotten(self):
        judge = with_log(self.OLD_NAMES).track()
        judge.forget_before(NOW + 100)
        assert list(judge.loops.list_holds(NOW + 100)) == []

    def paste(self, error, ages):
        return read("\n".join(make_line(age, "Reconciler error", level="error", error=error) for age in ages))

    @pytest.mark.parametrize(
        "error", ["delete 2 unhealthy worker Pods", "cleaned up incomplete replica group g-abcde, requeueing"]
    )
    def test_normal_step_is_harmless_only_for_a_while(self, error):
        assert "harmless" in self.paste(error, range(40, 0, -2)).all_clear
        lasting = self.paste(error, self.AGES)
        assert lasting.reasons[0].loops
        assert not [note for note in lasting.notes if "harmless" in note.message]

    def test_no_error_stays_harmless(self):
        pasted = self.paste('pods "a" not found', range(3600, 0, -600))
        assert "harmless" not in pasted.all_clear
        assert "6 times in 50 min" in pasted.notes[0].message
