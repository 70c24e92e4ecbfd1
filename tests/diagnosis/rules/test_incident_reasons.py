"""Which stated failure causes, or ends with, an incident from 110 s to 200 s, whose middle is at 155 s."""

from msgspec.structs import replace

from advisor.diagnosis.incident_reasons import choose_reason, end_operator_failures, give_quoted_to_platform
from advisor.model.formatting import format_instant
from advisor.model.reason import Owner, ReasonKind
from tests.diagnosis.incident_cases import ONGOING, OVER, stated
from tests.diagnosis.rules.reasons import of_operator
from tests.diagnosis.rules.tables import sparse_case, table

KILL, RBAC, WEBHOOK = ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.RBAC_DENIED, ReasonKind.WEBHOOK_UNREACHABLE
DENIAL = 'admission webhook "{}.example.com" denied the request: {}'


def ending(seconds=300.0, started_at=None):
    """Build an episode that ends at ``seconds``, whose operator process started at ``started_at``."""
    return sparse_case(seconds=seconds, uptime_seconds=started_at and seconds - started_at)


@table(
    "reason, is_down, started_at, is_cause",
    {
        "down and seen a minute before": (of_operator(KILL, last=50.0, is_ongoing=False), True, None, True),
        "down and seen during it": (of_operator(KILL, last=120.0, is_ongoing=False), True, None, True),
        "down and seen earlier": (of_operator(KILL, last=49.0, is_ongoing=False), True, None, False),
        "down and still ongoing": (of_operator(KILL, last=49.0), True, None, True),
        "down and begun at the end": (of_operator(KILL, since=200.0), True, None, True),
        "down and begun later": (of_operator(KILL, since=201.0), True, None, False),
        "down beside a webhook": (stated(WEBHOOK), True, None, False),
        "only in the middle": (
            stated(WEBHOOK, 155.0, last_seen=format_instant(155.0), is_ongoing=False),
            False,
            None,
            True,
        ),
        "beyond the middle": (stated(WEBHOOK, is_ongoing=False), False, None, True),
        "begun after the middle": (stated(WEBHOOK, 156.0), False, None, False),
        "over before the middle": (
            stated(WEBHOOK, last_seen=format_instant(154.0), is_ongoing=False),
            False,
            None,
            False,
        ),
        "quota of a team": (stated(ReasonKind.QUOTA_EXCEEDED), False, None, False),
        "pods of the platform": (stated(ReasonKind.SANDBOX_FAILED), False, None, False),
        "recovered before": (of_operator(KILL, last=109.0), False, 49.0, False),
        "seen after the recovery": (of_operator(KILL, last=110.0), False, 49.0, True),
        "recovered at the start": (of_operator(KILL, last=60.0), False, 50.0, True),
        "no exit": (of_operator(RBAC, last=60.0), False, 10.0, True),
    },
)
def test_failure_is_the_cause_if_it_held_at_the_right_time(reason, is_down, started_at, is_cause):
    assert (choose_reason(OVER, ending(started_at=started_at), [reason], None, is_down=is_down) is reason) is is_cause


@table(
    "message, quote, since, is_quoted",
    {
        "same policy": ("Pod a: " + DENIAL.format("a", "x"), "Pod b: " + DENIAL.format("a", "x"), 105.0, True),
        "same party without a policy": ("Pod a: etcdserver: no leader", "Pod b: etcdserver: no leader", 105.0, True),
        "other party": ("etcdserver: no leader", 'pods "a" is forbidden: exceeded quota: team', 105.0, False),
        "other policy": (DENIAL.format("a", "x"), DENIAL.format("b", "x"), 105.0, False),
        "after the middle": (DENIAL.format("a", "x"), DENIAL.format("a", "x"), 156.0, False),
        "part of an unrecognised message": ("a strange thing", "strange", 105.0, True),
        "other unrecognised message": ("a strange thing", "odd", 105.0, False),
        "unrecognised part of a denial": (DENIAL.format("a", "strange"), "strange", 105.0, True),
        "no quote": ("a strange thing", "", 105.0, False),
    },
)
def test_quoted_failure_becomes_the_platforms(message, quote, since, is_quoted):
    reason = stated(ReasonKind.ADMISSION_DENIED, since, message=message)
    (updated,) = give_quoted_to_platform([reason], replace(OVER, quote=quote))
    assert (updated.owner is Owner.PLATFORM, bool(updated.fix)) == (is_quoted, is_quoted)


@table(
    "reason, incident, case, is_ended",
    {
        "started with the incident": (of_operator(KILL), OVER, ending(started_at=110.0), True),
        "started at its end": (of_operator(KILL), OVER, ending(started_at=200.0), True),
        "started before": (of_operator(KILL), OVER, ending(started_at=109.0), False),
        "started after": (of_operator(KILL), OVER, ending(started_at=201.0), False),
        "unknown start": (of_operator(KILL), OVER, ending(), False),
        "ongoing incident": (of_operator(KILL), ONGOING, ending(started_at=150.0), False),
        "begun after the middle": (of_operator(KILL, since=156.0), OVER, ending(started_at=160.0), False),
        "no exit": (of_operator(ReasonKind.LEASE_LOST), OVER, ending(started_at=150.0), False),
        "refused at the end": (of_operator(RBAC, last=200.0), OVER, ending(), True),
        "refused afterwards": (of_operator(RBAC, last=201.0), OVER, ending(), False),
        "refused a minute ago": (of_operator(RBAC, last=180.0), OVER, ending(240.0), True),
        "refused since": (of_operator(RBAC, last=181.0), OVER, ending(240.0), False),
        "refusal of an object": (of_operator(RBAC, last=180.0, is_operator=False), OVER, ending(), False),
    },
)
def test_failure_of_the_operator_ends_with_its_incident_after_a_recovery(reason, incident, case, is_ended):
    (updated,) = end_operator_failures([reason], [incident], case)
    ended = replace(reason, is_ongoing=False, last_seen=format_instant(200.0))
    assert updated == (ended if is_ended else reason)


def test_ongoing_failures_come_before_those_that_an_earlier_incident_ended():
    reasons = end_operator_failures([of_operator(KILL), stated(WEBHOOK)], [ONGOING, OVER], ending(started_at=150.0))
    assert [reason.kind for reason in reasons] == [WEBHOOK, KILL]


@table(
    "message, is_recognised", {"server error": ("etcdserver: leader changed", True), "other error": ("strange", False)}
)
def test_quoted_vague_error_is_recognised_if_the_server_failed(message, is_recognised):
    (updated,) = give_quoted_to_platform([stated(ReasonKind.OTHER, message=message)], replace(OVER, quote=message))
    assert (updated.is_recognised, bool(updated.next_step), bool(updated.fix)) == (is_recognised,) * 3
