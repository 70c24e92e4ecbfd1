"""Reads pasted texts and log files, and returns their reasons, notes and facts."""

import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from advisor.errors import InputFormatError
from advisor.knowledge.logs import is_control_flow_error
from advisor.model.formatting import format_age, format_names, format_value
from advisor.model.hint import Hint
from advisor.model.inputs.facts import Facts, ProcessFacts
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import LogRecord, ReadNote
from advisor.model.reason import RAY_KINDS, ObjectId, Reason, ReasonKind, Statement, StatementSource
from advisor.model.signal import Unit
from advisor.reasons import pasted
from advisor.reasons.chains.observations import is_unjudged_event, list_other_warnings
from advisor.reasons.components.operator import CANCELED, DISCOVERY
from advisor.reasons.explanation import reword_for_other_operator
from advisor.reasons.judge import Judge
from advisor.reasons.matching import explain_harmless, find_quoted_message, find_remedy, match_statement
from advisor.signals.objects.bug_signs import Signs, find_known_bugs, list_object_signs
from advisor.sources.logs.log_envelope import LOG_LIMIT, EnvelopeRemover, is_newest_first, oldest_first
from advisor.sources.logs.log_excerpt import LogExcerpt, summarise_log
from advisor.sources.logs.ray.log_lines import quote_line
from advisor.sources.logs.ray.pasted_logs import MAX_LINES
from advisor.sources.pastes.cancellations import find_event_hint
from advisor.sources.pastes.head_services import add_head_services
from advisor.sources.pastes.job_outcomes import find_job_outcome, list_unexplained_failures, states_program_exit
from advisor.sources.pastes.kubectl.blocks import KubectlOutput
from advisor.sources.pastes.log_errors import ROUTINE, LogErrors
from advisor.sources.pastes.log_lines import is_other_program
from advisor.sources.pastes.loose_messages import (
    add_loose_messages,
    describe_unread,
    explain_harmless_paste,
    give_to_pod,
    list_loose_messages,
)
from advisor.sources.pastes.names import is_operator
from advisor.sources.pastes.objects import PastedState, make_snapshot
from advisor.sources.pastes.ray_texts import (
    RayText,
    add_job_results,
    add_ray_texts,
    count_unsearched_lines,
    list_ray_texts,
)
from advisor.sources.pastes.reason_times import add_logged_times, add_stated_times
from advisor.sources.pastes.splitter import FIRST_BYTES, LAST_BYTES, Splitter
from advisor.sources.pastes.standard_fields import OtherReconciles
from advisor.sources.pastes.streaks import Streaks
from advisor.sources.pastes.text import clean_line
from advisor.sources.text.log_time import STAMP, LogClock
from advisor.sources.text.text_stream import LineReader

_MAX_KEPT_LINES: Final = 20_000
"""A longer file is read as a stream, and so cannot mix a log that has its newest line first with other text."""
_MAX_EXCERPT_ENTRIES: Final = 200
"""A longer log was not cut down to the lines that matter."""
_MAX_SIGN_LINES: Final = 5000
_MAX_SIGN_BYTES: Final = 4000
"""Signs of known bugs are searched in this many of a file's last lines, and this much of each."""
_MAX_QUOTED_CHARACTERS: Final = 200
_CHECK_MANIFEST: Final = (
    "`kubectl apply --dry-run=server -f FILE` checks its fields; once it is applied, `why` says what it waits for"
)
_YOUNG_JOB: Final = (
    "a job has been pending for under 2 min; give `kubectl get rayjobs -o yaml` to have its spec checked"
)
_OTHER_PROGRAM: Final = "by its stack, an error of another program than the operator"
_REUSE_CLIENT: Final = (
    "unless the operator restarted each time, it probably builds a new client for each reconcile: use a release that "
    "reuses its client, or raise that client's burst"
)
_MEASURE_LIMITER: Final = (
    "to see whether QPS and burst are too low, give the operator's metrics: `kuberay-advisor analyze --scrape URL`"
)
_ASK_CLUSTER: Final = (
    "if a Ray object is stuck, run `kubectl kuberay-advisor why` for it; if the operator is slow, run "
    "`kubectl kuberay-advisor analyze` while users wait"
)
_MAX_NAMED: Final = 3
_ABOUT_RAY: Final = re.compile(r"(?<![a-z])(?:[Kk]ube)?[Rr]ay|RAY_|-(?:head|worker)-[a-z0-9]{5}\b")
_ASK_FOR_MORE: Final = (
    "give it with the output of `kubectl describe rayclusters,rayjobs,rayservices,pods` and `kubectl logs` of the "
    "Pod that fails, which say who reports it and about what"
)
_FIGURE: Final = re.compile(r"(?<!\S)\d[\d.,]*(?:ms|s|m|h|%|/s)?(?!\w)")
_DATED: Final = re.compile(rf"({STAMP})|\b(1\d{{9}}\.\d+|1\.\d+e\+09)".encode())
_MAX_TIME: Final = 1e10


class Pasted(NamedTuple):
    """The combined result of all texts."""

    reasons: tuple[Reason, ...]
    notes: tuple[ReadNote, ...]
    facts: Facts
    log_lines: int
    all_clear: str  # what to say if there is no reason
    signs: Signs
    other_operator: ObjectId | None = None  # the Pod or Deployment of the log, if nothing in the texts is about Ray
    remedy: str = ""  # what to do if there is no reason
    is_about_ray: bool = False  # whether any text names Ray, its objects or its Pods
    hints: tuple[Hint, ...] = ()


class _Harmless(NamedTuple):
    """Lines of one file that are no fault by themselves."""

    where: str
    meaning: str
    first_text: str
    line_count: int
    may_explain: bool  # whether they can be the cause of a fault that the paste does not show


class PasteReader:
    """Reads files one by one. The objects of all files are judged together, and each file's log on its own."""

    def __init__(self) -> None:
        self._output = KubectlOutput()
        self._reasons: list[Reason] = []
        self._state_reasons: list[Reason] = []  # from the statuses that the operator has logged
        self._routine_errors: list[Reason] = []
        self._ray_texts: list[RayText] = []
        self._notes: list[ReadNote] = []
        self._hints: list[Hint] = []
        self._names: list[str] = []
        self._unread_names: list[str] = []  # of files with lines of no known form
        self._last_lines: list[str] = []  # of each file, as one text
        self._saved_at = 0.0
        self._log_lines = 0
        self._harmless: list[_Harmless] = []
        self._explaining: list[Statement] = []
        self._logged_pod: ObjectId | None = None
        self._final_errors: dict[str, str] = {}  # by the name after ``kubectl logs``; "" without that command
        self._has_errors = False
        self._has_repeated_discovery = False
        self._longest_wait_seconds = 0.0  # in the client's limiter

    def read(self, path: Path) -> LogExcerpt:
        """Read a file, and return the figures of its log.

        Raises:
            InputError: the file cannot be read, or no part of it is known.
        """
        output, reader = self._output, LineReader(path, limit=LOG_LIMIT)
        head = list(islice(LineReader(path, limit=LOG_LIMIT), _MAX_KEPT_LINES + 1))
        self._saved_at = max(self._saved_at, path.stat().st_mtime)
        parts, other_lines = output.count_parts(), len(output.other_lines)
        splitter, last_lines = Splitter(output), deque[bytes](maxlen=_MAX_SIGN_LINES)
        if len(head) > _MAX_KEPT_LINES:
            entries: Iterable[bytes] = splitter.split(_keep(reader.with_rest(oldest_first(reader)), last_lines))
        else:
            kept = list(splitter.split(_keep(reader, last_lines)))
            entries = reversed(kept) if is_newest_first(kept) else kept
        tracker = Judge()
        cleaned = (clean_line(line).encode() for line in head)  # the log's own times count more than a prefix
        reference = _find_first_time(cleaned) or _find_first_time(head) or self._saved_at
        errors = LogErrors(tracker, reference)
        streaks = Streaks()
        excerpt = _summarise(errors.scan(EnvelopeRemover().remove(entries)), errors, streaks, reference)
        others = output.other_lines[other_lines:]
        ray_texts = list(list_ray_texts(others, output.containers))
        self._ray_texts += ray_texts
        has_objects = output.count_parts() > parts or bool(ray_texts)
        self._last_lines.append("\n".join(clean_line(line[:_MAX_SIGN_BYTES]) for line in last_lines))
        is_known = (
            errors.entries or has_objects or excerpt.facts != Facts() or find_known_bugs({"": self._last_lines[-1]})
        )
        cuts = list(_describe_cuts(splitter.lines_left_out, count_unsearched_lines(others, output.containers)))
        if not (is_known or states_program_exit(others) or any(list_loose_messages(others, 0.0))):
            if cuts or not (quoted := explain_harmless_paste(others)):
                raise _make_refusal(path, others, cuts, has_text=any(map(bytes.strip, head)))
            self._harmless += [_Harmless(path.name, *message, 1, may_explain=True) for message in quoted.items()]
            del output.other_lines[other_lines:]
            return excerpt
        is_excerpt = errors.entries <= _MAX_EXCERPT_ENTRIES
        reasons = pasted.judge_log(tracker, errors.end, is_excerpt=is_excerpt, first_failures=errors.first_failures)
        of_states = pasted.judge_log(errors.judge_states(), errors.end, is_excerpt=is_excerpt)
        self._state_reasons += add_logged_times(of_states, is_dated=errors.has_dates)
        messages = [reader.problem, *_describe_other_errors(errors, reasons), *cuts]
        loop_hint = None if any(reason.loops for reason in reasons) else streaks.find_hint(path.name, errors.end)
        self._hints += filter(None, (loop_hint, errors.cancellations.find_hint(path.name)))
        if is_other_program(self._last_lines[-1]):
            messages += [f"{_OTHER_PROGRAM}: {_quote(reason.message)}" for reason in reasons if reason.is_operator]
            reasons = tuple(reason for reason in reasons if not reason.is_operator)
        self._reasons += add_logged_times(reasons, is_dated=errors.has_dates)
        if ROUTINE in errors.harmless:
            routine_errors = pasted.list_routine_errors(tracker, errors.end)
            self._routine_errors += add_logged_times(routine_errors, is_dated=errors.has_dates)
        self._has_repeated_discovery |= DISCOVERY in errors.lasting
        self._log_lines += errors.entries
        self._harmless += _list_harmless(path.name, errors, reasons)
        self._explaining += errors.explaining.values()
        self._logged_pod = splitter.logged_pod or self._logged_pod
        if errors.final_error and not is_other_program(self._last_lines[-1]):
            self._final_errors[splitter.logged_pod.name if splitter.logged_pod else ""] = errors.final_error
        self._has_errors |= bool(errors.last_error or errors.last_unknown or errors.lasting or errors.given_up)
        self._names += [path.name] if has_objects else []
        self._unread_names += [path.name] if describe_unread(others)[0] else []
        self._notes += [ReadNote(where=path.name, message=message) for message in messages if message]
        self._longest_wait_seconds = max(self._longest_wait_seconds, excerpt.facts.client.limiter_wait_seconds_max or 0)
        # A ticket about Ray may also have the log of Kueue or another controller.
        if _ABOUT_RAY.search(self._last_lines[-1]):
            return excerpt._replace(other_controllers=frozenset())
        return excerpt._replace(groups=excerpt.groups | errors.groups)

    def finish(self) -> Pasted:
        """Return what the files state."""
        is_about_ray = any(map(_ABOUT_RAY.search, self._last_lines))
        other = None if is_about_ray else self._logged_pod
        snapshot = make_snapshot(self._output.objects, self._output.events, self._saved_at, other and other.name)
        add_loose_messages(snapshot.changes, self._output.other_lines)
        add_ray_texts(snapshot, self._ray_texts)
        add_job_results(snapshot, self._output.other_lines)
        add_head_services(snapshot, self._output.services, self._output.objects)
        reasons = [*self._reasons, *_judge(snapshot)]
        reasons += pasted.select_lasting_errors(self._routine_errors, reasons)
        if pasted.lacks_cause([reason for reason in reasons if reason.kind is not ReasonKind.RAY_ERROR]):
            pods = {view.subject.name for view in self._output.objects if view.subject.kind == "Pod"}
            loose = list(list_loose_messages(self._output.other_lines, snapshot.now, pods))
            if len(self._output.objects) == len(snapshot.changes) == len(pods) == 1:
                loose = [give_to_pod(change, snapshot.changes[0]) for change in loose]
            reasons += _judge(PastedState(snapshot.now, changes=loose))
        if pasted.lacks_cause(reason for reason in reasons if reason.is_ongoing or reason.has_failed):
            reasons += self._state_reasons  # they only copy a part of what the objects and their logs state
        joined = tuple(pasted.add_logged_cause(reason, self._explaining) for reason in pasted.join_reasons(reasons))
        for name, error in self._final_errors.items():
            if not name or is_operator(name) or (other is not None and other.name == name):
                joined = tuple(pasted.add_final_error(reason, error) for reason in joined)
        if not is_about_ray:
            joined = tuple(
                reword_for_other_operator(reason, other) if self._log_lines or reason.is_operator else reason
                for reason in joined
            )
        where = format_names(self._names, _MAX_NAMED) if self._names else ""
        notes = [ReadNote(where=where, message=message) for message in _describe_objects(snapshot, joined)]
        is_killed = any(reason.kind is ReasonKind.OPERATOR_OOM_KILLED for reason in joined)
        facts = Facts(
            process=ProcessFacts(memory_limit_bytes=snapshot.operator_memory_limit_bytes if is_killed else None)
        )
        unread, alarming = describe_unread(self._output.other_lines)
        signs = list_object_signs(snapshot.changes, snapshot.now, is_timed=False)
        signs[""] = "\n".join((*self._last_lines, signs.get("", "")))  # an object without a name is there, too
        is_understood = any(not reason.is_vague or _is_standard_error(reason) for reason in joined)
        if unread and self._unread_names and not is_understood and not find_known_bugs(signs):
            counted = "1 line was" if unread == 1 else f"{unread:,} lines were"
            example = alarming and f"{':' if unread == 1 else ', such as'} {_quote(alarming)}"
            notes.insert(
                0,
                ReadNote(
                    where=format_names(self._unread_names, _MAX_NAMED), message=f"{counted} not understood{example}"
                ),
            )
        outcome = find_job_outcome(snapshot.changes, self._output.other_lines)
        all_clear = outcome.verdict or self._describe_all_clear(has_unread_error=bool(alarming))
        remedy = outcome.remedy or self._choose_remedy()
        views = self._output.objects
        if views and not joined and all(view.subject.kind in RAY_KINDS and not view.has_status for view in views):
            all_clear = "The manifest has no status, and apart from a few contradictions its spec is not checked"
            notes.insert(0, ReadNote(where=where, message=_CHECK_MANIFEST))
        notes = [*_describe_harmless(self._harmless, joined), *self._notes, *notes]
        event_hint = find_event_hint(where, (stated for change in snapshot.changes for stated in change.statements))
        hints = tuple(filter(None, (*self._hints, event_hint)))
        if hints and find_known_bugs(signs):
            hints = ()  # the bug is the better explanation, and leads only a report without candidates
        return Pasted(
            joined, tuple(notes), facts, self._log_lines, all_clear, signs, other, remedy, is_about_ray, hints
        )

    def _choose_remedy(self) -> str:
        """Return what to do if no cause is found; "" if the usual request for descriptions of the objects fits."""
        if self._longest_wait_seconds:
            return _MEASURE_LIMITER
        if self._has_repeated_discovery:
            return _REUSE_CLIENT
        if remedy := find_remedy({lines.meaning for lines in self._harmless}):
            return remedy
        described = {view.subject.kind for view in self._output.objects if view.has_status and not view.has_ages}
        return _ASK_CLUSTER if "Pod" in described and described & RAY_KINDS else ""

    def _describe_all_clear(self, *, has_unread_error: bool) -> str:
        """Return what to say if neither a reason nor a figure shows a cause."""
        if self._longest_wait_seconds:
            wait = format_value(self._longest_wait_seconds, Unit.SECONDS)
            return f"Requests waited up to {wait} in the client's own limiter, which alone does not show a cause"
        if self._has_repeated_discovery:
            return "The operator discovers the cluster's APIs again and again, and waits in its limiter each time"
        if not self._harmless or self._has_errors or has_unread_error:
            return "No cause was recognised in the input"
        if any(lines.meaning == ROUTINE for lines in self._harmless):
            return "The errors in the input are usual for a moment, and a fault if they repeat for minutes"
        may_explain = any(lines.may_explain for lines in self._harmless)
        return f"The errors in the input are {'usually harmless' if may_explain else 'harmless'}"


def _summarise(lines: Iterable[bytes], errors: LogErrors, streaks: Streaks, reference: float) -> LogExcerpt:
    """Return the figures of a log: with the load of KubeRay's controllers, or else with that of others."""

    def add_record(record: LogRecord) -> None:
        errors.add_record(record)
        streaks.add_record(record)

    others = OtherReconciles(reference, streaks)
    excerpt = summarise_log(others.scan(lines), add_record)
    if excerpt.facts.controllers or not others.controllers:
        return excerpt
    return excerpt.with_load(others.measure_load())._replace(other_controllers=frozenset(others.controllers))


def _make_refusal(
    path: Path, lines: Sequence[tuple[str, ObjectId]], cuts: Sequence[str], *, has_text: bool
) -> InputFormatError:
    """Return the error for a file of which nothing is known; it quotes what may be an error, and says what was cut."""
    if any(line.startswith("No resources found") for line, _ in lines):
        hint = "if Pods are missing, give `kubectl describe rayjobs,rayservices,rayclusters`"
        return InputFormatError("only says that kubectl found nothing", where=str(path), hint=hint)
    count, error = describe_unread(lines)
    hint = "`kuberay-advisor docs analyze` lists the inputs"
    if any(_FIGURE.search(line) for line, _ in lines):
        hint = f"figures are read from a facts file, which `kuberay-advisor docs formats` describes; {hint}"
    message = "is in no form that can be analysed" if has_text else "has no text"
    if count:
        message += f": its {'line was' if count == 1 else f'{count:,} lines were'} not understood"
    if error:
        message += f"{':' if count == 1 else ', such as'} {_quote(error)}"
        hint = f"if that is the error, {_ASK_FOR_MORE}; {hint}"
    return InputFormatError("; ".join((message, *cuts)), where=str(path), hint=hint)


def _keep(lines: Iterable[bytes], kept: deque[bytes]) -> Iterator[bytes]:
    for line in lines:
        kept.append(line)
        yield line


def _judge(snapshot: PastedState) -> Iterator[Reason]:
    return add_stated_times(pasted.judge_objects(snapshot.changes, snapshot.now, snapshot.dates), snapshot)


def _find_first_time(lines: Iterable[bytes]) -> float | None:
    """Return the first time with a year, which klog's lines lack."""
    for line in lines:
        if stamp := _DATED.search(line):
            with suppress(ValueError, OverflowError):
                time = LogClock().seconds(stamp[1].decode() if stamp[1] else float(stamp[2]))
                if 0.0 < time < _MAX_TIME:
                    return time
    return None


def _is_standard_error(reason: Reason) -> bool:
    match = find_quoted_message(reason.message)
    return match is not None and match.pattern.is_generic


def _quote(text: str) -> str:
    return f'"{quote_line(text, _MAX_QUOTED_CHARACTERS)}"'


def _list_harmless(where: str, errors: LogErrors, reasons: Sequence[Reason]) -> Iterator[_Harmless]:
    """Yield the lines that are harmless by themselves, unless the rest of their log shows otherwise."""
    is_held = any(reason.is_ongoing for reason in reasons)  # then a routine line may be the reason by now
    has_loop = any(reason.loops for reason in reasons)
    explaining = {statement.text for statement in errors.explaining.values()}
    for meaning, (text, count) in errors.harmless.items():
        if meaning in errors.lasting or (has_loop and is_control_flow_error(text)):
            continue
        if (meaning == ROUTINE and is_held) or (meaning == CANCELED and errors.given_up):
            continue
        is_stop_unseen = meaning == CANCELED and not errors.cancellations.has_stop
        yield _Harmless(where, meaning, text, count, may_explain=text in explaining or is_stop_unseen)


def _describe_harmless(harmless: Sequence[_Harmless], reasons: Sequence[Reason]) -> Iterator[ReadNote]:
    """Yield a note for the lines that no reason quotes; beside a fault of unknown cause, none is surely harmless."""
    ongoing = [reason for reason in reasons if reason.is_ongoing]
    is_open = any(reason.is_operator for reason in ongoing) or (bool(ongoing) and pasted.lacks_cause(ongoing))
    for where, meaning, text, count, may_explain in harmless:
        if not any(text in reason.message for reason in reasons):
            verdict = "usually harmless" if is_open or may_explain else "harmless"
            if meaning == ROUTINE:
                verdict = "a possible cause if it repeats" if is_open else "harmless unless it repeats"
            more = f" and {count - 1:,} more" if count > 1 else ""
            yield ReadNote(where=where, message=f"{verdict}, {meaning}: {_quote(text)}{more}")


def _describe_other_errors(errors: LogErrors, reasons: Sequence[Reason]) -> Iterator[str]:
    for meaning, run in errors.lasting.items():
        often = f"{run.line_count:,} times in {format_age(run.last - run.first)}"
        if meaning == DISCOVERY:
            yield f"the discovery of APIs waited {often}, with no line about a new start: {_quote(run.text)}"
        elif not any(reason.loops for reason in reasons):
            yield f"usual only for a moment ({meaning}), but logged {often} for {run.name}: {_quote(run.text)}"
    if (given_up := errors.given_up) and CANCELED not in errors.lasting:
        later = f"the log goes on for {format_age(given_up.later_seconds)} without a line about a stop"
        quote = _quote(given_up.text) + (f" and {given_up.line_count - 1:,} more" if given_up.line_count > 1 else "")
        yield f"API requests were canceled, and {later}, so their callers may have given up: {quote}"
    if errors.last_error and not reasons:
        yield f"an error that did not last longer than in a healthy start: {_quote(errors.last_error)}"
    if errors.last_unknown and all(reason.is_vague and reason.message != errors.last_unknown for reason in reasons):
        yield f"not understood, and not logged as an error: {_quote(errors.last_unknown)}"


def _describe_cuts(lines_left_out: int, unsearched_lines: int) -> Iterator[str]:
    if lines_left_out:
        sizes = f"the first {FIRST_BYTES / 1e6:g} MB and the last {LAST_BYTES / 1e6:g} MB"
        yield f"{lines_left_out:,} lines were not read, only {sizes}; give fewer objects, or the end of a log"
    if unsearched_lines:
        yield f"Ray's errors were searched in only the last {MAX_LINES:,} lines, not in {unsearched_lines:,} before"


def _describe_unquoted(snapshot: PastedState, reasons: Sequence[Reason]) -> Iterator[str]:
    """Yield what stands beside a symptom: the end of a log without an error, and Warning Events of no known kind."""
    statements = [statement for change in snapshot.changes for statement in change.statements]
    for statement in statements:
        if statement.source is StatementSource.RAY and statement.reason == RayReason.STATUS:
            yield f"also seen, at the end of Ray's lines: {_quote(statement.text)}"
    for event in list_other_warnings(list(filter(is_unjudged_event, statements)), None):
        if not any(event.message in reason.message for reason in reasons):
            yield f"also seen, a Warning Event: {_quote(event.text)}"


def _describe_objects(snapshot: PastedState, reasons: Sequence[Reason]) -> Iterator[str]:
    unexplained = list_unexplained_failures(snapshot.changes)
    if not reasons:
        unexplained_ids = {job.id for job in unexplained}
        others = (change for change in snapshot.changes if change.id not in unexplained_ids)
        harmless = {explain_harmless(stated): stated for change in others for stated in change.statements}
        yield from (f"no reason, {meaning}: {_quote(stated.text)}" for meaning, stated in harmless.items() if meaning)
        unready = (change for change in snapshot.changes if change.name and not change.ready)
        if young := [
            change.name
            for change in unready
            if any(map(match_statement, change.statements)) or change.state == "Initializing"
        ]:
            yield f"not ready, but for no longer than in a healthy start: {format_names(young, _MAX_NAMED)}"
        if pending := [
            stated for change in snapshot.changes for stated in change.statements if stated.reason == "PENDING"
        ]:
            yield f"{_YOUNG_JOB}: {_quote(pending[0].text)}"
    elif pasted.lacks_cause(reasons):
        yield from islice(_describe_unquoted(snapshot, reasons), _MAX_NAMED)
    if reasons and (failed := [job.name for job in unexplained]):
        yield f"failed RayJobs of which the input does not say why: {format_names(failed, _MAX_NAMED)}"
    if snapshot.unknown and all(reason.is_vague for reason in reasons):
        yield f"not understood: {format_names(snapshot.unknown, _MAX_NAMED)}"
    troubled = [change.name for change in snapshot.unrelated if change.kind == "Pod" and change.statements]
    if troubled:
        named = format_names(troubled, _MAX_NAMED)
        yield f"Pods that are not judged, since their names are not Ray's: {named}; describe one to have it judged"
