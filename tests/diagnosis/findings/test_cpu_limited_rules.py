import re

import pytest

from advisor.diagnosis.candidates import EVEN, REMOTE, SLIGHT
from advisor.diagnosis.findings.cpu_limited import describe_starvation
from advisor.model.finding import FindingCode
from advisor.signals.operator_signals import CpuResize
from tests.diagnosis.builders import (
    budget,
    case,
    controller,
    estimated,
    external,
    must_find,
    process,
    saturated,
    unknown_client,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    HIGH,
    MEDIUM,
    amend,
    facts,
    suspect,
    table,
    unknown_process,
    weigh,
)

CODE = FindingCode.CPU_LIMITED
WEAK_SIGN = 0.4


def _unmeasured(*parts, limit=None, **figures):
    return facts(unknown_controller(**figures), unknown_process(cpu_limit_cores=limit), *parts)


def _requests(seconds):
    return unknown_client(request_seconds_mean=seconds)


@table(
    "episode, weight",
    ruled_out=(case(), None),
    unknown_limit=(_unmeasured(), REMOTE),
    small_limit=(_unmeasured(limit=0.2), SLIGHT),
    smaller_limit=(_unmeasured(limit=0.1), SLIGHT),
    larger_limit=(_unmeasured(limit=0.21), REMOTE),
    slow_server=(_unmeasured(unknown_client(write_api_seconds_mean=0.3)), EVEN),
    shedding_server=(_unmeasured(unknown_client(too_many_requests_ratio=0.1)), REMOTE),
    slow_with_limit=(_unmeasured(limit=1.0, work_seconds_mean=0.5), EVEN),
    quick_with_limit=(_unmeasured(limit=1.0, work_seconds_mean=0.49), REMOTE),
    slow_but_idle=(_unmeasured(limit=1.0, work_seconds_mean=2.0, busy_workers_mean=0.1), REMOTE),
    slow_with_external_calls=(
        _unmeasured(external(call_seconds_mean=1.0), limit=1.0, work_seconds_mean=2.0),
        WEAK_SIGN,
    ),
    slow_without_limit=(_unmeasured(work_seconds_mean=2.0), WEAK_SIGN),
    slow_with_backlog=(_unmeasured(work_seconds_mean=2.0, backlog_peak=5.0), REMOTE),
    unexplained_with_limit=(
        _unmeasured(_requests(0.01), limit=1.0, work_seconds_mean=0.5, api_calls_per_reconcile=10.0),
        EVEN,
    ),
    unexplained_at_limit=(_unmeasured(_requests(0.01), work_seconds_mean=0.5, backlog_peak=5.0), WEAK_SIGN),
    unexplained_but_short=(_unmeasured(_requests(0.01), work_seconds_mean=0.49, backlog_peak=5.0), REMOTE),
    half_explained=(_unmeasured(_requests(0.08), work_seconds_mean=0.8, backlog_peak=5.0), REMOTE),
    mostly_explained=(_unmeasured(_requests(0.09), work_seconds_mean=0.8, backlog_peak=5.0), REMOTE),
    less_than_half_explained=(_unmeasured(_requests(0.079), work_seconds_mean=0.8, backlog_peak=5.0), WEAK_SIGN),
    unknown_reconcile_time=(_unmeasured(_requests(0.01)), REMOTE),
)
def test_weight_follows_the_limit_and_the_time_of_reconciles(episode, weight):
    assert weigh(CODE, episode) == weight


def test_reason_names_a_known_limit():
    assert "0.3 cores" in suspect(CODE, _unmeasured(limit=0.3)).reason


def test_lost_time_is_the_cpu_share_and_the_wait_is_that_of_the_waiting_controller():
    throttled = process(cpu_throttled_ratio=0.6, cpu_throttled_seconds=50.0)
    share = budget(cpu=estimated("time_share", 0.5, low=0.1, high=0.6))
    finding = must_find(CODE, case(controller("rayjob"), saturated(), throttled, share))
    assert finding.lost_seconds == pytest.approx(0.6 * (4 + 100 + 2000))
    assert finding.evidence[-1].value == 6


@table(
    "ratio, resize, confidence, numbers",
    throttled=(0.9, None, HIGH, []),
    resized=(None, CpuResize(limit_cores=0.01, used_cores=2.0), MEDIUM, ["2"]),
)
def test_starvation_gives_the_use_before_a_resize(ratio, resize, confidence, numbers):
    finding = describe_starvation(amend(case(process(cpu_throttled_ratio=ratio)), cpu_resize=resize))
    assert finding.confidence is confidence
    assert re.findall(r"\d+", finding.summary) == numbers
