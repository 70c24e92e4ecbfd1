import re

from advisor.diagnosis.candidates import EVEN
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    case,
    controller,
    log,
    must_find,
    process,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    HIGH,
    MEDIUM,
    facts,
    of_other_operator,
    table,
    weigh,
)

CODE = FindingCode.HEALTHY


def _saved(name="raycluster", count=10.0, **given):
    figures = {"depth_mean": 0.0, "queue_wait_seconds_mean": 0.001, "counted_reconciles": count}
    return unknown_controller(name, **figures | given)


@table(
    "episode, confidence",
    twenty=(case(controller(reconciles=20.0)), HIGH),
    nineteen=(case(controller(reconciles=19.0)), MEDIUM),
    twenty_counted=(facts(_saved(), _saved("rayjob")), HIGH),
    nineteen_counted=(facts(_saved(count=19.0), _saved("rayjob", 0.0)), MEDIUM),
)
def test_high_confidence_needs_twenty_reconciles(episode, confidence):
    assert must_find(CODE, episode).confidence is confidence


@table(
    "controllers, names",
    each_its_own=(
        (
            controller(busy_workers_mean=0.2),
            controller("rayjob", queue_wait_seconds_mean=0.5),
            controller("rayservice", error_ratio=0.1),
        ),
        ["rayjob", "raycluster", "rayservice", "raycluster"],
    ),
    known_before_unknown=(
        (
            controller(queue_wait_seconds_mean=None, error_ratio=None, busy_workers_mean=0.2),
            controller("rayjob", queue_wait_seconds_mean=0.0),
        ),
        ["rayjob", "raycluster", "rayjob", "raycluster"],
    ),
    by_counted_time=(
        (
            _saved(count=100.0, work_seconds_mean=0.01),
            _saved("rayjob", 20.0, work_seconds_mean=0.1),
            _saved("rayservice", 5.0, work_seconds_mean=0.2),
        ),
        ["raycluster", "rayjob", "rayjob", "rayjob"],
    ),
)
def test_evidence_names_the_slowest_the_busiest_and_the_most_failing(controllers, names):
    finding = must_find(CODE, facts(*controllers))
    assert [re.search(r"ray\w+", line.text)[0] for line in finding.evidence] == names


def _errors(ratio, conflict_count=0):
    return case(controller(error_ratio=ratio, errors_per_second=2 * ratio), log(conflicts=conflict_count))


FACTS = ("to start", "in the input", "anything to do", "not known", "conflicts", "too few", "no figure")


@table(
    "episode, stated",
    plain=(case(), []),
    no_reconciles_in_samples=(case(controller(reconciles_per_second=0.0, error_ratio=None)), []),
    rare_errors=(_errors(0.009), []),
    errors_at_limit=(_errors(0.01), ["too few"]),
    half_are_conflicts=(_errors(0.1, 10), ["too few"]),
    most_are_conflicts=(_errors(0.1, 11), ["conflicts"]),
    uncounted_errors=(facts(controller(error_ratio=0.1, errors_per_second=None)), ["too few"]),
    unknown_errors=(facts(controller(error_ratio=None)), ["not known"]),
    waited_for_start=(
        facts(_saved(queue_wait_seconds_mean=15.0, work_seconds_mean=0.1, error_ratio=0.0)),
        ["to start", "no figure"],
    ),
    short_wait_for_start=(
        facts(_saved(queue_wait_seconds_mean=0.9, work_seconds_mean=0.01, error_ratio=0.0)),
        ["no figure"],
    ),
    nothing_to_do=(facts(*(_saved(name, 0.0) for name in ("raycluster", "rayjob", "rayservice"))), ["anything to do"]),
    nothing_to_do_in_part=(facts(_saved(count=0.0)), ["in the input", "anything to do", "no figure"]),
    other_operator=(of_other_operator(facts(_saved(error_ratio=0.0))), []),
)
def test_summary_claims_only_what_was_seen(episode, stated):
    summary = must_find(CODE, episode).summary
    assert [fact for fact in FACTS if fact in summary] == stated


def test_title_names_the_seen_controllers_and_summary_the_others():
    finding = must_find(CODE, facts(_saved()))
    assert "No queue holds raycluster" in finding.title
    assert "rayjob or rayservice" in finding.summary


@table(
    "figures, parts, weight",
    wait_known=({"utilisation": 0.1, "queue_wait_seconds_mean": 0.1}, (), None),
    no_sign=({}, (), None),
    idle_workers=({"utilisation": 0.69}, (), EVEN),
    busy_workers=({"utilisation": 0.7, "distinct_keys": 1.0}, (), None),
    unmeasured_queue=({"utilisation": 0.1, "depth_mean": 50.0}, (), None),
    one_object=({"distinct_keys": 1.0}, (), EVEN),
    restarted=({"distinct_keys": 1.0}, (process(restarts=1.0),), None),
    not_restarted=({"distinct_keys": 1.0}, (process(restarts=0.0),), EVEN),
    seldom=({"reconciles_per_second": 0.049}, (), EVEN),
    once_in_twenty_seconds=({"reconciles_per_second": 0.05}, (), None),
    often=({"reconciles_per_second": 0.5}, (), None),
    seldom_but_timed=({"reconciles_per_second": 0.01, "work_seconds_mean": 5.0}, (), None),
)
def test_health_is_possible_if_the_wait_is_unknown_and_a_figure_suggests_it(figures, parts, weight):
    assert weigh(CODE, facts(unknown_controller(**figures), *parts)) == weight


@table(
    "first, second",
    unknown_busy_time=(_saved(), _saved("rayjob", busy_worker_seconds=0.5)),
    unknown_duration=(_saved(), _saved("rayjob", work_seconds_mean=0.01)),
    no_reconciles=(_saved(count=0.0, work_seconds_mean=0.5), _saved("rayjob", work_seconds_mean=0.01)),
)
def test_any_known_work_makes_a_controller_the_busiest(first, second):
    assert "rayjob" in must_find(CODE, facts(first, second)).evidence[1].text
