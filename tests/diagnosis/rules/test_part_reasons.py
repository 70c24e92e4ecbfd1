"""Which stated failures apply in a part of an incident from 100 s to 200 s, and how they are worded there."""

from advisor.diagnosis.part_reasons import can_stop_requests, select_reasons
from advisor.model.formatting import format_instant
from advisor.model.reason import ReasonKind
from tests.diagnosis.incident_cases import DURING, stated
from tests.diagnosis.rules.reasons import loop, of_operator
from tests.diagnosis.rules.tables import sparse_case, table

KILL, RBAC, WEBHOOK = ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.RBAC_DENIED, ReasonKind.WEBHOOK_UNREACHABLE


@table(
    "reason, expected",
    {
        "operator": (of_operator(KILL), True),
        "webhook": (stated(WEBHOOK), True),
        "admission policy": (stated(ReasonKind.ADMISSION_DENIED), True),
        "quota of a team": (stated(ReasonKind.QUOTA_EXCEEDED), False),
        "pods of the platform": (stated(ReasonKind.SANDBOX_FAILED), False),
    },
)
def test_failure_can_stop_requests_if_it_is_the_operators_or_the_platforms(reason, expected):
    assert can_stop_requests(reason) is expected


@table(
    "reason, started_at, reconciles, is_first, is_kept",
    {
        "kill a minute after the start": (of_operator(KILL, last=110.0), 50.0, 0.0, False, False),
        "earlier kill": (of_operator(KILL, last=50.0), 50.0, 0.0, False, False),
        "later kill": (of_operator(KILL, last=111.0), 50.0, 9.0, False, True),
        "first part": (of_operator(KILL, last=50.0), 50.0, 9.0, True, True),
        "unknown start": (of_operator(KILL, last=50.0), None, 9.0, False, True),
        "start ten seconds in": (of_operator(KILL, last=50.0), 110.0, 9.0, False, False),
        "later start": (of_operator(KILL, last=50.0), 111.0, 9.0, False, True),
        "error at the start of the part": (of_operator(RBAC, last=100.0), 50.0, 1.0, False, False),
        "earlier error": (of_operator(RBAC, last=60.0), 50.0, 1.0, False, False),
        "error in the part": (of_operator(RBAC, last=101.0), 50.0, 1.0, False, True),
        "no reconciles": (of_operator(RBAC, last=60.0), 50.0, 0.0, False, True),
    },
)
def test_failure_of_the_operator_is_dropped_after_its_recovery(reason, started_at, reconciles, is_first, is_kept):
    case = sparse_case(seconds=200.0, uptime_seconds=started_at and 200.0 - started_at, reconciles=reconciles)
    assert bool(select_reasons([reason], DURING, case, is_first=is_first, do_writes_fail=False)) is is_kept


@table(
    "changed, do_writes_fail, is_kept",
    {
        "most in back-off": ({"object_count": 101}, False, True),
        "half queued": ({"object_count": 100}, False, False),
        "writes still fail": ({}, True, True),
        "only the retry is awaited": ({"retry_by": format_instant(400.0)}, True, False),
        "loop": ({"loops": (loop(),)}, False, True),
    },
)
def test_failure_of_objects_is_dropped_if_they_seem_merely_queued(changed, do_writes_fail, is_kept):
    case = sparse_case(backlog_peak=50.0)
    selected = select_reasons([stated(WEBHOOK, **changed)], DURING, case, is_first=True, do_writes_fail=do_writes_fail)
    assert bool(selected) is is_kept


@table(
    "resumed_at, is_unresolved",
    {"after the middle": (151.0, True), "in the middle": (150.0, False), "before the middle": (120.0, False)},
)
def test_failure_is_unresolved_if_its_cause_lasted_beyond_the_middle(resumed_at, is_unresolved):
    reason = stated(WEBHOOK, resumed_at=format_instant(resumed_at), retry_by=format_instant(400.0))
    (selected,) = select_reasons([reason], DURING, sparse_case(), is_first=False, do_writes_fail=False)
    assert (selected.retry_by is None) is is_unresolved
