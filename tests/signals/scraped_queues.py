"""Builds 40 scrapes of an operator, 30 s apart: its queues, its writes, and scrapes that failed."""

from itertools import accumulate

from tests.signals.builders import controller, requests, series

TIMES = [30.0 * number for number in range(40)]


def during(first, last, value, usual=0):
    """A value for each scrape: one for those from the first to the last, and another for the rest."""
    return [value if first <= number <= last else usual for number in range(len(TIMES))]


def queue(name, *, depth=None, initial=None, adds=None, longest=None, waits=None):
    """A controller with one worker, and by default an empty queue and one quick reconcile a second."""
    totals = list(accumulate(adds or [30] * len(TIMES)))
    idle = [0] * len(TIMES)
    return controller(
        name,
        TIMES,
        workers=[1] * len(TIMES),
        active=[int(any(row)) for row in zip(depth or idle, initial or idle, longest or idle, strict=True)],
        depth=depth or idle,
        initial=initial or idle,
        longest=longest or idle,
        adds=totals,
        gets=totals,
        wait=list(accumulate(waits)) if waits else [0.001 * total for total in totals],
        work=[0.01 * total for total in totals],
    )


def writes(method, code, counts):
    """Build the counter of API requests from the number of new requests at each scrape."""
    return requests(code, method, dict(zip(TIMES, accumulate(counts), strict=True)))


def drop(found, first, last):
    """Return the series without the scrapes numbered `first` to `last`."""
    kept = [(place, time) for place, time in enumerate(TIMES) if not first <= place <= last]
    return [series(one.name, one.labels, {time: one.values[place] for place, time in kept}) for one in found]


def failed_scrapes(first, last):
    """Build the series `up`, which says that the scrapes numbered `first` to `last` failed."""
    return series("up", {}, dict.fromkeys(TIMES[first : last + 1], 0))
