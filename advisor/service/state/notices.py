"""Decides which findings, changes and operators without data need a notice.

The record decides about incidents, and while one lasts the platform gets no notice of a finding. A finding that keeps
returning gets at most one new notice per cool-down unless it is worse than before or a new outage, and a resolved
notice only after a new one.
"""

import enum
import hashlib
import math
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote

import msgspec
from msgspec.structs import replace

from advisor.analysis.owners import Problem, count_by_namespace, is_echo, list_problems
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.rating import is_during_incident
from advisor.model.advice import Status
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import Owner
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome
from advisor.model.server_failures import UncheckedCalls
from advisor.model.signal import Window
from advisor.reasons.kinds import is_failed_request
from advisor.report.summary.server_failures import AUDIT, describe_own_failures, describe_unchecked, group_by_webhook
from advisor.service.state.change_log import Change
from advisor.service.state.freshness import Outdated
from advisor.service.state.notice_wording import (
    NoticeText,
    count_affected,
    describe_end,
    describe_problem,
    describe_recommendation,
    describe_verdict,
    is_leading,
)

_LOST: Final = FindingCode.INSUFFICIENT_DATA
"""The code of notices about a lost operator; the finding with this code never gets a notice."""
_LOST_TITLE: Final = "The operator's state is unknown"
_RECOMMENDATION_TITLE: Final = "The recommended settings have changed"
_UNCHECKED_TITLE: Final = "Objects are admitted without an admission webhook"
_UNCHECKED_PREFIX: Final = "unchecked/"
"""Begins the key of the notices about one webhook that fails open."""
_ID_LENGTH: Final = 24
_WORSE_FACTOR: Final = 2
_MIN_MORE_OBJECTS: Final = 10
"""A finding is worse if it holds up twice as many objects as in its last notice, and at least this many more."""


class NoticeKind(enum.StrEnum):
    """What happened."""

    NEW = "new"
    WORSE = "worse"
    RESOLVED = "resolved"
    PAST = "past"  # it was over before it could be announced
    LOST = "lost"
    CHANGE = "change"  # the verdict on a change of settings
    RECOMMENDATION = "recommendation"  # it asks for other settings than before


class Notice(msgspec.Struct, frozen=True, kw_only=True):
    """One notice; `time` is the Unix time of its report, and `link` the URL of the page about it."""

    operator: str
    kind: NoticeKind
    code: FindingCode
    severity: Severity
    title: str
    summary: str
    verdict: str
    time: float
    affected: str = ""
    next_step: str = ""
    link: str = ""
    patch: str = ""  # applies a recommendation, or goes back after a change that did harm
    outcome: Outcome | None = None  # only of a change
    owner: Owner = Owner.PLATFORM
    namespaces: tuple[str, ...] = ()  # of the blocked objects
    incident: Incident | None = None  # that it is about
    recommended: dict[str, float] = {}  # the values of all settings, only of a recommendation
    id: str = ""  # the same in each delivery, so that a receiver can drop a repeat
    incident_id: int | None = None
    webhook: str = ""  # only of a notice about calls that skipped this admission webhook


class SentNotice(msgspec.Struct, frozen=True, kw_only=True):
    """What was last sent about a finding; times are Unix seconds.

    `sent_at` is the time of the last new notice, which is open until a resolved notice follows. `ended_at` is that of
    the last resolved or past notice.
    """

    sent_at: float | None = msgspec.field(name="told")
    is_open: bool
    severity: Severity
    title: str
    object_count: int | None = None
    ended_at: float | None = None
    namespaces: tuple[str, ...] | None = None  # of the blocked objects; None in versions without owners
    incident: Incident | None = None  # only earlier releases stored it


@dataclass(frozen=True, slots=True)
class NotifyRules:
    """Severities and owners that need a notice, and the minimum time between new notices."""

    severities: Collection[str] = (Severity.CRITICAL,)
    cooldown_seconds: float = 6 * 3600.0
    owners: Collection[str] = tuple(Owner)

    def is_cooling(self, since: float | None, time: float) -> bool:
        """Whether the cool-down after a notice still lasts."""
        return since is not None and time - since < self.cooldown_seconds


_Step = tuple[SentNotice | None, NoticeKind | None]
"""The new state of a finding, and the kind of notice to send."""


def decide_notices(
    known: Mapping[str, SentNotice], operator: str, time: float, report: Report, rules: NotifyRules
) -> tuple[dict[str, SentNotice], tuple[Notice, ...]]:
    """Return the state of notices after a report, and what to send. Too little data resolves nothing."""
    problems = _by_key(report)
    after = {key: sent for key, sent in known.items() if key.startswith(_UNCHECKED_PREFIX)}  # these are no findings
    notices = list[Notice]()
    known = {_get_present_key(key, sent, problems): sent for key, sent in known.items() if key not in after}
    problems = {key: problem for key, problem in problems.items() if key in known or not is_echo(problem, report)}
    present = (finding for finding in report.findings if finding.until is None)
    lacks_data = any(finding.refuses or finding.code is FindingCode.INSUFFICIENT_DATA for finding in present)
    for key in {**problems, **known}:
        problem, sent = problems.get(key), _limit_times(known.get(key), time)
        code, owner = _split_key(key)
        kind = None
        if owner not in rules.owners and code is not _LOST:
            continue
        if sent is not None and report.ongoing_incident is not None and owner is Owner.PLATFORM:
            after[key] = sent  # followed again when the incident is over
            continue
        if problem is not None and problem.reasons and problem.finding.severity not in rules.severities:
            problem = None  # on a shared cluster some object is always blocked, which must not keep a notice open
        if problem is not None and problem.finding.until is None:
            sent = None if _is_new_outage(sent, problem) else sent
            sent, kind = _follow_ongoing(sent, problem.finding, count_affected(report, problem), time, rules)
        elif code is not _LOST and not lacks_data:
            sent, kind = _follow_ended(sent, None if problem is None else problem.finding, time, rules)
        if sent is None:
            continue
        if problem is not None and problem.finding.until is None:
            sent = replace(sent, namespaces=_list_namespaces(problem))
        after[key] = sent
        if kind is not None:
            is_displaced = problem is None or (kind is NoticeKind.RESOLVED and not is_leading(report, problem))
            text = describe_end(report) if problem is None or is_displaced else describe_problem(report, problem)
            notices.append(replace(_make_notice(operator, kind, code, sent, text, time, report.verdict), owner=owner))
    return after, tuple(notices)


def _is_new_outage(sent: SentNotice | None, problem: Problem) -> bool:
    """Whether the operator or its writes have stopped again since the end of that was announced."""
    if sent is None or sent.is_open or sent.ended_at is None or problem.owner is not Owner.PLATFORM:
        return False
    outages = (reason for reason in problem.reasons if reason.is_operator or is_failed_request(reason))
    # The end of an incident has no object count, and its reason may outlast it.
    return any(sent.object_count is not None or reason.first_seen > format_instant(sent.ended_at) for reason in outages)


def _make_key(code: FindingCode, owner: Owner) -> str:
    """Return the key of a problem's notices; one team's lasting problem must not hide the platform's."""
    return code if owner is Owner.PLATFORM else f"{code}/{owner}"


def _split_key(key: str) -> tuple[FindingCode, Owner]:
    code, _, owner = key.partition("/")
    return FindingCode(code), Owner(owner or Owner.PLATFORM)


def is_notice_key(key: str) -> bool:
    """Whether a stored key names a webhook, or a finding and an owner of this version."""
    if key.startswith(_UNCHECKED_PREFIX):
        return True
    return any(key == _make_key(code, owner) for code in FindingCode for owner in Owner)


def _get_present_key(key: str, sent: SentNotice, problems: Mapping[str, Problem]) -> str:
    """Return the key for a stored notice; earlier versions stored a team's problem under the platform's key."""
    teams = f"{key}/{Owner.WORKLOAD}"
    return teams if sent.namespaces is None and key not in problems and teams in problems else key


def _list_namespaces(problem: Problem) -> tuple[str, ...]:
    names = (name for reason in problem.reasons if not reason.is_operator for name in count_by_namespace(reason))
    return tuple(dict.fromkeys(names))


def _limit_times(sent: SentNotice | None, time: float) -> SentNotice | None:
    """Keep a clock that was set back from extending a cool-down."""
    if sent is None:
        return None
    sent_at, ended_at = (None if at is None else min(at, time) for at in (sent.sent_at, sent.ended_at))
    return replace(sent, sent_at=sent_at, ended_at=ended_at)


def _follow_ongoing(sent: SentNotice | None, finding: Finding, count: int, time: float, rules: NotifyRules) -> _Step:
    if finding.severity not in rules.severities:
        return sent, None
    opened = SentNotice(sent_at=time, is_open=True, severity=finding.severity, title=finding.title, object_count=count)
    if sent is None:
        return opened, NoticeKind.NEW
    is_worse = finding.severity.rank < sent.severity.rank or _has_spread(sent, count)
    if sent.is_open:
        return (opened, NoticeKind.WORSE) if is_worse else (sent, None)
    return (opened, NoticeKind.NEW) if is_worse or not rules.is_cooling(sent.sent_at, time) else (sent, None)


def _has_spread(sent: SentNotice, count: int) -> bool:
    before = sent.object_count
    return before is not None and count >= max(_WORSE_FACTOR * before, before + _MIN_MORE_OBJECTS)


def _follow_unchecked(sent: SentNotice | None, run: UncheckedCalls, time: float, rules: NotifyRules) -> _Step:
    """Follow a webhook's last run of unchecked calls: one notice at its begin, and one with the total at its end."""
    if sent is not None and sent.is_open:
        closed = replace(sent, is_open=False, ended_at=time, object_count=run.count)
        return (closed, NoticeKind.RESOLVED) if run.is_over else (sent, None)
    if sent is not None:
        is_announced = run.until <= (sent.ended_at or 0.0)
        is_repeat = rules.is_cooling(sent.sent_at, time) and not _has_spread(sent, run.count)
        if is_announced or is_repeat:
            return sent, None
    if not run.can_be_own and Severity.WARNING not in rules.severities:
        return sent, None
    opened = SentNotice(
        sent_at=time,
        is_open=True,
        severity=Severity.WARNING,
        title=_UNCHECKED_TITLE,
        object_count=run.count,
        namespaces=(),
    )
    if run.is_over:
        return replace(opened, is_open=False, ended_at=time), NoticeKind.PAST
    return opened, NoticeKind.NEW


def add_server_failures(notice: Notice, report: Report) -> Notice:
    """Name the webhooks that were skipped and the levels that rejected, in a notice of an incident or of settings."""
    incident = notice.incident
    during = None if incident is None else Window(incident.since, incident.until or math.inf)
    return replace(notice, summary="\n".join((notice.summary, *describe_own_failures(report, during))))


def _follow_ended(sent: SentNotice | None, finding: Finding | None, time: float, rules: NotifyRules) -> _Step:
    """Follow a finding that is over; `finding` is None if the report no longer has it."""
    if sent is not None and sent.is_open:
        return replace(sent, is_open=False, ended_at=time), NoticeKind.RESOLVED
    if finding is None or finding.until is None:
        is_needed = sent is not None and rules.is_cooling(sent.ended_at if sent.sent_at is None else sent.sent_at, time)
        return sent if is_needed else None, None
    last = None if sent is None else sent.sent_at if sent.ended_at is None else sent.ended_at
    if finding.severity not in rules.severities or rules.is_cooling(last, time) or finding.until <= (last or 0.0):
        return sent, None
    # No `sent_at`: a notice of a past finding must not delay the notice of its next occurrence.
    past = SentNotice(sent_at=None, is_open=False, severity=finding.severity, title=finding.title, ended_at=time)
    return past, NoticeKind.PAST


def _make_notice(
    operator: str, kind: NoticeKind, code: FindingCode, sent: SentNotice, text: NoticeText, time: float, verdict: str
) -> Notice:
    # A finding's title is in the present tense. The past title of its rule may be about another case of that rule, so
    # the notice of an end quotes the title that was announced.
    is_over = kind in (NoticeKind.RESOLVED, NoticeKind.PAST)
    return Notice(
        operator=operator,
        kind=kind,
        code=code,
        severity=sent.severity,
        title=f'Ended: "{sent.title}"' if is_over else sent.title,
        summary=text.summary,
        verdict=verdict,
        time=time,
        affected=text.affected,
        next_step=text.next_step,
        patch=text.patch,
        namespaces=sent.namespaces or (),
    )


def _by_key(report: Report) -> dict[str, Problem]:
    """Return the problems that need attention, the most severe for each finding and owner."""
    by_key: dict[str, Problem] = {}
    for problem in list_problems(report):
        finding = problem.finding
        is_beside_incident = problem.owner is Owner.PLATFORM and is_during_incident(finding, report.incidents)
        if is_beside_incident or report.get_incident(finding) is not None:
            continue
        known = by_key.get(key := _make_key(finding.code, problem.owner))
        is_worst = known is None or finding.severity.rank < known.finding.severity.rank
        if rule_for(finding.code).needs_attention and is_worst:
            by_key[key] = problem
    return by_key


@dataclass(slots=True)
class Notifier:
    """Decides notices and remembers sent ones by operator; links lead to `service_url`. Not thread-safe."""

    rules: NotifyRules
    known: dict[str, dict[str, SentNotice]] = field(default_factory=dict)
    service_url: str = ""

    def report(self, operator: str, time: float, report: Report) -> tuple[Notice, ...]:
        """Return the notices to send after a report."""
        after, notices = decide_notices(self.known.get(operator, {}), operator, time, report, self.rules)
        self._remember(operator, after)
        return tuple(map(self._address, notices))

    def follow_incident(self, notice: Notice) -> tuple[Notice, ...]:
        """Return the notice of an incident, if it is wanted. It takes over the open notices of its findings."""
        incident, known = notice.incident, dict(self.known.get(notice.operator, {}))
        if (
            incident is None
            or Severity.CRITICAL not in self.rules.severities
            or Owner.PLATFORM not in self.rules.owners
        ):
            return ()
        codes = () if notice.kind is NoticeKind.PAST else filter(None, (incident.cause, *incident.findings))
        taken_over = [known.pop(code) for code in codes if code in known and known[code].is_open]
        if notice.kind is NoticeKind.RESOLVED and incident.cause is not None:
            # Its reason may outlast it by some minutes, and then needs no notice of its own.
            sent = SentNotice(sent_at=notice.time, is_open=False, severity=notice.severity, title=notice.title)
            known[incident.cause] = replace(sent, ended_at=notice.time, namespaces=())
        self._remember(notice.operator, known)
        is_announced = notice.kind is NoticeKind.NEW and any(sent.severity is Severity.CRITICAL for sent in taken_over)
        return () if is_announced and not incident.harms else (self._address(notice),)

    def follow_unchecked(self, operator: str, time: float, report: Report) -> tuple[Notice, ...]:
        """Return the notices about calls that skipped a webhook. They are sent also during an incident."""
        if not self.rules.severities or Owner.PLATFORM not in self.rules.owners:
            return ()
        before, notices = self.known.get(operator, {}), []
        # A report may lack the API server's series, so a webhook that it does not name is kept for the cool-down.
        after = {
            key: sent
            for key, sent in before.items()
            if not key.startswith(_UNCHECKED_PREFIX) or self.rules.is_cooling(sent.sent_at, time)
        }
        for runs in group_by_webhook(report.unchecked_calls):
            last = runs[-1]
            key = _UNCHECKED_PREFIX + last.webhook
            sent, kind = _follow_unchecked(_limit_times(before.get(key), time), last, time, self.rules)
            if sent is None:
                continue
            after[key] = sent
            if kind is not None:
                text = NoticeText(describe_unchecked(runs, time), next_step=AUDIT)
                notice = _make_notice(operator, kind, FindingCode.API_SERVER_SLOW, sent, text, time, report.verdict)
                notices.append(self._address(replace(notice, webhook=last.webhook)))
        self._remember(operator, after)
        return tuple(notices)

    def is_lost(self, operator: str) -> bool:
        """Whether an operator was announced as lost."""
        return _LOST in self.known.get(operator, ())

    def announce(self, operator: str, time: float, report: Report, change: Change) -> tuple[Notice, ...]:
        """Return the notice of a change's verdict, which `report` decided; it does not depend on a severity."""
        if not self.rules.severities or Owner.PLATFORM not in self.rules.owners:
            return ()
        first, severity = report.findings[0], Severity.INFO
        if change.outcome is Outcome.WORSE:
            severity = first.severity if report.change else Severity.WARNING
        sent = SentNotice(sent_at=time, is_open=False, severity=severity, title=f"Changed: {change.description}")
        text = describe_verdict(report, change)
        notice = _make_notice(operator, NoticeKind.CHANGE, first.code, sent, text, time, report.verdict)
        return (self._address(replace(notice, outcome=change.outcome), "changes"),)

    def recommend(self, operator: str, time: float, report: Report) -> tuple[Notice, ...]:
        """Return the notice of a recommendation that has changed, unless it now asks for nothing."""
        recommendation = report.recommendation
        is_wanted = bool(self.rules.severities) and Owner.PLATFORM in self.rules.owners
        if recommendation is None or recommendation.status is not Status.CHANGE or not is_wanted:
            return ()
        code = next((load.cause for load in recommendation.loads if load.cause), report.findings[0].code)
        sent = SentNotice(sent_at=time, is_open=False, severity=Severity.WARNING, title=_RECOMMENDATION_TITLE)
        text = describe_recommendation(recommendation)
        notice = _make_notice(operator, NoticeKind.RECOMMENDATION, code, sent, text, time, report.verdict)
        values = {name: knob.value for name, knob in recommendation.advice.knobs() if knob.value is not None}
        return (self._address(replace(notice, recommended=values), "advisory"),)

    def follow_contact(self, operator: str, time: float, outdated: Outdated | None) -> tuple[Notice, ...]:
        """Return the notices about a lost operator; `outdated` is None if it has current data."""
        known = dict(self.known.get(operator, {}))
        sent = _limit_times(known.pop(_LOST, None), time)
        if outdated is None:
            sent, kind = _follow_ended(sent, None, time, self.rules)
            text = NoticeText("Its data arrive again.")
        else:
            kind, text = None, NoticeText(f"{_LOST_TITLE}: {outdated.reason}", next_step=outdated.hint)
            is_known = sent is not None and sent.is_open
            if self.rules.severities and Owner.PLATFORM in self.rules.owners and not is_known:
                sent = SentNotice(sent_at=time, is_open=True, severity=Severity.CRITICAL, title=_LOST_TITLE)
                kind = NoticeKind.LOST
        self._remember(operator, known if sent is None or not sent.is_open else {**known, _LOST: sent})
        if sent is None or kind is None:
            return ()
        return (self._address(_make_notice(operator, kind, _LOST, sent, text, time, text.summary)),)

    def forget(self, operators: Iterable[str]) -> None:
        """Forget the sent notices of removed operators."""
        for operator in operators:
            self.known.pop(operator, None)

    def _remember(self, operator: str, sent: dict[str, SentNotice]) -> None:
        if sent:
            self.known[operator] = sent
        else:
            self.known.pop(operator, None)

    def _address(self, notice: Notice, page: str = "operators") -> Notice:
        """Add link and id. An incident's id follows from its begin, so a service without its history finds the same."""
        root, path = self.service_url.rstrip("/"), f"{page}/{quote(notice.operator)}"
        event = f"{notice.kind} {notice.code} {notice.owner} {notice.title} {notice.time}{notice.webhook}"
        if notice.incident is not None:
            # Such a service counts from 1 again, so the number alone may lead to another incident.
            path = f"incidents/{notice.incident_id}?began={int(notice.incident.since)}"
            event = f"{notice.incident.since} {notice.incident.until is None}"
            event += f" {notice.code} {notice.incident.leading_phase.reason_kind}" * (notice.kind is NoticeKind.WORSE)
        digest = hashlib.sha256(f"{event} {notice.operator}".encode()).hexdigest()[:_ID_LENGTH]
        return replace(notice, id=digest, link=f"{root}/{path}" if root else "")
