import re

import pytest

from advisor.diagnosis.candidates import LIKELY
from advisor.model.finding import FindingCode
from advisor.model.start import ClusterStart, StartPhase
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    case,
    controller,
    demand,
    must_find,
    saturated,
    signals,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    WARNING,
    facts,
    group,
    lasting,
    list_refutations,
    rate,
    table,
    unknown_wait,
    unready,
    weigh,
)

CODE = FindingCode.BOTTLENECK_ELSEWHERE
PODS = demand(pods_pending=1.0, pending_seconds=60.0)
CLUSTERS = demand(clusters_pending=1.0, pending_seconds=60.0)
WITHOUT_PODS = group(has_pods=False, pod_seconds=0.0)


def _start(seconds, restarts_seconds, name="a"):
    return ClusterStart(
        namespace="team",
        name=name,
        seconds=seconds,
        is_ready=True,
        phases={StartPhase.CONTAINER_RESTARTS: restarts_seconds},
    )


@table(
    "episode, severity",
    pods=(facts(PODS), WARNING),
    pods_too_briefly=(facts(demand(pods_pending=1.0, pending_seconds=59.0)), None),
    pods_and_unknown_wait=(facts(PODS, unknown_wait()), WARNING),
    pods_and_busy_workers=(facts(PODS, controller(utilisation=0.8)), WARNING),
    pods_and_long_wait=(facts(PODS, saturated()), None),
    clusters=(facts(CLUSTERS), WARNING),
    clusters_and_unknown_wait=(facts(CLUSTERS, unknown_wait()), None),
    nothing_pending=(facts(demand(pods_pending=0.0, clusters_pending=0.0, pending_seconds=60.0)), None),
    stuck_at_limit=(case(unready(group(seconds=60.0))), WARNING),
    stuck_too_briefly=(case(unready(group(seconds=59.0))), None),
    not_stuck=(case(unready(group(is_stuck=False))), None),
    refused=(case(unready(group(is_refused=True))), None),
    without_pods=(case(unready(WITHOUT_PODS)), WARNING),
    without_pods_but_backlog=(case(unready(WITHOUT_PODS), controller(backlog_peak=1.0)), None),
    waits_for_no_pod=(case(unready(group(pod_seconds=0.0))), None),
    half_a_worker_busy=(case(unready(group()), controller(busy_workers_mean=0.5)), None),
    no_controller=(case(unready(group()), NO_CONTROLLERS), None),
    five_stuck=(case(unready(group(count=3), group(count=2))), CRITICAL),
    four_stuck=(case(unready(group(count=4))), WARNING),
    phase_is_half_of_start=(case(demand(slow_starts=(_start(1400.0, 700.0),))), WARNING),
    phase_is_less_than_half=(case(demand(slow_starts=(_start(1402.0, 700.0),))), None),
)
def test_severity_follows_what_waits_outside_the_operator(episode, severity):
    assert rate(CODE, episode) is severity


@table(
    "episode, seconds, since",
    pending=(facts(PODS), 60, None),
    stuck=(case(unready(group(count=2, seconds=80.0))), 2 * 80 - 4, 1100 - 80),
    slow_start=(case(demand(slow_starts=(_start(900.0, 700.0),))), 100 - 4, None),
    both=(case(unready(group(seconds=80.0), slow_starts=(_start(900.0, 700.0),))), 80 + 100 - 4, 1100 - 80),
    all_in_the_operator=(case(unready(group()), controller(depth_mean=2.0)), 0, 1100 - 700),
)
def test_lost_time_is_the_wait_less_the_operators_time(episode, seconds, since):
    finding = must_find(CODE, episode)
    assert (finding.lost_seconds, finding.since) == (pytest.approx(seconds), since)


def test_four_groups_are_named_and_the_rest_is_counted_without_suspended_clusters():
    groups = [group("paused", is_suspended=True), *map(group, "abcd"), group("e", count=3), group("f", count=4)]
    finding = must_find(CODE, case(unready(*groups)))
    assert finding.subject.split() == ["team/a", "team/b", "team/c", "team/d"]
    assert "waits: 7" in finding.summary
    assert "cluster=a" in finding.next_steps[0]
    assert sum("smaller image" in step for step in finding.next_steps) == 1


@table(
    "episode, fact",
    one=(case(unready(group())), " is not ready"),
    two=(case(unready(group(count=2))), " are not ready"),
    earlier_episode=(case(unready(group()), whole=signals(window=lasting(200.0))), "did not get ready"),
    idle=(case(unready(group())), "idle"),
)
def test_summary_gives_the_state_of_the_clusters(episode, fact):
    assert fact in must_find(CODE, episode).summary


def test_cluster_without_pods_is_described_itself():
    assert "raycluster/a" in must_find(CODE, case(unready(WITHOUT_PODS))).next_steps[0]


@table("other_count, counted", alone=(0, []), one_more=(1, ["1"]), three_more=(3, ["3"]))
def test_slowest_start_is_named_and_the_others_are_counted(other_count, counted):
    starts = (*[_start(900.0, 700.0)] * other_count, _start(900.0, 800.0, "slowest"))
    finding = must_find(CODE, case(demand(slow_starts=starts)))
    assert "team/slowest" in finding.summary
    assert re.findall(r"start: (\d+)", finding.summary) == counted
    assert finding.evidence[0].value == 800
    assert "--previous" in finding.next_steps[0]


@table(
    "episode, refutations",
    samples=(case(PODS, unknown_wait()), [False, False]),
    facts_with_wait=(facts(PODS), [False, False]),
    nothing_known=(facts(PODS, unknown_controller()), [None, None]),
    few_failures=(case(unready(group()), controller(errors_per_second=0.02)), [False, False]),
    no_pods=(case(unready(WITHOUT_PODS)), [False, False]),
    few_failures_and_no_pods=(case(unready(WITHOUT_PODS), controller(errors_per_second=0.02)), [False, None]),
)
def test_checks_are_answered_only_by_known_figures(episode, refutations):
    assert list_refutations(CODE, episode) == refutations


@table(
    "episode, weight",
    nothing_pending=(facts(), None),
    pods=(facts(demand(pods_pending=1.0)), LIKELY),
    clusters=(facts(demand(clusters_pending=1.0)), LIKELY),
    long_wait=(facts(demand(pods_pending=1.0), saturated()), None),
    decided=(facts(PODS), None),
    unknown_wait=(facts(CLUSTERS, unknown_wait()), LIKELY),
)
def test_pending_objects_are_suspect_until_figures_decide(episode, weight):
    assert weigh(CODE, episode) == weight
