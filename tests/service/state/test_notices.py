"""Notices about findings and lost operators."""

from collections.abc import Sequence
from itertools import pairwise

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.service.state.freshness import Outdated
from advisor.service.state.notices import Notice, NoticeKind, Notifier, NotifyRules, SentNotice
from fakes.reports import example
from tests.analysis.report_examples import CONTROLLER, make_example
from tests.service.state.finding_reports import finding, saturated

HOUR = 3600.0
CODES = (FindingCode.WORKERS_SATURATED, FindingCode.HOT_KEY, FindingCode.CLIENT_THROTTLED)


def healthy() -> Report:
    return finding(FindingCode.HEALTHY, Severity.INFO)


def list_kinds_and_codes(notices: Sequence[Notice]) -> list[tuple[str, str]]:
    return [(notice.kind.value, notice.code.value) for notice in notices]


def test_finding_is_notified_once_when_new_and_once_when_resolved() -> None:
    notifier = Notifier(NotifyRules())
    (new,) = notifier.report("eu", 0.0, saturated())
    assert (new.operator, new.kind, new.code) == ("eu", NoticeKind.NEW, FindingCode.WORKERS_SATURATED)
    assert (new.title, new.verdict, new.time) == (saturated().findings[0].title, saturated().verdict, 0.0)
    assert notifier.report("eu", 60.0, saturated()) == ()
    (resolved,) = notifier.report("eu", 120.0, healthy())
    assert (resolved.kind, resolved.severity) == (NoticeKind.RESOLVED, Severity.CRITICAL)
    assert new.title in resolved.title
    assert not resolved.title.startswith(new.title)
    assert notifier.report("eu", 180.0, healthy()) == ()


def test_resolved_notice_marks_a_remaining_finding_as_information() -> None:
    notifier = Notifier(NotifyRules())
    notifier.report("eu", 0.0, saturated())
    (resolved,) = notifier.report("eu", 60.0, finding(FindingCode.API_SERVER_SLOW, Severity.INFO))
    assert resolved.summary.startswith("Now OK. For information: ")


def test_each_operator_and_code_has_its_own_notice() -> None:
    notifier = Notifier(NotifyRules())
    assert len(notifier.report("eu", 0.0, saturated())) == 1
    assert len(notifier.report("us", 0.0, saturated())) == 1
    assert list_kinds_and_codes(notifier.report("eu", 1.0, finding(FindingCode.HOT_KEY))) == [
        ("new", "hot-key"),
        ("resolved", "workers-saturated"),
    ]


def test_flapping_finding_is_notified_once_per_cooldown() -> None:
    notifier = Notifier(NotifyRules(cooldown_seconds=HOUR))
    reports = [saturated(), healthy()] * 5
    notices = [notifier.report("eu", 60.0 * number, report) for number, report in enumerate(reports)]
    assert [list_kinds_and_codes(notice) for notice in notices[:2]] == [
        [("new", "workers-saturated")],
        [("resolved", "workers-saturated")],
    ]
    assert not any(notices[2:])
    assert list_kinds_and_codes(notifier.report("eu", HOUR, saturated())) == [("new", "workers-saturated")]


def test_returned_finding_is_notified_after_the_cooldown() -> None:
    notifier = Notifier(NotifyRules(cooldown_seconds=HOUR))
    for time, report in ((0.0, saturated()), (60.0, healthy()), (120.0, saturated())):
        notifier.report("eu", time, report)
    assert notifier.report("eu", HOUR - 1.0, saturated()) == ()
    assert list_kinds_and_codes(notifier.report("eu", HOUR, saturated())) == [("new", "workers-saturated")]


def test_only_configured_severities_are_notified() -> None:
    warning = finding(FindingCode.HOT_KEY, Severity.WARNING)
    assert Notifier(NotifyRules()).report("eu", 0.0, warning) == ()
    every = Notifier(NotifyRules(severities=frozenset(Severity)))
    assert list_kinds_and_codes(every.report("eu", 0.0, warning)) == [("new", "hot-key")]
    assert list_kinds_and_codes(every.report("us", 0.0, healthy())) == []
    assert list_kinds_and_codes(every.report("us", 0.0, finding(FindingCode.INSUFFICIENT_DATA))) == []


def test_highest_severity_of_a_code_is_used() -> None:
    both = (msgspec.structs.replace(saturated().findings[0], severity=Severity.INFO), saturated().findings[0])
    report = msgspec.structs.replace(saturated(), findings=both)
    assert [notice.severity for notice in Notifier(NotifyRules()).report("eu", 0.0, report)] == [Severity.CRITICAL]


def test_lower_severity_does_not_resolve_a_finding() -> None:
    notifier = Notifier(NotifyRules())
    notifier.report("eu", 0.0, saturated())
    assert notifier.report("eu", 1.0, finding(FindingCode.WORKERS_SATURATED, Severity.WARNING)) == ()
    assert len(notifier.report("eu", 2.0, healthy())) == 1


def test_report_without_verdict_resolves_nothing() -> None:
    notifier = Notifier(NotifyRules())
    notifier.report("eu", 0.0, saturated())
    assert notifier.report("eu", 1.0, finding(FindingCode.INSUFFICIENT_DATA, Severity.INFO)) == ()
    assert notifier.report("eu", 2.0, finding(FindingCode.NOT_LEADER, Severity.WARNING, refuses=True)) == ()
    assert list_kinds_and_codes(notifier.report("eu", 3.0, healthy())) == [("resolved", "workers-saturated")]


def test_clock_set_back_silences_at_most_one_cooldown() -> None:
    notifier = Notifier(NotifyRules(cooldown_seconds=HOUR))
    notifier.report("eu", 1e9, saturated())
    notifier.report("eu", 1e9, healthy())
    notifier.report("eu", 1000.0, saturated())
    assert list_kinds_and_codes(notifier.report("eu", 1000.0 + HOUR, saturated())) == [("new", "workers-saturated")]


def test_restored_state_prevents_duplicate_notices() -> None:
    first = Notifier(NotifyRules())
    first.report("eu", 0.0, saturated())
    kept = msgspec.json.decode(msgspec.json.encode(first.known), type=dict[str, dict[FindingCode, SentNotice]])
    second = Notifier(NotifyRules(), kept)
    assert second.report("eu", 60.0, saturated()) == ()
    assert list_kinds_and_codes(second.report("eu", 120.0, healthy())) == [("resolved", "workers-saturated")]


def test_expired_and_removed_entries_are_forgotten() -> None:
    notifier = Notifier(NotifyRules(cooldown_seconds=HOUR))
    notifier.report("eu", 0.0, saturated())
    notifier.report("eu", 60.0, healthy())
    assert "eu" in notifier.known
    notifier.report("eu", HOUR, healthy())
    assert notifier.known == {}
    notifier.report("us", 0.0, saturated())
    notifier.forget(["us", "nobody"])
    assert notifier.known == {}


@given(st.lists(st.tuples(st.floats(1.0, 3000.0), st.sets(st.sampled_from(CODES))), max_size=40))
def test_notices_alternate_and_respect_the_cooldown(steps: list[tuple[float, set[FindingCode]]]) -> None:
    notifier, time = Notifier(NotifyRules(cooldown_seconds=HOUR)), 0.0
    history: dict[FindingCode, list[Notice]] = {code: [] for code in CODES}
    base = saturated().findings[0]
    present: set[FindingCode] = set()
    for seconds, present in steps:
        time += seconds
        found = tuple(
            msgspec.structs.replace(base, code=code, severity=Severity.CRITICAL, refuses=False)
            for code in sorted(present)
        )
        for notice in notifier.report(
            "eu", time, msgspec.structs.replace(healthy(), findings=found or healthy().findings)
        ):
            history[notice.code].append(notice)
    for code, notices in history.items():
        kinds = [notice.kind for notice in notices]
        assert kinds == [NoticeKind.NEW, NoticeKind.RESOLVED] * (len(kinds) // 2) + [NoticeKind.NEW] * (len(kinds) % 2)
        news = [notice.time for notice in notices if notice.kind is NoticeKind.NEW]
        assert all(later - earlier >= HOUR for earlier, later in pairwise(news))
        assert len(kinds) % 2 == 0 or code in present


def test_higher_severity_is_notified_as_worse():
    notifier = Notifier(NotifyRules(severities=(Severity.WARNING, Severity.CRITICAL)))
    notifier.report("eu", 0.0, finding(FindingCode.WORKERS_SATURATED, Severity.WARNING))
    (worse,) = notifier.report("eu", 60.0, saturated())
    assert (worse.kind, worse.severity) == (NoticeKind.WORSE, Severity.CRITICAL)
    assert notifier.report("eu", 120.0, saturated()) == ()


def with_backlog(count):
    return msgspec.structs.replace(saturated(), figures=make_example({f"{CONTROLLER}backlog_peak": count}).figures)


def test_twice_as_many_waiting_objects_are_notified_as_worse():
    notifier = Notifier(NotifyRules())
    notices = [notifier.report("eu", 60.0, with_backlog(count)) for count in (3, 9, 20, 39, 40)]
    assert [[notice.kind for notice in sent] for sent in notices] == [["new"], [], ["worse"], [], ["worse"]]


def test_cooldown_does_not_hide_a_return_that_is_worse():
    notifier = Notifier(NotifyRules())
    notifier.report("eu", 0.0, with_backlog(20))
    notifier.report("eu", 60.0, healthy())
    assert list_kinds_and_codes(notifier.report("eu", 120.0, with_backlog(200))) == [("new", "workers-saturated")]


def test_past_notice_is_sent_once_and_delays_no_new_one():
    notifier, end = Notifier(NotifyRules(cooldown_seconds=60.0)), example().source.window.end
    past = msgspec.structs.replace(example(), incidents=())
    assert list_kinds_and_codes(notifier.report("eu", end, past)) == [("past", "workers-saturated")]
    assert notifier.report("eu", end + 600.0, past) == ()
    notifier = Notifier(NotifyRules())
    notifier.report("eu", end, past)
    assert list_kinds_and_codes(notifier.report("eu", end + 1.0, saturated())) == [("new", "workers-saturated")]


def test_lost_operator_is_notified_once_and_resolved_only_by_contact():
    notifier, outdated = Notifier(NotifyRules(), service_url="http://advisor"), Outdated("refused", "check the port")
    assert notifier.follow_contact("e u", 0.0, None) == ()
    (lost,) = notifier.follow_contact("e u", 1.0, outdated)
    assert (lost.kind, lost.next_step, lost.link) == ("lost", "check the port", "http://advisor/operators/e%20u")
    assert "refused" in lost.summary
    assert notifier.follow_contact("e u", 2.0, outdated) == notifier.report("e u", 3.0, healthy()) == ()
    assert [notice.kind for notice in notifier.follow_contact("e u", 4.0, None)] == ["resolved"]
    assert [notice.kind for notice in notifier.follow_contact("e u", 5.0, outdated)] == ["lost"]


def test_state_of_an_earlier_release_is_resolved():
    stored = b'{"hot-key": {"told": 5.0, "is_open": true, "severity": "critical", "title": "Hot"}}'
    notifier = Notifier(NotifyRules(), {"eu": msgspec.json.decode(stored, type=dict[FindingCode, SentNotice])})
    assert notifier.report("eu", 6.0, finding(FindingCode.HOT_KEY)) == ()
    assert list_kinds_and_codes(notifier.report("eu", 7.0, healthy())) == [("resolved", "hot-key")]
