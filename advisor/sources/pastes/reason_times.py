"""Says when a pasted reason applied, as far as the paste shows that."""

from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Final

import msgspec

from advisor.model.formatting import format_age, format_instant
from advisor.model.reason import Reason
from advisor.sources.pastes.objects import PastedState

_NO_TIME: Final = "no time is stated"


def add_logged_times(reasons: Iterable[Reason], *, is_dated: bool) -> Iterator[Reason]:
    """Yield the reasons of a log, each with how often and when it was logged."""
    return (msgspec.structs.replace(reason, when=_describe_logged(reason, is_dated=is_dated)) for reason in reasons)


def add_stated_times(reasons: Iterable[Reason], snapshot: PastedState) -> Iterator[Reason]:
    """Yield the reasons of objects, each with its age or date."""
    return (msgspec.structs.replace(reason, when=_describe_stated(reason, snapshot)) for reason in reasons)


def _to_seconds(instant: str) -> float:
    return datetime.fromisoformat(instant).timestamp()


def _format_date(instant: str) -> str:
    return instant.replace("T", " ").replace("Z", " UTC")


def _describe_logged(reason: Reason, *, is_dated: bool) -> str:
    if reason.loops and is_dated:  # its summary has the count
        return f"{'' if reason.is_ongoing else 'over; '}last at {_format_date(reason.last_seen)}"
    seconds = _to_seconds(reason.last_seen) - _to_seconds(reason.first_seen)
    often = (
        "once" if reason.count == 1 else f"{reason.count:,} times" + (f" in {format_age(seconds)}" if seconds else "")
    )
    last = f", {'at' if reason.count == 1 else 'last at'} {_format_date(reason.last_seen)}" if is_dated else ""
    return f"{'' if reason.is_ongoing or reason.has_failed else 'over; '}logged {often}{last}"


def _describe_stated(reason: Reason, snapshot: PastedState) -> str:
    """Describe when a reason applied: as a date if the paste has only dates, else as an age."""
    instant = reason.first_seen if reason.is_ongoing else reason.last_seen
    if instant in map(format_instant, snapshot.dates):
        return f"{'stated at' if reason.is_ongoing or reason.has_failed else 'over,'} {_format_date(instant)}"
    seconds = snapshot.now - _to_seconds(instant)
    if seconds < 1.0:
        return _NO_TIME if reason.is_ongoing or reason.has_failed else "over"
    if reason.has_failed:
        return f"about {format_age(seconds)} ago"
    return f"for about {format_age(seconds)}" if reason.is_ongoing else f"over, about {format_age(seconds)} ago"
