"""Times in which the metrics show that requests cannot be served: writes keep failing, or the operator is down."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final, NamedTuple

from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Category
from advisor.model.signal import Window
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.samples.curves import Gauge

WRITE_METHODS: Final = ("POST", "PUT", "PATCH", "DELETE")
"""Each is judged alone: a webhook may stop one of them, whose failures the others' successes would hide."""
EVENT_METHOD: Final = "PATCH"
"""KubeRay mostly patches Events, which it gives up after some tries. So no success need follow their failures."""
_LEASE_METHOD: Final = "PUT"
FAILING_SHARE: Final = 0.2
"""Share of failed writes that counts. With a dead webhook for Pods in the lab, it often stayed below a half:
RayClusters, Services and Events are still created, and back-off makes the failures rare."""
MIN_FAILURES: Final = 20
"""More than one key can have in 15 minutes, since its back-off doubles from 5 ms; one late request is no incident."""
_MIN_ERRORS: Final = 3
"""One worker has as many in half a minute behind a webhook that times out."""


class Stop(NamedTuple):
    """A time in which the requests of a category could not be served."""

    window: Window
    category: Category = Category.START


def find_failing_writes(
    client: ClientSeries, parts: Sequence[Sequence[float]], calm_seconds: float, *, assumes_backoff: bool = True
) -> Iterator[Stop]:
    """Yield the times in which many writes of one method failed at the API server, or did not reach it.

    ``parts`` has the scrapes between gaps. A refusal with 4xx is left out: it is as likely one team's quota as a fault
    of the platform. With ``assumes_backoff``, failures last to the end of the data unless a write has succeeded since.
    """
    for method in WRITE_METHODS:
        failed = [count for times in parts for count in client.list_requests(method, times, _is_failure)]
        if not any(failed):
            continue
        succeeded = [count for times in parts for count in client.list_requests(method, times, _is_success)]
        ends = [time for times in parts for time in times[1:]]
        for window in _join_failures(ends, failed, succeeded, calm_seconds):
            is_open = (
                not any(succeeded[bisect_right(ends, window.end) :])
                and ends[-1] - window.end < calm_seconds + MAX_BACKOFF_SECONDS
            )
            end = ends[-1] if is_open and assumes_backoff and method != EVENT_METHOD else window.end
            yield Stop(Window(window.start, end), Category.CLEANUP if method == "DELETE" else Category.START)


def count_failed_writes(client: ClientSeries, times: Sequence[float]) -> float:
    """Return the writes between some scrapes that failed at the API server, or did not reach it."""
    return sum(sum(client.list_requests(method, times, _is_failure)) for method in WRITE_METHODS)


def do_writes_fail(client: ClientSeries, times: Sequence[float]) -> bool:
    """Whether many writes of one method were refused or failed between some scrapes, whoever was to blame."""
    counts = (
        [sum(client.list_requests(method, times, test)) for test in (_is_error, _is_success)]
        for method in WRITE_METHODS
    )
    return any(failed >= max(_MIN_ERRORS, FAILING_SHARE * (failed + succeeded)) for failed, succeeded in counts)


def find_lease_outages(leaders: Gauge, client: ClientSeries) -> Iterator[Stop]:
    """Yield the times in which no replica leads, and its requests fail. A standby only asks for the lease."""
    if all(leaders.values):
        return
    for has_leader, group in groupby(zip(leaders.times, leaders.values, strict=True), key=lambda pair: bool(pair[1])):
        times = [time for time, _ in group]
        if not has_leader and len(times) > 1:
            by_method = (client.list_requests(method, times, _is_failure) for method in ("GET", _LEASE_METHOD))
            failing = [index for index, counts in enumerate(zip(*by_method, strict=True)) if any(counts)]
            if len(failing) > 1:
                yield Stop(Window(times[failing[0]], times[failing[-1] + 1]))


def has_missed_renewals(client: ClientSeries, scrapes: Sequence[float], time: float) -> bool:
    """Whether all updates failed in the last interval before a time, and so those of the lease, every 2 s."""
    times = scrapes[: bisect_right(scrapes, time)][-2:]
    if len(times) < 2:  # an interval has two ends
        return False
    failed, succeeded = (sum(client.list_requests(_LEASE_METHOD, times, test)) for test in (_is_failure, _is_success))
    return failed > 0.0 and not succeeded


def _is_failure(code: str) -> bool:
    return code.startswith("5") or not code.isdigit()


def _is_error(code: str) -> bool:
    """A missing object and a conflict are ordinary answers."""
    return not _is_success(code) and code not in ("404", "409")


def _is_success(code: str) -> bool:
    return code.startswith("2")


def _join_failures(
    times: Sequence[float], failed: Sequence[float], succeeded: Sequence[float], calm_seconds: float
) -> Iterator[Window]:
    """Join failing intervals. Back-off spreads the retries ever wider, so a pause is an end only after a success."""
    first, last, count, has_succeeded = 0.0, 0.0, 0.0, False
    for time, failures, successes in zip(times, failed, succeeded, strict=True):
        is_failing = failures > 0.0 and failures >= FAILING_SHARE * (failures + successes)
        has_succeeded = not is_failing and (has_succeeded or successes > 0.0)
        if count and time - last >= calm_seconds + (0.0 if has_succeeded else MAX_BACKOFF_SECONDS):
            yield from [Window(first, last)] if count >= MIN_FAILURES else []
            count = 0.0
        if is_failing:
            first, last, count = first if count else time, time, count + failures
    if count >= MIN_FAILURES:
        yield Window(first, last)


def find_downtimes(up: Gauge, scrapes: Sequence[float]) -> Iterator[Stop]:
    """Yield the times from the first to the last of consecutive scrapes that no replica answered."""
    if all(up.values):
        return
    # Some sources record only the scrapes that failed.
    answered = dict.fromkeys(scrapes, True) | dict(zip(up.times, map(bool, up.values), strict=True))
    for is_up, group in groupby(sorted(answered), key=answered.__getitem__):
        if not is_up:
            times = list(group)
            yield Stop(Window(times[0], times[-1]))
