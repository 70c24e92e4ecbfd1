import re

from advisor.model.finding import FindingCode
from advisor.model.start import StartPhase
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    case,
    client,
    controller,
    demand,
    examine,
    log,
    must_find,
    signal,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    WARNING,
    facts,
    group,
    list_refutations,
    of_other_operator,
    rate,
    table,
    unready,
)

CODE = FindingCode.CACHE_LAG
SKIP = log(blocked_seconds_peak=30.0)


def _lacking(*groups, seconds=1000.0, **given):
    return unready(*groups, missing_pod_cluster_seconds=seconds, **given)


def _batch(created_per_second=10.0, **given):
    figures = {"items_in_burst": 50.0, "api_calls_per_item": 2.0, "drain_seconds": 20.0} | given
    created = {"201": signal("requests_per_second", created_per_second)}
    return facts(demand(**figures), client(requests_per_second_by_code=created))


# The workers of the default controller are busy for 4 s.
@table(
    "episode, seconds",
    at_limit=(case(_lacking(seconds=64.0)), 60),
    below_limit=(case(_lacking(seconds=63.5)), None),
    new_clusters=(case(_lacking(clusters_created=10.0)), 1000 - 4 - 2 * 10),
    without_pods=(case(_lacking(group(has_pods=False, pod_seconds=0.0, count=3))), 1000 - 4 - 3 * 100),
    refused_by_quota=(case(_lacking(group(phase=StartPhase.ADMISSION, pod_seconds=0.0))), 1000 - 4 - 100),
    skip_is_logged=(case(_lacking(group(has_pods=False, pod_seconds=0.0)), SKIP), 1000 - 4),
    suspended=(case(_lacking(group(has_pods=False, pod_seconds=0.0, is_suspended=True))), 1000 - 4),
    pending_pod=(case(_lacking(group(phase=StartPhase.ADMISSION))), 1000 - 4),
    some_pods=(case(_lacking(group(pod_seconds=0.0))), 1000 - 4),
    only_the_log=(case(SKIP, controller(busy_workers_mean=0.0)), 0),
    one_long_lack=(case(_lacking(missing_pod_seconds_max=30.0)), 1000 - 4),
    only_short_lacks=(case(_lacking(missing_pod_seconds_max=29.0)), None),
    half_a_worker_busy=(case(_lacking(), controller(busy_workers_mean=0.5)), None),
    no_controller=(case(_lacking(), NO_CONTROLLERS), None),
)
def test_lost_time_is_the_lack_of_pods_that_nothing_else_explains(episode, seconds):
    finding = examine(CODE, episode)
    assert (finding and finding.lost_seconds) == seconds


@table("one_controller, refuted", no_failures=(controller(), False), unknown=(unknown_controller(), None))
def test_failure_check_is_answered_only_if_failures_are_known(one_controller, refuted):
    assert list_refutations(CODE, case(_lacking(), one_controller))[1] is refuted


@table(
    "episode, severity",
    five_per_cent_more=(_batch(5.25), None),
    six_per_cent_more=(_batch(5.3), WARNING),
    no_items=(_batch(items_in_burst=0.0), None),
    unknown_calls=(_batch(api_calls_per_item=None), None),
    unknown_duration=(_batch(drain_seconds=None), None),
    unknown_creations=(_batch(None, items_in_burst=1.0), None),
)
def test_surplus_needs_all_four_figures_and_over_five_per_cent(episode, severity):
    assert rate(CODE, episode) is severity


@table("episode, is_upgrade", kuberay=(_batch(), True), other=(of_other_operator(_batch()), False))
def test_surplus_gives_both_counts_and_an_upgrade_only_for_kuberay(episode, is_upgrade):
    finding = must_find(CODE, episode)
    assert re.findall(r"\d+", finding.summary) == ["200", "100"]
    assert ("upgrade" in finding.next_steps[0]) is is_upgrade
