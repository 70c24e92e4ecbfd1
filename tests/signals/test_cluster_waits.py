"""RayCluster start phases and waits, as the analysis and the sidecar report them."""

from collections import Counter
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.diagnosis.engine import diagnose
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import Statement, StatementSource
from advisor.model.signal import Window
from advisor.model.start import StartPhase
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.keys.key_state import KeyState
from advisor.sidecar.views import Reconcile
from advisor.signals.operator_signals import LackingWorkers
from advisor.sources.kubernetes.objects.recorded_objects import RecordedObjects
from tests.diagnosis.builders import case, codes, controller
from tests.signals.builders import cluster, timeline
from tests.signals.cluster_changes import WINDOW, diagnose_changes, make_demand, pod

LONG = Window(1000.0, 1700.0)
SCHEDULED = {"scheduled": 1002.0}
SANDBOX = {**SCHEDULED, "sandbox": 1003.0}
STARTED = {**SANDBOX, "started": 1005.0}
READY = {**STARTED, "ready": 1020.0}
NEW = cluster(1000.0, "ADDED", generation=1)
GATED = Statement(source=StatementSource.GATE, reason="SchedulingGated", message="kueue.x-k8s.io/admission")
NO_NODE = Statement(source=StatementSource.CONDITION, about="PodScheduled", reason="Unschedulable")
TERMINATING = Statement(source=StatementSource.FINALIZER, reason="Terminating")


def waiting(reason, **fields):
    return (Statement(source=StatementSource.CONTAINER, about="ray", reason=reason, **fields),)


def run_sidecar(changes, reconciles=()):
    """Return the sidecar's final view; it sees each reconcile two seconds late."""
    state, objects = KeyState(), RecordedObjects()
    operator = ReplayOperator(state)
    for step in sorted((*changes, *reconciles), key=lambda step: step + 2.0 if isinstance(step, float) else step.t):
        if isinstance(step, float):
            state.add_reconcile(Reconcile(controller="raycluster", key="team/a", began=step, ended=step + 0.1))
            operator.advance(step + 2.0)
        else:
            operator.add_change(step.t, objects.add(step))
            operator.advance(step.t)
    operator.advance(WINDOW.end)
    return state.view(WINDOW.end)


def get_finished_phases(changes, reconciles=()):
    """Return the seconds per start phase; analysis and sidecar must agree."""
    seconds = {name: signal.value for name, signal in make_demand(changes, reconciles).start_seconds.items()}
    of_sidecar = run_sidecar(changes, reconciles).start_seconds
    assert {phase: histogram.sum_ns / 1e9 for phase, histogram in of_sidecar.items()} == pytest.approx(seconds)
    return seconds


@pytest.mark.parametrize(
    ("states", "phase"),
    [
        ([SANDBOX], StartPhase.CONTAINER_CREATION),
        ([{**SANDBOX, "has_pull": True}], StartPhase.IMAGE_PULL),
        ([{**SANDBOX, "has_pull": True, "says": waiting("ImagePullBackOff")}], StartPhase.IMAGE_PULL_FAILURE),
        ([{**SCHEDULED, "says": waiting("ErrImagePull")}] * 2, StartPhase.IMAGE_PULL_FAILURE),
        ([{**SANDBOX, "has_pull": True, "says": waiting("CreateContainerConfigError")}], StartPhase.CONTAINER_CREATION),
        ([{**SANDBOX, "has_pull": True, "says": waiting("CrashLoopBackOff")}], StartPhase.CONTAINER_RESTARTS),
        ([{**STARTED, "says": waiting("", exit_code=137)}], StartPhase.CONTAINER_RESTARTS),
        ([{**SANDBOX, "phase": "Running"}, {**STARTED, "started": 1011.0}], StartPhase.CONTAINER_RESTARTS),
        ([STARTED, {**STARTED, "started": 1011.0}], StartPhase.CONTAINER_RESTARTS),
        ([{**SANDBOX, "says": waiting("ErrImagePull")}, {**STARTED, "started": 1011.0}], StartPhase.CONTAINER_START),
        ([{"says": (GATED,)}], StartPhase.ADMISSION),
        ([{"says": (GATED,)}, {"says": (NO_NODE,)}], StartPhase.SCHEDULING),
    ],
)
def test_stuck_cluster_is_in_the_phase_that_its_pod_shows(states, phase):
    changes = [NEW, pod(1001.0, "ADDED"), *(pod(1010.0 + index, **state) for index, state in enumerate(states))]
    demand = make_demand(changes, window=LONG)
    assert [group.phase for group in demand.unready.groups] == [phase]
    assert +Counter(run_sidecar(changes).starting) == {phase: 1}
    finding = diagnose_changes(changes, LONG).primary
    if phase in (StartPhase.ADMISSION, StartPhase.SCHEDULING):
        assert (demand.stuck_clusters.value, finding.code) == (0.0, "healthy")
        return
    assert (demand.start_seconds, demand.stuck_clusters.value) == ({}, 1.0)
    assert (finding.code, finding.subject) == ("bottleneck-elsewhere", "team/a")
    steps = " ".join(finding.next_steps)
    assert ("smaller image" in steps) == (phase is StartPhase.IMAGE_PULL)


def list_start(name, *, node_seconds, start_seconds):
    """A RayCluster whose head waits for a node, and then starts."""
    scheduled, ready = 1001.0 + node_seconds, 1001.0 + node_seconds + start_seconds
    return [
        cluster(1000.0, "ADDED", name),
        pod(1001.0, "ADDED", of=name, says=(NO_NODE,)),
        pod(scheduled, of=name, scheduled=scheduled),
        pod(ready, of=name, scheduled=scheduled, sandbox=scheduled, started=ready - 1.0, ready=ready),
        cluster(ready, "MODIFIED", name, state="ready"),
    ]


@given(
    st.lists(st.tuples(st.integers(1, 3000), st.integers(10, 300)), min_size=1, max_size=30), st.integers(1060, 4500)
)
def test_any_number_of_usual_starts_and_waits_for_nodes_is_no_finding(starts, end):
    changes = [
        change
        for number, (node, start) in enumerate(starts)
        for change in list_start(f"c{number}", node_seconds=node, start_seconds=start)
        if change.t <= end
    ]
    assert codes(diagnose_changes(changes, Window(1000.0, float(end)))) == ["healthy"]


def test_pod_without_an_answer_of_a_scheduler_is_stuck_since_its_creation():
    finding = diagnose_changes([NEW, pod(1001.0, "ADDED")], Window(900.0, 1200.0)).primary
    assert (finding.code, finding.since) == ("bottleneck-elsewhere", 1000.0)


def test_cluster_whose_pods_are_refused_is_neither_cache_lag_nor_elsewhere():
    refusal = Statement(source=StatementSource.CONDITION, about="ReplicaFailure", reason="FailedCreateWorkerPod")
    short = replace(cluster(1010.0, "MODIFIED", state="ready", desired=3, ready_workers=2), statements=(refusal,))
    assert codes(diagnose_changes([*running(ready_workers=2), short])) == ["healthy"]
    assert codes(diagnose_changes([*running(ready_workers=2), replace(short, statements=())])) == ["cache-lag"]


def test_short_lags_of_many_scale_ups_are_no_cache_lag():
    changes = running(ready_workers=2)
    for number, time in enumerate(range(1010, 1190, 20)):
        size, ready = {"state": "ready", "desired": 3 + number}, time + 15.0
        changes += [
            cluster(float(time), "MODIFIED", **size, ready_workers=2 + number),
            pod(ready, "ADDED", f"new{number}", created=ready, ready=ready),
            cluster(ready, "MODIFIED", **size, ready_workers=3 + number),
        ]
    assert make_demand(changes).missing_pod_cluster_seconds.value == 135.0
    assert codes(diagnose_changes(changes)) == ["healthy"]


def test_stuck_clusters_are_counted_apart_from_finished_starts():
    names = [f"stuck-{number}" for number in range(5)]
    changes = [
        NEW,
        *(cluster(1000.0, "ADDED", name) for name in names),
        *(pod(1001.0, "ADDED", of=name) for name in ("a", *names)),
        pod(1020.0, **READY),
        cluster(1020.0, "MODIFIED", state="ready"),
        cluster(1190.0, "ADDED", "young"),
    ]
    demand = make_demand(changes)
    assert sum(signal.value for signal in demand.start_seconds.values()) == 20.0
    assert (demand.stuck_clusters.value, demand.unready.count, demand.unready.total) == (5.0, 6, 7)
    summary = diagnose_changes(changes).primary.summary
    assert "6 of 7" in summary
    assert "team/stuck-0, team/stuck-1, team/stuck-2 and 2 more" in summary


def test_cluster_that_was_stuck_before_is_found_within_seconds():
    changes = [replace(cluster(1000.0, "EXISTING"), created_at=400.0), pod(1000.1, "EXISTING", created=401.0)]
    short = Window(1000.0, 1005.0)
    assert [group.seconds for group in make_demand(changes, window=short).unready.groups] == [605.0]
    assert codes(diagnose_changes(changes, short)) == ["bottleneck-elsewhere"]


def test_operator_is_called_idle_only_without_a_backlog():
    changes = [NEW, pod(1001.0, "ADDED")]
    assert "idle" in diagnose_changes(changes).primary.summary
    assert not any("idle" in finding.summary for finding in diagnose_changes(changes, backlog_peak=9.0).findings)


def test_cluster_without_any_pod_is_no_cache_lag():
    assert codes(diagnose_changes([NEW])) == ["bottleneck-elsewhere"]


def running(*, ready_workers, workers=2, generation=1):
    """A RayCluster that has long been ready; its Pods are listed after it."""
    status = {"state": "ready", "desired": workers, "ready_workers": ready_workers}
    names = ["head", *(f"w{number}" for number in range(workers))]
    return [
        cluster(1000.0, "EXISTING", **status, generation=generation, observed=1),
        *(pod(1001.0, "EXISTING", name, **READY) for name in names),
    ]


SCALED_DOWN = {"state": "ready", "desired": 1, "observed": 2}


@pytest.mark.parametrize(
    "changes",
    [
        running(ready_workers=2, generation=2),
        [
            *running(ready_workers=2),
            cluster(1010.0, "MODIFIED", state="ready", desired=2, ready_workers=2, generation=2, observed=1),
            pod(1010.1, name="w1", says=(TERMINATING,), **READY),
            cluster(1010.1, "MODIFIED", **SCALED_DOWN, ready_workers=2, generation=2),
            pod(1040.0, "DELETED", "w1", **STARTED),
            cluster(1040.0, "MODIFIED", **SCALED_DOWN, ready_workers=1, generation=2),
            cluster(1045.0, "MODIFIED", **SCALED_DOWN, ready_workers=1, generation=3),
        ],
        running(ready_workers=None),
    ],
    ids=["scaled down before", "scaled down while observed", "KubeRay 1.1"],
)
def test_complete_cluster_is_healthy_whatever_its_status_lacks(changes):
    assert make_demand(changes).unready_cluster_seconds.value < 1.0
    assert codes(diagnose_changes(changes)) == ["healthy"]
    known = [replace(change, event="ADDED") if change.event == "EXISTING" else change for change in changes]
    view = run_sidecar(known, [1010.0, 1045.0])
    assert (+Counter(view.starting), view.lag_seconds["raycluster"]) == ({}, 0.0)


def test_start_without_ready_worker_replicas_ends_with_its_last_pod():
    changes = [
        NEW,
        pod(1001.0, "ADDED"),
        pod(1001.0, "ADDED", "w0"),
        pod(1020.0, **READY),
        cluster(1020.0, "MODIFIED", state="ready", desired=1),
        pod(1030.0, name="w0", **{**READY, "ready": 1030.0}),
    ]
    assert sum(get_finished_phases(changes).values()) == 30.0


@pytest.mark.parametrize(
    ("name", "ready_workers", "times", "phase"),
    [
        ("head", 1, {**SANDBOX, "phase": "Running"}, StartPhase.CONTAINER_RESTARTS),
        ("w0", None, STARTED, StartPhase.CONTAINER_START),
    ],
)
def test_pod_that_fails_later_makes_its_cluster_unready(name, ready_workers, times, phase):
    changes = [
        *running(workers=1, ready_workers=1),
        pod(1050.0, name=name, **times),
        cluster(1050.0, "MODIFIED", state="ready", desired=1, ready_workers=ready_workers),
        pod(1060.0, name=name, **times),
    ]
    (group,) = make_demand(changes).unready.groups
    assert (group.phase, group.is_head, group.seconds) == (phase, name == "head", 150.0)
    assert codes(diagnose_changes(changes)) == ["bottleneck-elsewhere"]


def test_worker_that_stays_terminating_is_cache_lag():
    changes = [
        *running(ready_workers=2),
        pod(1010.0, name="w1", says=(TERMINATING,), **STARTED),
        cluster(1010.0, "MODIFIED", state="ready", desired=2, ready_workers=1),
    ]
    assert codes(diagnose_changes(changes)) == ["cache-lag"]


SUSPENDED = [NEW, cluster(1000.0, "MODIFIED", state="suspended", generation=1, observed=1)]


def test_suspended_cluster_is_queued_and_not_stuck():
    demand = make_demand(SUSPENDED)
    assert ([group.phase for group in demand.unready.groups], demand.stuck_clusters.value) == (["admission"], 0.0)
    assert +Counter(run_sidecar(SUSPENDED).starting) == {StartPhase.ADMISSION: 1}


def test_admitted_cluster_without_a_node_waits_for_scheduling():
    changes = [
        *SUSPENDED,
        cluster(1050.0, "MODIFIED", state="suspended", generation=2, observed=1),
        pod(1051.0, "ADDED", created=1051.0),
        cluster(1051.0, "MODIFIED", state="suspended", generation=2, observed=2),
    ]
    assert [(group.phase, group.seconds) for group in make_demand(changes).unready.groups] == [("scheduling", 150.0)]
    assert +Counter(run_sidecar(changes).starting) == {StartPhase.SCHEDULING: 1}
    assert codes(diagnose_changes(changes)) == ["bottleneck-elsewhere"]


def test_time_behind_a_scheduling_gate_is_admission():
    changes = [
        NEW,
        pod(1001.0, "ADDED", says=(GATED,)),
        pod(1101.0),
        pod(1110.0, scheduled=1103.0, sandbox=1104.0, started=1105.0, ready=1110.0),
        cluster(1110.0, "MODIFIED", state="ready"),
    ]
    phases = get_finished_phases(changes)
    assert (phases["admission"], phases["scheduling"]) == (100.0, 2.0)
    assert codes(diagnose_changes(changes)) == ["healthy"]


FINISHED = [NEW, pod(1001.0, "ADDED"), pod(1020.0, **READY), cluster(1032.0, "MODIFIED", state="ready")]


@pytest.mark.parametrize(
    "later",
    [
        [cluster(1050.0, "DELETED"), pod(1052.0, phase="Failed", **SCHEDULED), pod(1053.0, "DELETED", **SCHEDULED)],
        [
            pod(1050.0, says=waiting("CrashLoopBackOff"), **SANDBOX),
            pod(1070.0, **{**READY, "started": 1060.0, "ready": 1070.0}),
        ],
    ],
    ids=["its RayJob ends", "a container restarts"],
)
def test_finished_start_is_not_changed_later(later):
    assert get_finished_phases([*FINISHED, *later]) == get_finished_phases(FINISHED)
    assert make_demand([*FINISHED, *later]).unready.groups == ()


def test_second_pass_through_the_queue_is_queue_wait():
    phases = get_finished_phases(FINISHED, [1000.5, 1031.75, 1034.0])
    assert (phases["operator_queue"], phases["status_write"]) == (0.5 + 11.75, 0.25)


def test_late_report_of_the_kubelet_is_not_the_operators_time():
    changes = [NEW, pod(1001.0, "ADDED"), pod(1032.0, **READY), cluster(1032.0, "MODIFIED", state="ready")]
    assert get_finished_phases(changes)["container_start"] == 27.0


def test_usual_start_that_episodes_divide_is_healthy():
    names = ("a", "b")
    changes = [
        *(cluster(1000.0, "ADDED", name) for name in names),
        *(pod(1001.0, "ADDED", of=name) for name in names),
        *(pod(1043.0, of=name, **READY) for name in names),
        *(cluster(1043.0, "MODIFIED", name, state="ready") for name in names),
    ]
    assert codes(diagnose_changes(changes, Window(1002.0, 1100.0))) == ["healthy"]


def test_pods_that_a_recording_from_mid_watch_lacks_are_not_missing():
    of_others = pod(1000.0, of="b", **READY)
    assert codes(diagnose_changes([of_others, cluster(1000.0, "MODIFIED", state="ready", desired=2)])) == ["healthy"]
    starting = [of_others, cluster(1000.0, "MODIFIED", desired=2)]
    assert codes(diagnose_changes(starting, LONG)) == ["bottleneck-elsewhere"]
    assert [group.phase for group in make_demand(starting).unready.groups] == [StartPhase.POD_PENDING]
    assert [group.phase for group in make_demand([*starting, pod(1001.0)]).unready.groups] == [StartPhase.SCHEDULING]


def test_pod_that_first_shows_by_a_change_was_there_since_its_creation():
    *listed, worker = running(ready_workers=None)
    assert codes(diagnose_changes([*listed, replace(worker, t=1150.0, event="MODIFIED")])) == ["healthy"]
    starting = [cluster(1000.0, "EXISTING"), pod(1190.0, created=900.0)]
    assert make_demand(starting).missing_pod_cluster_seconds.value == 0.0


def test_slow_finished_starts_are_explained_by_their_phase_not_by_a_new_cluster():
    changes = [
        NEW,
        pod(1001.0, "ADDED"),
        pod(1650.0, **SANDBOX, has_pull=True, started=1640.0, ready=1650.0),
        cluster(1650.0, "MODIFIED", state="ready"),
        cluster(1695.0, "ADDED", "young"),
    ]
    finding = diagnose_changes(changes, LONG).primary
    assert "image pull" in finding.summary
    assert "young" not in finding.summary


def test_pull_that_is_reported_after_the_start_still_counts():
    late = pod(1040.0, **{**READY, "sandbox": 1002.5}, has_pull=True)
    assert make_demand([*FINISHED, late]).start_seconds["image_pull"].value == 2.5


def test_summary_of_an_earlier_episode_names_few_waits_and_not_the_end():
    states = [{}, SCHEDULED, SANDBOX, STARTED, {"says": (GATED,)}]
    changes = [cluster(1000.0, "ADDED", f"c{number}") for number in range(5)]
    changes += [pod(1010.0, "ADDED", of=f"c{number}", **state) for number, state in enumerate(states)]
    whole = case(window=Window(1000.0, 2000.0)).signals
    idle = controller(busy_workers_mean=0.01)
    summary = diagnose(case(idle, make_demand(changes), window=WINDOW, whole=whole)).primary.summary
    assert "5 of 5" in summary
    assert summary.count("team/") == 4
    assert "at the end" not in summary


EVENTS = st.sampled_from(["EXISTING", "ADDED", "MODIFIED", "MODIFIED", "DELETED"])
TIMES = st.integers(1000, 1200).map(float)
COUNTS = st.none() | st.integers(0, 2)
CLUSTERS = st.builds(
    cluster,
    TIMES,
    EVENTS,
    state=st.sampled_from([None, "ready", "suspended"]),
    desired=COUNTS,
    ready_workers=COUNTS,
    generation=COUNTS,
    observed=COUNTS,
)
PODS = st.builds(
    lambda t, event, name, says, times: pod(t, event, name, says=says, **times),
    TIMES,
    EVENTS,
    st.sampled_from(["head", "w0", "w1"]),
    st.sampled_from([(), (), (GATED,), (TERMINATING,), waiting("CrashLoopBackOff")]),
    st.sampled_from([{}, SANDBOX, STARTED, READY]),
)


@given(st.lists(CLUSTERS | PODS, max_size=25))
def test_any_changes_give_consistent_times_and_counts(changes):
    found = timeline(*sorted(changes, key=lambda change: change.t))
    spans = [(start, end) for _, start, end in found.unready_spans(WINDOW)]
    assert all(earlier[1] <= later[0] for earlier, later in pairwise(spans))
    assert sum(found.waiting_for_pods(WINDOW).values()) <= sum(end - start for start, end in spans)
    for start in found.starts(WINDOW):
        assert sum(start.phases.values()) == pytest.approx(start.seconds)
    unready = found.find_unready(WINDOW.end)
    assert found.count_stuck(WINDOW.end) <= unready.count <= unready.total
    assert all(group.describe_wait() and group.seconds >= group.pod_seconds >= 0.0 for group in unready.groups)


@pytest.mark.parametrize(
    ("later", "seconds"),
    [
        ([(1012.0, "w-1"), (1040.0, "w-2")], 30.0),
        ([(1009.9, "w-1"), (1009.9, "w-2")], 0.0),  # the watch of Pods was faster
        ([(1012.0, "w-1"), (1020.0, 1)], 10.0),
        ([(1012.0, "w-1")], 190.0),
    ],
)
def test_scale_up_lasts_until_its_pods_exist_or_are_no_longer_wanted(later, seconds):
    def make_change(time, step):
        if isinstance(step, str):
            return ObjectChange(t=time, event="ADDED", kind="Pod", namespace="team", name=step, cluster="a")
        event = "MODIFIED" if step else "EXISTING"
        return replace(cluster(time, event, state="ready"), details=RayDetails(workers=step))

    changes = [make_change(*step) for step in sorted([(1000.0, 0), (1010.0, 2), *later], key=lambda step: step[0])]
    assert make_demand(changes).scale_up_wait_seconds_max.value == seconds
    assert make_demand(changes[:1]).scale_up_wait_seconds_max.value is None


@pytest.mark.parametrize(("observed", "desired", "seconds"), [(1, 0, 260.0), (2, 2, None), (1, 2, None)])
def test_scale_up_from_before_the_observation_counts_since_its_request(observed, desired, seconds):
    listed = replace(cluster(1000.0, "EXISTING", state="ready"), generation=2, observed=observed, desired=desired)
    change = replace(listed, details=RayDetails(workers=2, written_at=940.0))
    assert make_demand([change]).scale_up_wait_seconds_max.value == seconds


@pytest.mark.parametrize(("time", "missing"), [(1005.0, None), (1011.0, 3), (1030.0, 2), (1050.0, 1)])
def test_scale_up_lacks_the_workers_that_have_no_pod_yet(time, missing):
    def ask_for(t, event, workers, generation):
        change = cluster(t, event, state="ready", generation=generation, observed=1)
        return replace(change, details=RayDetails(workers=workers))

    pods = [pod(t, "ADDED", f"w-{t}", created=t) for t in (1010.5, 1020.0, 1040.0)]
    found = timeline(ask_for(1000.0, "EXISTING", 0, 1), ask_for(1010.0, "MODIFIED", 4, 2), *pods)
    expected = {} if missing is None else {("team", "a"): LackingWorkers(missing, 4)}
    assert found.find_lacking_workers(time) == expected
