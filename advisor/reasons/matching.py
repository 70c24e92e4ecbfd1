"""Finds the pattern of a statement.

An Event's reporter selects the components. Then the first of these levels that has a match decides:

1. patterns with the statement's source and reason, and its text;
2. patterns with its source and reason alone;
3. patterns with its text alone, as for every line of a log;
4. fallbacks.

Within a component the first pattern wins. Between components a harmless one wins, and then the one that matches
furthest left: errors are wrapped from the inside out, so the outermost names who has failed.

A harmless match covers only its own line, since KubeRay joins the errors of a reconcile with line ends.
"""

import re
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Final, NamedTuple

from advisor.delay.blame import Attribution
from advisor.knowledge.logs import is_server_error
from advisor.model.incident import Blame
from advisor.model.reason import ReasonKind, Statement, StatementSource
from advisor.reasons.component import Component, Pattern, Stage
from advisor.reasons.components import COMPONENTS
from advisor.reasons.kinds import PAGES
from advisor.reasons.policy_names import name_policies

_MAX_SEARCHED_CHARACTERS: Final = 5000
"""More than the readers keep of a message. Of a longer text, the beginning and the end are searched."""
_MAX_KEY_CHARACTERS: Final = 128
_MAX_JOINED_ERRORS: Final = 20
_LOG_KEY: Final = f"{StatementSource.LOG} "
_USERS_KEYS: Final = tuple(
    f"{source} " for source in (StatementSource.CONTAINER_LOG, StatementSource.RAY, StatementSource.SPEC)
)
"""Sources of text that users control, and that could therefore match any pattern."""
_STOP_WRITES: Final = (ReasonKind.WEBHOOK_UNREACHABLE, ReasonKind.CLIENT_LIMITED)
_UNKNOWN: Final = Pattern(ReasonKind.OTHER, detail=0, usual_seconds=30.0, is_symptom=True)


class Match(NamedTuple):
    """The pattern of a statement, with the values of its groups."""

    kind: ReasonKind
    pattern: Pattern
    component: str = ""
    values: tuple[tuple[str, str], ...] = ()

    @property
    def stage(self) -> Stage:
        """Where the fault is."""
        return self.pattern.stage or PAGES[self.kind].stage

    @property
    def rank(self) -> tuple[Stage, int]:
        """Lower is closer to the cause."""
        return self.stage, -self.pattern.detail

    @property
    def usual_seconds(self) -> float:
        """For how long healthy starts show it."""
        return self.pattern.usual_seconds

    @property
    def has_failed(self) -> bool:
        """Whether its object has ended with a failure."""
        return self.stage is Stage.FAILURE or self.pattern.link is not None

    @property
    def is_symptom(self) -> bool:
        """Whether it is left out where its object has another reason."""
        return self.pattern.is_symptom

    @property
    def is_routine(self) -> bool:
        """Whether it means nothing before it has lasted longer than usual."""
        return self.pattern.is_routine

    @property
    def is_known(self) -> bool:
        """Whether a component has a pattern for it."""
        return self.pattern is not _UNKNOWN

    @property
    def is_vague(self) -> bool:
        """Whether it says only that something is wrong."""
        return self.kind.is_vague and (self.pattern.is_generic or not self.pattern.meaning)

    @property
    def stops_operator(self) -> bool:
        """Whether it is a failure of the operator as a whole."""
        own = self.pattern.stops_operator
        return PAGES[self.kind].stops_operator if own is None else own

    @property
    def is_logged_as_info(self) -> bool:
        """Whether a line below error level can state it without a field ``error``."""
        return PAGES[self.kind].is_logged_as_info and not self.is_routine

    @property
    def ended_by(self) -> frozenset[str]:
        """Reasons of the Normal Events that supersede it."""
        own = self.pattern.ended_by
        return PAGES[self.kind].ended_by if own is None else own


class _Hit(NamedTuple):
    pattern: Pattern
    component: str = ""
    start: int = 0
    words: str = ""
    values: tuple[tuple[str, str], ...] = ()


def list_patterns() -> Iterator[Pattern]:
    """Yield the patterns of all components."""
    for component in COMPONENTS:
        yield from _list_own(component)


def _shorten(text: str) -> str:
    half = _MAX_SEARCHED_CHARACTERS // 2
    return text if len(text) <= _MAX_SEARCHED_CHARACTERS else f"{text[:half]} {text[-half:]}"


def match_statement(statement: Statement) -> Match | None:
    """Return the pattern of a statement; None if it is harmless, or a Normal Event that no component knows."""
    match = _match(_get_key(statement), statement.reporter, _shorten(statement.text))
    return None if match is not None and statement.is_normal and not match.is_known else match


def find_fault(statement: Statement) -> Attribution | None:
    """Return whose fault the failure of a reconcile is; None if the statement does not say."""
    match = match_statement(statement)
    if match is None or match.is_routine:
        return None
    attribution = Attribution(Blame.TEAM, statement.text, first_at=statement.since, last_at=statement.at)
    if match.kind is ReasonKind.CRD_MISSING and match.values:
        return attribution  # of another component, which only this object asks for
    is_failing_server = match.is_vague and is_server_error(statement.text)
    if match.stops_operator or match.kind in _STOP_WRITES or is_failing_server:
        return attribution._replace(blame=Blame.OPERATOR)
    if match.kind is ReasonKind.ADMISSION_DENIED:
        return attribution._replace(policies=name_policies(_shorten(statement.text), dict(match.values)))
    return None if match.is_vague else attribution


def explain_harmless(statement: Statement) -> str | None:
    """Return why a statement is harmless; None if it is not."""
    pattern = _search(_get_key(statement), statement.reporter, _shorten(statement.text)).pattern
    return pattern.meaning if pattern.kind is None else None


def find_remedy(meanings: Container[str]) -> str:
    """Return the first fix of the harmless statements that have these meanings; "" if none has one."""
    harmless = (pattern for pattern in list_patterns() if pattern.kind is None and pattern.meaning in meanings)
    return next((pattern.fix for pattern in harmless if pattern.fix), "")


def list_explained_kinds(statement: Statement) -> Mapping[ReasonKind, str]:
    """Return the kinds of reason of which a statement is the likely cause, each with its fix."""
    return _list_explained_kinds(_get_key(statement), statement.reporter, _shorten(statement.text))


def find_explanation(kind: ReasonKind, statements: Iterable[Statement]) -> tuple[Statement, str] | None:
    """Return the statement that is the likely cause of a reason beside it, and the fix; None without one."""
    fixes = ((statement, list_explained_kinds(statement).get(kind)) for statement in statements)
    return next(((statement, fix) for statement, fix in fixes if fix), None)


@lru_cache(maxsize=1024)
def find_quoted_message(text: str) -> Match | None:
    """Return the pattern of a message quoted in free text; a single word such as OOMKilled is not enough."""
    hit = _search(_LOG_KEY, "", _shorten(text))
    match, words = _make_match(hit), hit.words
    has_context = " " in words or (bool(words) and f"is waiting to start: {words}" in text)
    is_message = has_context and (words != "is invalid" or re.search(r"is invalid(?: \S+)?:", text) is not None)
    return match if match is not None and is_message and not match.is_routine else None


def explain_quoted_harmless(text: str) -> str | None:
    """Return why a message quoted in free text is harmless; None if it has no such message."""
    hit = _search(_LOG_KEY, "", _shorten(text))
    return hit.pattern.meaning if hit.pattern.kind is None and not hit.pattern.on and " " in hit.words else None


def is_notable(event: Statement) -> bool:
    """Whether an Event is worth keeping: a Warning, or a Normal one that states a cause or ends one."""
    return not event.is_normal or event.reason in _list_successes() or match_statement(event) is not None


def is_understood(statement: Statement) -> bool:
    """Whether a statement has a pattern, or is a Normal Event that ends one."""
    hit = _search(_get_key(statement), statement.reporter, _shorten(statement.text))
    return hit.pattern is not _UNKNOWN or statement.reason in _list_successes()


def name_reporter(reporter: str) -> str:
    """Return the part of a reporter's name that selects its components; the rest may be a user's word."""
    hits = (re.search(component.reporters, reporter) for component in COMPONENTS if component.reporters)
    return next((hit[0] for hit in hits if hit), reporter and "other")


@lru_cache(maxsize=1)
def _list_successes() -> frozenset[str]:
    ends = (*(page.ended_by for page in PAGES.values()), *(pattern.ended_by or () for pattern in list_patterns()))
    return frozenset(reason for reasons in ends for reason in reasons)


def _list_own(component: Component) -> Iterator[Pattern]:
    for patterns in component.patterns.values():
        yield from patterns


def _get_key(statement: Statement) -> str:
    source = statement.about if statement.source is StatementSource.CONDITION else statement.source
    return f"{source} {statement.reason}"[:_MAX_KEY_CHARACTERS]


@lru_cache(maxsize=1024)
def _compile(expression: str) -> re.Pattern[str]:
    return re.compile(expression, re.DOTALL)


def _get_level(pattern: Pattern, key: str) -> int | None:
    """Return the level at which a pattern applies to a source and reason; None if it does not."""
    is_named = bool(pattern.on) and _compile(pattern.on).fullmatch(key) is not None
    if key == _LOG_KEY:
        applies = is_named or (pattern.text and pattern.is_quotable)
    else:
        applies = is_named or not (pattern.on or key.startswith(_USERS_KEYS))
    if not applies:
        return None
    if pattern.is_fallback:
        return 3
    return 2 if key == _LOG_KEY or not is_named else 0 if pattern.text else 1


@lru_cache(maxsize=256)
def _list_levels(key: str, reporter: str) -> list[dict[str, list[Pattern]]]:
    """Return the patterns that may apply, by level and component."""
    levels: list[dict[str, list[Pattern]]] = [{}, {}, {}, {}]
    for component in COMPONENTS:
        if not reporter or re.search(component.reporters, reporter):
            for pattern in _list_own(component):
                if (level := _get_level(pattern, key)) is not None:
                    levels[level].setdefault(component.name, []).append(pattern)
    return levels


def _list_hits(patterns: dict[str, list[Pattern]], text: str) -> Iterator[_Hit]:
    """Yield the first match of each component."""
    for component, own in patterns.items():
        for pattern in own:
            if found := _compile(pattern.text).search(text):
                values = tuple((name, value) for name, value in found.groupdict().items() if value is not None)
                yield _Hit(pattern, component, found.start(), found[0], values)
                break


def _search(key: str, reporter: str, text: str) -> _Hit:
    hit = _search_levels(key, reporter, text)
    if hit.pattern.kind is None and hit.words and "\n" in text:
        line_hits = (_search_levels(key, reporter, line) for line in text.splitlines()[:_MAX_JOINED_ERRORS])
        return next(filter(_states_cause, line_hits), hit)
    return hit


def _states_cause(hit: _Hit) -> bool:
    return hit.pattern.kind is not None and not hit.pattern.is_symptom and not hit.pattern.is_routine


def _search_levels(key: str, reporter: str, text: str) -> _Hit:
    for patterns in _list_levels(key, reporter):
        if hits := list(_list_hits(patterns, text)):
            return min(hits, key=lambda hit: (hit.pattern.kind is not None, hit.start))
    return _Hit(_UNKNOWN)


@lru_cache(maxsize=1024)
def _match(key: str, reporter: str, text: str) -> Match | None:
    return _make_match(_search(key, reporter, text))


@lru_cache(maxsize=1024)
def _list_explained_kinds(key: str, reporter: str, text: str) -> Mapping[ReasonKind, str]:
    return _search(key, reporter, text).pattern.explains


def _make_match(hit: _Hit) -> Match | None:
    kind = hit.pattern.kind
    return None if kind is None else _share(Match(kind, hit.pattern, hit.component, hit.values))


@lru_cache(maxsize=1024)
def _share(match: Match) -> Match:
    """Return one object for equal matches: the messages of thousands of Pods differ only in their names."""
    return match
