import pytest

from advisor.diagnosis.candidates import EVEN, SLIGHT, Support
from advisor.model.finding import FindingCode
from advisor.model.instructions import AdvisedInstruction
from advisor.signals.operator_signals import LoggedThrottling
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    budget,
    case,
    client,
    controller,
    demand,
    estimated,
    log,
    must_find,
    saturated,
    settings,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    HIGH,
    INFO,
    LOW,
    MEDIUM,
    WARNING,
    amend,
    facts,
    lasting,
    list_values,
    of_other_operator,
    rate,
    suspect,
    table,
)

CODE = FindingCode.CLIENT_THROTTLED
SHARE = budget(client_limiter=0.4)
BATCH = demand(items_in_burst=1000.0, api_calls_per_item=10.0)
BACKLOG = unknown_controller(backlog_peak=5.0)
LINES = log(throttle_lines=50.0)


@table(
    "episode, severity",
    half_a_worker=(case(SHARE, controller(busy_workers_mean=0.5)), WARNING),
    one_worker=(case(SHARE, controller(busy_workers_mean=1.0)), WARNING),
    idle=(case(SHARE, controller(busy_workers_mean=0.49)), INFO),
    adds_a_second_to_longest=(case(SHARE, controller(longest_running_seconds=2.5)), WARNING),
    adds_seconds_to_quantile=(case(SHARE, controller(reconcile_seconds_p99=5.0)), WARNING),
    adds_less=(case(SHARE, controller(longest_running_seconds=2.4)), INFO),
    unknown_durations=(
        case(budget(client_limiter=1.0), controller(longest_running_seconds=None, reconcile_seconds_p99=None)),
        INFO,
    ),
    maybe_other_callers=(case(budget(client_limiter=estimated("time_share", 0.4, low=0.0))), None),
    certainly_workers=(case(budget(client_limiter=estimated("time_share", 0.4, low=0.1))), INFO),
    maybe_others_but_waits=(case(budget(client_limiter=estimated("time_share", 0.4, low=0.0)), saturated()), CRITICAL),
    failing_writes=(case(SHARE, saturated(), client(refused_ratio=0.25)), None),
)
def test_severity_follows_what_the_limiter_delays(episode, severity):
    assert rate(CODE, episode) is severity


@table("share, seconds", measured=(0.4, 0.4 * 2100), unknown=(None, 2100))
def test_lost_time_is_the_limiters_share_of_busy_time_and_backlog(share, seconds):
    episode = case(budget(client_limiter=share), saturated(), LINES)
    assert must_find(CODE, episode).lost_seconds == pytest.approx(seconds)


@table(
    "episode, confidence, fact, refuted",
    mean_wait=(
        facts(BACKLOG, unknown_client(limiter_wait_seconds_mean=1.0, api_seconds_mean=0.01)),
        HIGH,
        "not for the API server",
        False,
    ),
    batch=(facts(BACKLOG, BATCH, settings()), HIGH, "batch", None),
    quantile=(facts(BACKLOG, unknown_client(limiter_wait_seconds_p99=7.0, api_seconds_mean=0.01)), LOW, "7 s", None),
    longest_line=(facts(BACKLOG, log(throttle_lines=50.0, throttle_wait_seconds_peak=8.0)), HIGH, "8 s", None),
    log_alone=(facts(NO_CONTROLLERS, LINES), LOW, "log", None),
    pods_below_qps=(facts(BACKLOG, demand(sustained_pods_per_second=85.0), settings()), MEDIUM, "85", None),
    pods_above_qps=(facts(BACKLOG, demand(sustained_pods_per_second=110.0), settings()), MEDIUM, "110", None),
    requests_at_qps=(
        of_other_operator(facts(BACKLOG, unknown_client(requests_per_second=95.0), settings())),
        LOW,
        "95",
        None,
    ),
    slow_writes=(
        facts(BACKLOG, unknown_client(requests_per_second=116.0, inferred_write_seconds_mean=0.2), settings()),
        LOW,
        "Writes",
        None,
    ),
)
def test_strongest_sign_decides_confidence_and_summary(episode, confidence, fact, refuted):
    finding = must_find(CODE, episode)
    assert finding.confidence is confidence
    assert fact in finding.summary
    assert finding.checks[0].refuted is refuted


@table(
    "episode, values",
    batch=(facts(BACKLOG, BATCH, settings()), [(10_000 - 200) / 100, 100]),
    samples=(facts(BACKLOG, LINES, scrapes=50), [50]),
    lines_per_hour=(facts(BACKLOG, LINES, window=lasting(1800.0)), [100]),
)
def test_evidence_gives_the_batch_and_the_lines_in_the_unit_of_the_input(episode, values):
    assert list_values(CODE, episode) == values


@table("seconds, ending", with_times=(30.0, "7 in 30 s"), without_times=(0.0, ": 7"))
def test_log_alone_gives_its_own_count_of_lines(seconds, ending):
    episode = amend(facts(BACKLOG, LINES), logged_throttling=LoggedThrottling(line_count=7, log_seconds=seconds))
    assert must_find(CODE, episode).evidence[-2].text.endswith(ending)


@table(
    "episode, instruction",
    without_flag=(case(SHARE, settings(version="1.4.0")), AdvisedInstruction.UPGRADE_FOR_QPS),
    with_flag=(case(SHARE, settings(version="1.5.0")), AdvisedInstruction.RAISE_QPS),
    other_operator=(of_other_operator(case(SHARE, settings(version="1.4.0"))), AdvisedInstruction.RAISE_QPS),
)
def test_upgrade_is_advised_only_without_a_flag_for_qps(episode, instruction):
    assert must_find(CODE, episode).next_steps == (instruction.value,)


THREE_WORKERS = unknown_controller(max_concurrent_reconciles=3.0)


@table(
    "parts, weight, support, fact",
    nothing_known=((unknown_controller(),), EVEN, Support.NONE, "QPS"),
    quick=((unknown_controller(work_seconds_mean=0.49),), SLIGHT, Support.NONE, "QPS"),
    at_limit=((unknown_controller(work_seconds_mean=0.5),), EVEN, Support.FIGURE, "QPS"),
    slow=((unknown_controller(work_seconds_mean=2.0),), EVEN, Support.FIGURE, "QPS"),
    slow_but_idle=((unknown_controller(work_seconds_mean=2.0, busy_workers_mean=0.1),), EVEN, Support.NONE, "QPS"),
    three_workers=((THREE_WORKERS, settings(qps=20.0)), 0.75, Support.SETTING, "3 reconcile workers "),
    unknown_workers=((unknown_controller(), settings()), 0.9 / 4, Support.SETTING, "1 reconcile worker "),
    no_controller=((NO_CONTROLLERS, settings()), 0.9 / 4, Support.SETTING, " 33 "),
    higher_measured_rate=(
        (THREE_WORKERS, settings(), unknown_client(requests_per_second=200.0)),
        0.6,
        Support.SETTING,
        "sends 200",
    ),
)
def test_weight_grows_with_the_possible_rate_of_requests(parts, weight, support, fact):
    candidate = suspect(CODE, facts(*parts))
    assert (candidate.weight, candidate.support) == (pytest.approx(weight), support)
    assert fact in candidate.reason
