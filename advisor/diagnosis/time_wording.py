"""Puts into words where the workers of a controller spent their time.

>>> places = (TimeShare("api_server", low=0.8, high=0.9),)
>>> describe_time(WorkerTime(controller="raycluster", workers=4.0, busy_workers=4.0, places=places))
"The RayCluster controller's 4 reconcile workers spent at least 80% of their busy time in API requests."

An incident stores such a sentence, so that reports, pages and notices all show the same words.

A poll is a reconcile in which the operator only asks a running RayJob or RayService for its state. A resync is the
periodic reconcile of an object that has not changed.
"""

import math
from collections.abc import Iterable
from typing import Final

from advisor.model.formatting import format_kind, format_value
from advisor.model.signal import Unit
from advisor.model.worker_time import PollLoad, TimeShare, WorkerTime

PART_NAMES: Final = {
    # What the reconciles were for:
    "changes": "starts, repairs and clean-ups",
    "polls": "polls",
    "resyncs": "resyncs",
    "hot-key": "a hot key",
    "retries": "retries",
    # Where the reconciles spent their time:
    "api_server": "API requests",
    "client_limiter": "the client limiter",
    "cpu": "CPU work",
    "external": "external calls",
}
_MIN_NAMED_SHARE: Final = 0.5
"""A sentence names a part of the workers' busy time only if that part certainly had at least this share. Unexplained
time, and the time for starts, repairs and clean-ups, are not named however large they are."""
_MIN_POLLING_SHARE: Final = 0.1
"""The room for more running objects is estimated only if their polls already need at least this share of the
controller's workers. Fewer polls say too little about the number that would fill the workers."""


def describe_time(time: WorkerTime) -> str:
    """Say in a sentence what certainly took `_MIN_NAMED_SHARE` of a controller's busy time; "" if nothing did.

    The sentence names up to two things: what the reconciles were for ("on retries"), and where they spent their time
    ("in API requests"). It never says that the time went on starts, repairs and clean-ups, because a reader expects
    that, and the report's headline names them. Nor does it name unexplained time. So the result is also "" if only
    these took that share of the time.
    """
    purpose = _find_main_share(share for share in time.purposes if share.part != "changes")
    place = _find_main_share(time.places)

    if time.workers == 1.0:
        workers = "only reconcile worker"
        busy_time = "its busy time"
    else:
        workers = f"{time.workers:g} reconcile workers"
        busy_time = "their busy time"

    if purpose is not None:
        spent = f"{_format_lower_bound(purpose)} of {busy_time} on {PART_NAMES[purpose.part]}"
        if place is not None:
            spent += f", and {_format_lower_bound(place)} in {PART_NAMES[place.part]}"
    elif place is not None:
        spent = f"{_format_lower_bound(place)} of {busy_time} in {PART_NAMES[place.part]}"
    else:
        return ""
    return f"The {format_kind(time.controller)} controller's {workers} spent {spent}."


def _find_main_share(shares: Iterable[TimeShare]) -> TimeShare | None:
    """Return the first share that is certainly at least `_MIN_NAMED_SHARE`, or None.

    Time that is unexplained is never returned.
    """
    for share in shares:
        if share.low >= _MIN_NAMED_SHARE and share.part in PART_NAMES:
            return share
    return None


def _format_lower_bound(share: TimeShare) -> str:
    """Return the lower end of a share's range in words. It is rounded down, and never claims all of the time.

    >>> _format_lower_bound(TimeShare("cpu", low=0.879, high=0.95))
    'at least 87%'
    >>> _format_lower_bound(TimeShare("cpu", low=1.0, high=1.0))
    'at least 99%'
    """
    percent = min(99, math.floor(100.0 * share.low))
    return f"at least {percent}%"


def describe_polls(polls: PollLoad) -> str:
    """Return a sentence that compares the workers which the polls of running objects needed with those there were.

    >>> polls = PollLoad(
    ...     controller="rayjob", running_count=300, poll_seconds=0.1, pause_seconds=3.0, workers=4.0, other_workers=0.0
    ... )
    >>> describe_polls(polls)
    'The polls of 300 running RayJobs needed at least 9.7 reconcile workers, at 100 ms each; there were 4.'
    """
    poll_time = format_value(polls.poll_seconds, Unit.SECONDS)
    verb = "was" if polls.workers == 1.0 else "were"
    return (
        f"The polls of {_format_running_count(polls)} needed at least {polls.needed_workers:.1f} reconcile workers, "
        f"at {poll_time} each; there {verb} {polls.workers:g}."
    )


def describe_room(loads: Iterable[PollLoad]) -> str:
    """Say for each controller how many more objects can run before the polls of their state fill its workers.

    Suppose that the polls of 100 running RayJobs need 2 of 10 workers, and other work needs 1. Then 7 workers are free,
    which is room for about 350 more RayJobs. The number is rounded to two significant digits. If not one more object
    fits, the sentence says that there is no room. A controller is left out if its polls need less than
    `_MIN_POLLING_SHARE` of its workers. If all are left out, the result is "".
    """
    sentences = []
    for polls in loads:
        if polls.needed_workers < _MIN_POLLING_SHARE * polls.workers:
            continue
        free_workers = polls.workers - polls.needed_workers - polls.other_workers
        more_objects = math.floor(free_workers * polls.running_count / polls.needed_workers)
        if more_objects > 0:
            rounded_to_two_digits = float(f"{more_objects:.2g}")
            room = f"room for at most about {rounded_to_two_digits:,.0f} more"
        else:
            room = "no room for more"
        sentences.append(
            f"The polls of {_format_running_count(polls)} need {polls.needed_workers:.1f} reconcile workers, "
            f"and other work {polls.other_workers:.1f}. With {polls.workers:g}, there is {room}."
        )
    return " ".join(sentences)


def _format_running_count(polls: PollLoad) -> str:
    """Return the number of polled objects with their kind, as in "1,200 running RayJobs" or "1 RayService"."""
    noun = "running RayJob" if polls.controller == "rayjob" else format_kind(polls.controller)
    plural_ending = "" if polls.running_count == 1 else "s"
    return f"{polls.running_count:,} {noun}{plural_ending}"
