"""What the rules tell the rest of the program about their findings."""

from advisor.diagnosis.engine import rule_for
from advisor.model.finding import FindingCode
from tests.diagnosis.findings.asking import table

NEED_HIGHER_VALUE = {"workers-saturated", "external-call-slow", "client-throttled", "cpu-limited"}
STUCK = {"bottleneck-elsewhere", "error-retries"}
NOT_ABOUT_LOAD = {"bottleneck-elsewhere", "cache-lag", "hot-key", "queue-not-served", "resync-load"}


@table(
    "trait, value, codes",
    bottlenecks=("is_bottleneck", True, NEED_HIGHER_VALUE | {"priority-starvation"}),
    only_waits=("is_about_waits", True, NEED_HIGHER_VALUE | {"api-server-slow", "contention", "resync-load"}),
    capacity=("is_about_capacity", True, {"workers-saturated", "external-call-slow", "api-server-slow"}),
    more_workers_harm=("forbids_more_workers", True, {"api-server-slow", "contention", "memory-limited"}),
    stuck_objects=("is_about_stuck_objects", True, STUCK),
    unready_clusters=("lists_unready_clusters", True, {"bottleneck-elsewhere"}),
    beyond_settings=("is_beyond_settings", True, {"hot-key", "bottleneck-elsewhere", "queue-limiter-bound"}),
    other_episode_decides=("yields_to_bottleneck", True, NOT_ABOUT_LOAD | {"healthy", "over-provisioned"}),
    unrelated_waits=("has_unrelated_waits", True, NOT_ABOUT_LOAD | STUCK | {"operator-fails", "queue-limiter-bound"}),
    no_notice=("needs_attention", False, {"healthy", "insufficient-data"}),
)
def test_trait_belongs_to_the_findings_that_it_describes(trait, value, codes):
    rules = [rule_for(code.value) for code in FindingCode]
    assert {
        rule.code.value
        for rule in rules
        if rule.refines in (None, FindingCode.HEALTHY) and getattr(rule, trait) is value
    } == codes
