"""Signals of the operator's Kubernetes client.

The exported request duration contains the client's own wait, so the API server's time is duration less limiter wait
(kubernetes/client-go, rest/request.go). The limiter histogram counts every request that passes the limiter, also
without a wait; with the limiter off it has no samples. 409 on POST is "already exists", on PUT and PATCH a conflict.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from functools import cached_property
from itertools import pairwise

from advisor.knowledge.reconcile_programs import WRITE_VERBS
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Quality, Signal, Unit, Window, divide
from advisor.model.signals import UNSTATED, ClientSignals, VerbSignals
from advisor.signals.metrics.congestion import measure_queueing_seconds
from advisor.signals.metrics.pod_creations import find_pod_bound, select_pods
from advisor.signals.metrics.server_parts import OPERATIONS, ByOperation, Calls, sum_by_operation
from advisor.signals.samples.curves import Curve, find_end, find_onset, increase, increases
from advisor.signals.samples.instances import Histogram, Instances
from advisor.signals.samples.signal_factory import SignalFactory

REQUEST_DURATION = "rest_client_request_duration_seconds"
LIMITER = "rest_client_rate_limiter_duration_seconds"
_REQUESTS = "rest_client_requests_total"
_UPDATES = ("PUT", "PATCH")
UNNOTICED_WAIT_SECONDS = 0.005
"""The lowest bucket bound of the limiter histogram; a request that waited longer was limited."""
_NOT_EXPOSED = "not exposed: KubeRay has it from 1.7, other operators only where they register it"
_NOT_REGISTERED = "not exposed: an operator has it only where it registers it"


class ClientSeries:
    """Curves of all client series."""

    def __init__(self, store: SeriesStore, instances: Instances, *, is_kuberay: bool = True) -> None:
        self._origin = store.origin
        self._not_exposed = _NOT_EXPOSED if is_kuberay else _NOT_REGISTERED
        self._requests = [(series.labels, instances.curve(series)) for series in store.get(_REQUESTS)]

        def curves(name: str) -> dict[str, list[Curve]]:
            by_verb: dict[str, list[Curve]] = {}
            for series in store.get(name):
                by_verb.setdefault(series.labels.get("verb", ""), []).append(instances.curve(series))
            return dict(sorted(by_verb.items()))

        self._duration_sum = curves(f"{REQUEST_DURATION}_sum")
        self._duration_count = curves(f"{REQUEST_DURATION}_count")
        self._limiter_sum = curves(f"{LIMITER}_sum")
        self._limiter_count = curves(f"{LIMITER}_count")
        self._limiter = Histogram(LIMITER, store.get, instances)

        def select_posts(name: str) -> list[Series]:
            return [series for series in store.get(name) if series.labels.get("verb") == "POST"]

        self._post_durations = Histogram(REQUEST_DURATION, select_posts, instances)

    @cached_property
    def _posted(self) -> Curve:
        return Curve.merge([curve for labels, curve in self._requests if labels.get("method") == "POST"])

    @property
    def exposes_durations(self) -> bool:
        """Whether the request duration histogram is exposed."""
        return bool(self._duration_sum)

    @property
    def exposes_limiter(self) -> bool:
        """Whether the limiter histogram has samples; it has none while the limiter is off."""
        return bool(self._limiter_sum)

    def requests(self, window: Window, accept: Callable[[str, str], bool]) -> float | None:
        """Return the requests with an accepted code and method; None without samples in the window."""
        seen = False
        total = 0.0
        for labels, curve in self._requests:
            counted = curve.increase(window)
            if counted is not None:
                seen = True
                total += counted if accept(labels.get("code", ""), labels.get("method", "")) else 0.0
        return total if seen else None

    def count_rejected(self, window: Window) -> float:
        """Return the answers 429 between the scrapes around a window."""
        total = 0.0
        for labels, curve in self._requests:
            if labels.get("code") == "429" and curve.times:
                after = min(len(curve.times) - 1, bisect_left(curve.times, window.end))
                total += curve.totals[after] - curve.get(window.start)
        return total

    def list_requests(
        self, verb: str, times: Sequence[float], accept: Callable[[str], bool] = lambda _: True
    ) -> list[float]:
        """Return the requests of one verb with an accepted code in each interval between consecutive times."""
        own = ((labels.get("code", ""), curve) for labels, curve in self._requests if labels.get("method") == verb)
        return [count or 0.0 for count in increases([curve for code, curve in own if accept(code)], times)]

    def list_creations(self, times: Sequence[float], accept: Callable[[str], bool]) -> list[float]:
        """Return the POST requests with an accepted code in each interval between consecutive times."""
        return self.list_requests("POST", times, accept)

    def list_slower_creations(self, seconds: float, times: Sequence[float]) -> list[float] | None:
        """Return the POST requests of each interval that can have taken over some seconds; None without buckets."""
        buckets = self._post_durations.count_buckets(Window(times[0], times[-1])) if times else []
        bound = max((bound for bound, _ in buckets if bound <= seconds), default=None)
        return None if bound is None else self._post_durations.list_counts_above(bound, times)

    def list_timed_creations(self, times: Sequence[float]) -> list[Calls]:
        """Return the POST requests in each interval between consecutive times, with their time at the API server."""
        return self.list_calls("POST", times)

    def list_creation_seconds(self, times: Sequence[float]) -> list[float | None]:
        """Return the mean time of a POST request at the API server in each interval between consecutive times."""
        return [divide(calls.seconds, calls.number) for calls in self.list_calls("POST", times)]

    def list_pod_creations(self, times: Sequence[float]) -> list[Calls] | None:
        """Return the attempts to create a Pod in each interval between the times, with their time at the server.

        The result is None unless the durations tell Pods from other creations (`pod_creations.py`). They do not if the
        API server has answered 429, because the client then pauses and tries again, which makes any request slow.
        """
        window = Window(times[0], times[-1])
        (creations,) = self.list_calls("POST", (window.start, window.end))
        (updates,) = self.list_calls("PUT", (window.start, window.end))
        if not updates.number or self.requests(window, lambda code, _: code == "429"):
            return None
        bound = find_pod_bound(self._post_durations.count_buckets(window), creations, updates.mean_seconds)
        if bound is None:
            return None
        rows = zip(self.list_calls("POST", times), self._post_durations.list_counts_above(bound, times), strict=True)
        return [select_pods(calls, pod_count, updates.mean_seconds) for calls, pod_count in rows]

    def list_calls(self, verb: str, times: Sequence[float]) -> list[Calls]:
        """Return the requests of one verb in each interval between consecutive times, with their time at the server."""
        series = (self._duration_sum, self._limiter_sum, self._duration_count)
        columns = (increases(curves.get(verb, ()), times) for curves in series)
        return [
            Calls(seconds=max(0.0, (total or 0.0) - (waited or 0.0)), number=count or 0.0)
            for total, waited, count in zip(*columns, strict=True)
        ]

    def signals(self, window: Window, *, limiter_off: bool) -> ClientSignals:
        """Return all client signals of one window."""
        make = SignalFactory(window, self._origin)
        conflicts = [
            curve
            for labels, curve in self._requests
            if labels.get("code") == "409" and labels.get("method") in _UPDATES
        ]
        return ClientSignals(
            conflicts_since=find_onset(conflicts, window),
            conflicts_until=find_end(conflicts, window),
            **self._count_requests(make),
            requests_per_second_by_code={
                code: make.rate(
                    self.requests(window, lambda status, _, code=code: status == code),  # type: ignore[misc]
                    f'rate of {_REQUESTS}{{code="{code}"}}',
                )
                for code in sorted({labels.get("code", "") for labels, _ in self._requests})
            },
            **self._durations(make, limiter_off=limiter_off),
            queueing_seconds_mean=make.make(
                measure_queueing_seconds(self._duration_sum, self._limiter_sum, self._duration_count, window),
                Unit.SECONDS,
                f"mean {REQUEST_DURATION} of PUT with many requests in flight, less that with few",
                quality=Quality.ESTIMATED,
                reason=UNSTATED,
            ),
            inferred_write_seconds_mean=make.make(None, Unit.SECONDS, "", reason="inferred from the controllers' time"),
            verbs=tuple(self._verb(verb, make, limiter_off=limiter_off) for verb in self._duration_sum),
        )

    def mean_seconds(self, window: Window, *, limiter_off: bool) -> dict[str, float | None]:
        """Return the mean seconds of a request: total, in the client limiter, at the API server."""
        total, count, waited, net = self._totals(None, window, limiter_off=limiter_off)
        limited = self._sum(self._limiter_count, window, None) or count
        return {
            "request_seconds_mean": divide(total, count),
            "limiter_wait_seconds_mean": divide(waited, limited),
            "api_seconds_mean": divide(net, count),
        }

    def sum_calls(self, window: Window) -> ByOperation:
        """Return the requests with their time at the API server."""
        totals = {verb: self._totals(verb, window, limiter_off=not self.exposes_limiter) for verb in self._duration_sum}
        return sum_by_operation(
            (OPERATIONS.get(verb, ""), Calls(seconds or 0.0, count or 0.0))
            for verb, (_, count, _, seconds) in totals.items()
        )

    def _peak_post(self, window: Window) -> float | None:
        """Return the highest rate of POST requests between two scrapes; None without any request."""
        curve = self._posted
        low, high = bisect_left(curve.times, window.start), bisect_right(curve.times, window.end)
        times, totals = curve.times[low:high], curve.totals[low:high]
        rates = [
            (later - earlier) / (end - start)
            for (start, end), (earlier, later) in zip(pairwise(times), pairwise(totals), strict=True)
        ]
        if rates or len(curve.times):
            return max(rates, default=None)
        # The operator sent requests, but no POST.
        return None if self.requests(window, lambda *_: True) is None else 0.0

    def _count_requests(self, make: SignalFactory) -> dict[str, Signal]:
        def count(accept: Callable[[str, str], bool]) -> float | None:
            return self.requests(make.window, accept)

        every, posts = count(lambda *_: True), count(lambda _, method: method == "POST")
        writes, updates = count(lambda _, method: method in WRITE_VERBS), count(lambda _, method: method in _UPDATES)
        conflicts = count(lambda code, method: code == "409" and method in _UPDATES)
        refused = count(lambda code, method: code in ("403", "422") and method in WRITE_VERBS)
        throttled, broken = count(lambda code, _: code == "429"), count(lambda code, _: code.startswith("5"))
        post, conflict = f'{_REQUESTS}{{method="POST"}}', f'{_REQUESTS}{{code="409"}} of PUT and PATCH'
        return {
            "requests_per_second": make.rate(every, f"rate of {_REQUESTS}"),
            "write_requests_per_second": make.rate(writes, f"rate of {_REQUESTS} of write methods"),
            "post_requests_per_second": make.rate(posts, f"rate of {post}"),
            "peak_post_per_second": make.make(
                self._peak_post(make.window), Unit.PER_SECOND, f"largest rate of {post} over a scrape"
            ),
            "conflict_ratio": make.ratio(conflicts, updates, f"{conflict} / all PUT and PATCH"),
            "conflicts_per_second": make.rate(conflicts, f"rate of {conflict}"),
            "too_many_requests_ratio": make.ratio(throttled, every, f'{_REQUESTS}{{code="429"}} / all'),
            "server_error_ratio": make.ratio(broken, every, f'{_REQUESTS}{{code="5.."}} / all'),
            "refused_ratio": make.ratio(refused, writes, f'{_REQUESTS}{{code="403" or "422"}} of writes / all writes'),
        }

    def _durations(self, make: SignalFactory, *, limiter_off: bool) -> dict[str, Signal]:
        window = make.window
        total, count, waited, net = self._totals(None, window, limiter_off=limiter_off)
        limited = self._sum(self._limiter_count, window, None)
        writes = [
            self._totals(verb, window, limiter_off=limiter_off) for verb in self._duration_sum if verb in WRITE_VERBS
        ]
        known = [(seconds, number) for _, number, _, seconds in writes if seconds is not None and number is not None]
        write_net, write_count = (sum(column) for column in zip(*known, strict=True)) if known else (None, None)
        reason = "" if self.exposes_durations else f"{REQUEST_DURATION} is {self._not_exposed}"
        limiter_reason = "" if self.exposes_limiter or limiter_off else f"{LIMITER} is {self._not_exposed}"
        net_reason = reason or limiter_reason
        share = 0.0 if limiter_off else self._limiter.share_above(UNNOTICED_WAIT_SECONDS, window)
        origin = f"(delta {REQUEST_DURATION}_sum - delta {LIMITER}_sum)"
        return {
            "request_seconds_mean": make.mean(
                total,
                count,
                f"delta {REQUEST_DURATION}_sum / delta its _count, with the client's own wait in it",
                reason=reason,
            ),
            "limiter_wait_seconds_mean": make.mean(
                waited, limited or count, f"delta {LIMITER}_sum / delta its _count", reason=limiter_reason
            ),
            "limiter_wait_seconds": make.make(waited, Unit.SECONDS, f"delta {LIMITER}_sum", reason=limiter_reason),
            "api_seconds_mean": make.mean(net, count, f"{origin} / delta {REQUEST_DURATION}_count", reason=net_reason),
            "write_api_seconds_mean": make.mean(
                write_net,
                write_count,
                f"{origin} / delta {REQUEST_DURATION}_count of {', '.join(WRITE_VERBS)}",
                reason=net_reason,
            ),
            "api_seconds": make.make(net, Unit.SECONDS, origin, reason=net_reason),
            "limited_share": make.make(
                share,
                Unit.RATIO,
                f'1 - delta {LIMITER}_bucket{{le="{UNNOTICED_WAIT_SECONDS}"}} / delta its _count',
                reason=limiter_reason or "no limited request in the window",
            ),
            "in_flight": make.make(
                divide(total, window.seconds),
                Unit.COUNT,
                f"rate of {REQUEST_DURATION}_sum (Little's law)",
                quality=Quality.ESTIMATED,
                reason=reason,
            ),
        }

    def _verb(self, verb: str, make: SignalFactory, *, limiter_off: bool) -> VerbSignals:
        total, count, waited, net = self._totals(verb, make.window, limiter_off=limiter_off)
        return VerbSignals(
            verb=verb,
            requests_per_second=make.rate(count, f"rate of {REQUEST_DURATION}_count of {verb}"),
            request_seconds_mean=make.mean(total, count, f"delta {REQUEST_DURATION}_sum / delta its _count of {verb}"),
            limiter_wait_seconds_mean=make.mean(waited, count, f"delta {LIMITER}_sum of {verb} / count"),
            api_seconds_mean=make.mean(
                net,
                count,
                f"(delta {REQUEST_DURATION}_sum - delta {LIMITER}_sum) / delta {REQUEST_DURATION}_count of {verb}",
            ),
        )

    def _totals(
        self, verb: str | None, window: Window, *, limiter_off: bool
    ) -> tuple[float | None, float | None, float | None, float | None]:
        """Return seconds, number, limiter wait and seconds at the API server of requests; None for all verbs."""
        total, count = self._sum(self._duration_sum, window, verb), self._sum(self._duration_count, window, verb)
        waited = self._limiter_wait(window, verb, limiter_off=limiter_off)
        return total, count, waited, None if total is None or waited is None else max(0.0, total - waited)

    def _limiter_wait(self, window: Window, verb: str | None, *, limiter_off: bool) -> float | None:
        """Return seconds of limiter wait; zero for a verb without samples if others have them."""
        if limiter_off:
            return 0.0
        waited = self._sum(self._limiter_sum, window, verb)
        if waited is None and verb not in self._limiter_sum:
            waited = None if self._sum(self._limiter_sum, window, None) is None else 0.0
        return waited

    @staticmethod
    def _sum(curves: dict[str, list[Curve]], window: Window, verb: str | None) -> float | None:
        chosen = [curve for key, group in curves.items() if verb in (None, key) for curve in group]
        return increase(chosen, window)
