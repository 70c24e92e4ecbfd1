"""Fills a history with the drawn life of one operator, for tests of pages and their benchmark."""

import math
import random
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from advisor.analysis.fleet import summarise_report
from advisor.model.advice import (
    CurvePoint,
    DelayCurve,
    HardLoad,
    LoadKind,
    MeasuredDelay,
    Occurrence,
    Recommendation,
    Status,
)
from advisor.model.finding import FindingCode
from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Quality, Window
from advisor.report.rendering.json_report import render_json
from advisor.service.record.values import Explanation, RecordedIncident
from advisor.service.state.history import SampleHistory
from advisor.service.store.retention import TIERS
from advisor.service.store.store import Store
from advisor.sidecar.export.metrics_collector import SidecarView
from advisor.sidecar.keys.top_key_tracker import TopKeyTracker
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.sidecar.views import DURATION_BOUNDS_NS, BusyView, PriorityView, Reconcile, ShadowView
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.types import to_ns
from advisor.sources.recordings.sidecar import RecentRequests
from fakes.service.running_service import NOW, World, report
from fakes.service.sidecar_history import hot, parse_view

TEAMS: Final = ("search", "vision", "serving", "research")
HOT_KEY: Final = "search/ranker"
QUOTE: Final = 'failed calling webhook "policy.example.com": connection refused'
STEP: Final = "Repair the webhook policy.example.com."
_CONTROLLERS: Final = ("raycluster", "rayjob", "rayservice")
_RECONCILES_PER_SCRAPE: Final = 30


def add_requests(
    store: Store,
    operator: str,
    window: Window,
    outages: Sequence[Window] = (),
    *,
    pause_seconds: float = 10.0,
    teams: Sequence[str] = TEAMS,
) -> None:
    """Record steady requests as a sidecar's answers; those that arrive in an outage wait for its end."""
    draw, follower = random.Random(1), store.record.load_follower(operator, Objective())
    waiting, number = list[Request](), 0
    for _, now in pairwise(_list_times(window, 600.0)):
        while (since := window.start + number * pause_seconds) < now:
            served = next((outage.end for outage in outages if since in outage), since) + draw.lognormvariate(-0.7, 0.6)
            subject = f"RayJob {draw.choice(teams)}/job-{number}"
            waiting.append(Request(kind=RequestKind.RAYJOB, subject=subject, pod_count=3, turns=((since, served),)))
            number += 1
        finished = [request for request in waiting if request.turns[0][1] <= now]
        waiting = [request for request in waiting if request.turns[0][1] > now]
        open_ones = (replace(request, turns=(), waiting_since=request.turns[0][0]) for request in waiting)
        answer = RecentRequests(time=now, observed_since=window.start, requests=(*finished, *open_ones))
        store.record.save(follower.add_requests(answer))


def explain_incidents(store: Store, operator: str, quote: str = QUOTE) -> list[RecordedIncident]:
    """Give each incident the cause and the timeline that an analysis would, and return them, the newest first."""
    explained = []
    for recorded in store.record.list_incidents(operator, limit=-1):
        incident = replace(recorded.incident, cause=FindingCode.ERROR_RETRIES, reason="A webhook does not answer")
        bounds = tuple(_list_times(Window(incident.since - 120.0, incident.last_late + 120.0), 15.0))
        depths = [(end - incident.since) // 10 * (incident.since < end < incident.last_late) for end in bounds[1:]]
        values = {
            "depth_peak": depths,
            "busy_workers_mean": [1.0 if depth else 0.1 for depth in depths],
            "max_concurrent_reconciles": [1.0] * len(depths),
        }
        series = (
            TimelineSeries(controller="rayjob", quantity=name, unit="count", values=tuple(own))
            for name, own in values.items()
        )
        whole = replace(recorded, incident=incident, explanation=Explanation(quote=quote, next_step=STEP))
        explained.append(store.record.put_incident(whole, Timeline(bounds=bounds, series=tuple(series))))
    return explained


def add_recommendation(world: World, operator: str, **changed: object) -> None:
    """Store a report that recommends more workers for a burst; keywords replace fields of the recommendation."""
    found = report(operator)
    workers = found.advice.concurrency.value
    assert workers is not None
    seen = Occurrence(
        since=NOW - 900.0, until=NOW - 800.0, settings={"concurrency": 1.0}, is_late=True, delay_seconds=25.0
    )
    load = HardLoad(
        kind=LoadKind.RAYCLUSTERS,
        size=500.0,
        object_count=100,
        occurrences=(seen,),
        now_seconds=24.0,
        then_seconds=24.0 / workers,
    )
    curve = DelayCurve(
        setting="concurrency",
        load=0,
        current=1.0,
        recommended=workers,
        others={"qps": 100.0},
        points=tuple(
            CurvePoint(
                value=count,
                seconds=24.0 / count,
                low_seconds=16.0 / count,
                high_seconds=32.0 / count,
                meets_objective=count >= workers,
            )
            for count in sorted({1.0, 2.0, workers, 2.0 * workers})
        ),
        measured=(MeasuredDelay(value=1.0, seconds=25.0, time=seen.since, is_late=True, settings=seen.settings),),
        allowed_seconds=10.4,
        is_simulated=True,
    )
    usual = Recommendation(
        status=Status.CHANGE,
        advice=found.advice,
        since=seen.until,
        why="",
        objective=Objective(),
        loads=(load,),
        curve=curve,
    )
    found = replace(found, recommendation=replace(usual, **changed))
    verdict = replace(summarise_report(found), data_until=world.now)
    world.store.add_report(operator, world.now, verdict, render_json(found).encode())


def _list_times(window: Window, step_seconds: float) -> list[float]:
    return [
        *(window.start + step * step_seconds for step in range(math.ceil(window.seconds / step_seconds))),
        window.end,
    ]


def add_samples(
    store: Store, operator: str, window: Window, *, hot_since: float = math.inf, scrape_seconds: float = 15.0
) -> None:
    """Store a sidecar's scrapes, as far apart as thinning leaves them. Jobs come and go, and with them the top keys."""
    history, sidecar = SampleHistory(store), _DrawnSidecar()
    for time in _list_scrapes(window, scrape_seconds):
        history.keep(operator, time, parse_view(sidecar.advance(time, is_hot=time >= hot_since)))


def _list_scrapes(window: Window, scrape_seconds: float) -> Iterator[float]:
    time = window.start
    while time <= window.end:
        yield time
        time += max(
            scrape_seconds, next(tier for tier in TIERS if window.end - time <= tier.keep_seconds).bucket_seconds
        )


class _DrawnSidecar:
    """Counts drawn reconciles of three controllers with two priorities each."""

    def __init__(self) -> None:
        self._draw, self._keys, self._counts = random.Random(2), TopKeyTracker(), Counter[tuple[str, str, bool]]()
        self._histograms = defaultdict[tuple[str, str, str], DurationHistogram](
            lambda: DurationHistogram(DURATION_BOUNDS_NS)
        )

    def advance(self, time: float, *, is_hot: bool) -> SidecarView:
        """Add the reconciles up to a scrape, and return what it shows."""
        draw = self._draw
        for _ in range(_RECONCILES_PER_SCRAPE):
            job = int(time // 120.0) % 100_000 + draw.randrange(20)
            controller, key = _CONTROLLERS[job % 3], f"{TEAMS[job % 7 % 4]}/job-{job}"
            if is_hot and draw.random() < 0.8:
                controller, key = _CONTROLLERS[0], HOT_KEY
            priority = "-100" if draw.random() < 0.1 else "0"
            seconds, has_failed = draw.lognormvariate(-3.0, 0.8), draw.random() < 0.01
            self._histograms[controller, priority, "time"].observe(to_ns(seconds))
            self._histograms[controller, priority, "wait"].observe(
                to_ns(draw.expovariate(20.0 if priority == "0" else 1.0))
            )
            self._counts[controller, priority, has_failed] += 1
            self._keys.add(
                Reconcile(
                    controller=controller,
                    key=key,
                    began=time - seconds,
                    ended=time,
                    failed=has_failed,
                )
            )
        shadows = map(self._make_shadow, _CONTROLLERS)
        return SidecarView(shadows=tuple(shadows), keys=self._keys.view(time), hot_keys=(hot(HOT_KEY),) * is_hot)

    def _make_shadow(self, controller: str) -> ShadowView:
        by_priority = {priority: self._view(controller, priority) for priority in ("0", "-100")}
        return ShadowView(
            controller=controller,
            by_priority=by_priority,
            queue_quality=Quality.ESTIMATED,
            time_quality=Quality.EXACT,
            busy=BusyView.count_open(by_priority),
        )

    def _view(self, controller: str, priority: str) -> PriorityView:
        successes, errors = (self._counts[controller, priority, has_failed] for has_failed in (False, True))
        wait, time = (
            HistogramSnapshot.from_histogram(self._histograms[controller, priority, name]) for name in ("wait", "time")
        )
        return PriorityView(
            depth=int(self._draw.expovariate(1.0)),
            adds=successes + errors,
            active_workers=int(self._draw.random() < (0.3 if priority == "0" else 0.03)),
            oldest_ready_seconds=0.1,
            blocked_keys=0,
            wait=wait,
            time=time,
            results={"success": successes, "error": errors, "requeue": 0, "requeue_after": 0},
            depth_error=0.0,
        )
