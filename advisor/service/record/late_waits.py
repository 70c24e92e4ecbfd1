"""Keeps the list of an incident's late waits small, and free of requests that are counted twice.

A late wait is the wait of a request that took longer than the objective allows. The follower keeps all late waits of an
ongoing incident, and stores them with each reading. An incident of days would make that list huge. So only the 500
longest waits are kept singly, and similar waits among the rest are joined into one wait with a weight.

Suppose that two RayJobs of one namespace waited 32 s and 32.5 s, and that 500 other requests waited longer. The two
become one wait of 32.25 s with the weight 2. The number of late requests and the sum of their delays stay the same. A
third RayJob that waited 40 s stays apart.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import Final

from advisor.delay.measure import LateWait
from advisor.model.incident import Request
from advisor.model.reason import ObjectId

_GROUPS_PER_DOUBLING: Final = 8
"""Waits are joined only if their lengths are in the same group of a logarithmic scale. With eight groups for each
doubling of the length, the waits in one group differ by at most 9%."""


def condense_waits(waits: Iterable[LateWait], single_count: int) -> list[LateWait]:
    """Return the ``single_count`` longest waits as they are, followed by the other waits with similar ones joined.

    Waits are similar if they have about the same length, and their requests have the same kind, category and namespace.
    The joined wait has the sum of their weights, so the counts of an incident by kind and by team stay right.
    Requests that were given up are joined only with each other, and so are the ends of jobs.

    Two lengths are about the same if 8 * log2(seconds) rounds to the same number. Waits from metrics have no request,
    and are joined only with each other.
    """
    longest_first = sorted(waits, key=attrgetter("seconds"), reverse=True)
    similar_waits: dict[object, list[LateWait]] = {}
    for wait in longest_first[single_count:]:
        request = wait.request
        request_group = None if request is None else (request.kind, request.category, _get_namespace(request))
        length_group = round(_GROUPS_PER_DOUBLING * math.log2(wait.seconds))
        similar_waits.setdefault((request_group, length_group, wait.is_cancelled, wait.has_deadline), []).append(wait)
    return [*longest_first[:single_count], *map(_join_waits, similar_waits.values())]


def _join_waits(waits: Sequence[LateWait]) -> LateWait:
    """Return one wait that stands for several: it spans all their times, and has their mean delay and total weight.

    In the mean, each wait counts by its weight. All other fields, such as the request, are those of the first wait.
    """
    weight = sum(wait.weight for wait in waits)
    return waits[0]._replace(
        since=min(wait.since for wait in waits),
        until=max(wait.until for wait in waits),
        seconds=sum(wait.weight * wait.seconds for wait in waits) / weight,
        weight=weight,
    )


def drop_repeated_waits(old_waits: Iterable[LateWait], new_waits: Iterable[LateWait]) -> list[LateWait]:
    """Return the old late waits without those whose request also has one of the new waits.

    A request can wait for the operator several times, and is represented by its longest wait. Suppose that its first
    wait of 50 s is among the old waits, and its second wait has now reached 90 s. The request must still count only
    once, so the first wait is dropped. An old wait that stands for several requests is always kept.
    """
    new_requests = {_identify(wait.request) for wait in new_waits if wait.request is not None}

    def is_repeated(wait: LateWait) -> bool:
        return wait.request is not None and wait.weight <= 1 and _identify(wait.request) in new_requests

    return [wait for wait in old_waits if not is_repeated(wait)]


def _identify(request: Request) -> tuple[str, float]:
    """Return a request's identity and the begin of its first wait. A later request may have the same identity."""
    first_wait_since, _ = request.list_turns(0.0)[0]
    return request.identity, first_wait_since


def lasts_beyond(wait: LateWait, time: float) -> bool:
    """Whether a late wait ends after a Unix time, or its request is still in that wait now.

    The second case matters for a request that stays stuck while others are served. Such a wait is given an end, so that
    it does not keep an incident open, although the request still waits.
    """
    is_still_waiting = wait.request is not None and wait.request.waiting_since == wait.since
    return wait.until > time or is_still_waiting


def count_by_namespace(waits: Iterable[LateWait]) -> dict[str, int]:
    """Return the number of late requests in each namespace, the largest number first.

    A wait that stands for several requests counts with its weight. Waits from metrics have no namespace, and are
    skipped.
    """
    counts = Counter[str]()
    for wait in waits:
        if wait.request is not None:
            counts[_get_namespace(wait.request)] += round(wait.weight)
    return dict(counts.most_common())


def _get_namespace(request: Request) -> str:
    return ObjectId.parse(request.subject).namespace
