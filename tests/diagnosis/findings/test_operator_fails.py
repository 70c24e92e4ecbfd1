import dataclasses
import re

from msgspec.structs import replace

from advisor.diagnosis.candidates import LIKELY, REMOTE
from advisor.diagnosis.findings.operator_fails import describe_silence
from advisor.model.finding import FindingCode
from advisor.model.signal import Window
from tests.diagnosis.builders import (
    case,
    demand,
    examine,
    log,
    must_find,
    process,
    saturated,
    signals,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    WARNING,
    amend,
    facts,
    lasting,
    suspect,
    table,
    weigh,
)

CODE = FindingCode.OPERATOR_FAILS
END = 10_000.0
UNDER_LOAD = 0.45


def _restarted(ages, *parts, episode_end=END):
    whole = signals(*parts, window=Window(0.0, END))
    episode = case(window=Window(0.0, episode_end), whole=whole)
    return amend(episode, restart_times=tuple(END - age for age in ages))


@table(
    "episode, age",
    three=(_restarted([300, 200, 100]), 300),
    four=(_restarted([400, 300, 200, 100]), 400),
    two=(_restarted([200, 100]), None),
    within_the_hour=(_restarted([3599, 200, 100]), 3599),
    an_hour_ago=(_restarted([3600, 200, 100]), None),
    twice_the_longest_run=(_restarted([350, 250, 200]), 350),
    settled=(_restarted([351, 251, 201]), None),
    killed=(_restarted([300, 200, 100], process(oom_kills=1.0)), None),
    not_killed=(_restarted([300, 200, 100], process(oom_kills=0.0)), 300),
    one_lost_lease=(_restarted([300, 200, 100], log(lease_losses=1.0)), 300),
    two_lost_leases=(_restarted([300, 200, 100], log(lease_losses=2.0)), None),
    episode_ends_at_first=(_restarted([300, 200, 100], episode_end=END - 300), None),
    episode_ends_earlier=(_restarted([300, 200, 100], episode_end=END - 400), None),
    episode_ends_later=(_restarted([300, 200, 100], episode_end=END - 299), 300),
)
def test_three_unexplained_restarts_in_an_hour_count_from_the_first(episode, age):
    finding = examine(CODE, episode)
    assert (finding and END - finding.since) == age


def test_summary_gives_the_number_and_the_period_of_restarts():
    assert re.findall(r"\d+", must_find(CODE, _restarted([600, 200, 100])).summary) == ["3", "10"]


@table(
    "figures, severity, check_count",
    five_clusters=({"unready_clusters_peak": 5.0, "pods_created": 0.0}, CRITICAL, 1),
    four_clusters=({"unready_clusters_peak": 4.0}, WARNING, 0),
    unknown=({}, WARNING, 0),
)
def test_outage_is_rated_by_waiting_clusters_and_claims_only_observed_pods(figures, severity, check_count):
    episode = case(demand(**figures), window=lasting(3600.0))
    finding = must_find(CODE, dataclasses.replace(episode, episode=replace(episode.episode, is_outage=True)))
    assert (finding.severity, len(finding.checks), finding.summary.count("Pods")) == (
        severity,
        check_count,
        check_count,
    )


@table(
    "episode, weight",
    no_restart=(case(), None),
    unknown_restarts=(facts(), None),
    killed=(facts(process(restarts=1.0, oom_kills=1.0)), None),
    lease_errors=(facts(process(restarts=1.0, lease_errors_per_hour=0.1)), None),
    once_in_facts=(facts(process(restarts=1.0, oom_kills=0.0)), REMOTE),
    once_with_delay=(facts(process(restarts=1.0), saturated()), REMOTE),
    twice_in_facts=(facts(process(restarts=2.0)), LIKELY),
    twice_in_samples=(case(process(restarts=2.0)), REMOTE),
    often_in_samples=(case(process(restarts=3.0)), LIKELY),
    often_under_load=(case(process(restarts=3.0), saturated()), UNDER_LOAD),
    not_seen_at_work=(facts(process(restarts=1.0), unknown_controller()), UNDER_LOAD),
)
def test_weight_follows_the_restarts_and_the_load(episode, weight):
    assert weigh(CODE, episode) == weight


@table("count, fact", one=(1.0, "once"), two=(2.0, "2 times"))
def test_reason_counts_the_restarts(count, fact):
    assert fact in suspect(CODE, case(process(restarts=count))).reason


def test_silence_is_a_warning_with_its_duration():
    finding = describe_silence(case(), 45.0)
    assert (finding.severity, re.findall(r"\d+", finding.summary)) == (WARNING, ["45"])
