"""A controller's worker time in words. An incident stores its sentence, so that every channel has the same."""

import math
from collections.abc import Iterable
from typing import Final

from advisor.model.formatting import format_kind, format_value
from advisor.model.signal import Unit
from advisor.model.worker_time import PollLoad, TimeShare, WorkerTime

PART_NAMES: Final = {
    "changes": "starts, repairs and clean-ups",
    "polls": "polls",
    "resyncs": "resyncs",
    "hot-key": "a hot key",
    "retries": "retries",
    "api_server": "API requests",
    "client_limiter": "the client limiter",
    "cpu": "CPU work",
    "external": "external calls",
}
_MOST: Final = 0.5
_MIN_USED_SHARE: Final = 0.1
"""Of the workers. Fewer polls say too little about the number that would fill them."""


def describe_time(time: WorkerTime) -> str:
    """Say what most of the time was certainly for and in; "" if nothing had most of it."""
    # Starts are what a reader expects, and the headline names them.
    unusual = (share for share in time.purposes if share.part != "changes")
    leaders = (("on", _find_leader(unusual)), ("in", _find_leader(time.places)))
    clauses = [(_format_least(share), f"{word} {PART_NAMES[share.part]}") for word, share in leaders if share]
    if not clauses:
        return ""
    workers, whose = (
        ("only reconcile worker", "its") if time.workers == 1.0 else (f"{time.workers:g} reconcile workers", "their")
    )
    (share, part), *others = clauses
    spent = ", and ".join((f"{share} of {whose} busy time {part}", *map(" ".join, others)))
    return f"The {format_kind(time.controller)} controller's {workers} spent {spent}."


def _find_leader(shares: Iterable[TimeShare]) -> TimeShare | None:
    return next((share for share in shares if share.low >= _MOST and share.part in PART_NAMES), None)


def _format_least(share: TimeShare) -> str:
    return f"at least {min(99, math.floor(100.0 * share.low))}%"


def describe_polls(polls: PollLoad) -> str:
    """Say how many workers the polls needed, and how many there were."""
    each = format_value(polls.poll_seconds, Unit.SECONDS)
    return (
        f"The polls of {_count_running(polls)} needed at least {polls.needed_workers:.1f} reconcile workers, at {each} "
        f"each; there {'was' if polls.workers == 1.0 else 'were'} {polls.workers:g}."
    )


def describe_room(loads: Iterable[PollLoad]) -> str:
    """Say how many more objects can run before their polls fill the workers; "" if that is far away."""
    sentences = []
    for polls in loads:
        if polls.needed_workers < _MIN_USED_SHARE * polls.workers:
            continue
        free_workers = polls.workers - polls.needed_workers - polls.other_workers
        more = math.floor(free_workers * polls.running_count / polls.needed_workers)
        room = f"room for at most about {float(f'{more:.2g}'):,.0f} more" if more > 0 else "no room for more"
        sentences.append(
            f"The polls of {_count_running(polls)} need {polls.needed_workers:.1f} reconcile workers, and other work "
            f"{polls.other_workers:.1f}. With {polls.workers:g}, there is {room}."
        )
    return " ".join(sentences)


def _count_running(polls: PollLoad) -> str:
    noun = "running RayJob" if polls.controller == "rayjob" else format_kind(polls.controller)
    return f"{polls.running_count:,} {noun}{'' if polls.running_count == 1 else 's'}"
