"""The limits of an outlook at 2000 s. Six requests of 7 worker-seconds wait, and two workers serve them."""

from advisor.delay.measure import LateWait, Measure
from advisor.delay.outlook import make_outlook
from advisor.delay.work import Waiting, Work
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime
from tests.delay.tables import cases

WORK = Work(waiting=(Waiting(6, 7),), serving_workers=2, arriving_workers=0.7, unit_seconds=7, served_count=1)


def phase(since, **fields):
    return IncidentPhase(since=since, until=since, **fields)


def foresee(*phases, work=WORK, asked=None, is_waiting=True, origin=DelayOrigin.REQUESTS, **fields):
    """Return the outlook. The list `asked` gets the window and the workers' figures of each measurement."""

    def measure_work(window, worker_time):
        if asked is not None:
            asked.append((window.start, window.end, worker_time))
        return work

    delay = Delay(objective=Objective(), origin=origin, met_ratio=0)
    late = [LateWait(0, 2000, 2000, 10, is_waiting)]
    measure = Measure(
        delay,
        late=late,
        count_requests=lambda *_: 1,
        has_enough_data=True,
        measure_work=measure_work,
        **{"now": 2000} | fields,
    )
    return make_outlook(measure, phases)


@cases(
    ("origin", "counts_requests"), {"requests": (DelayOrigin.REQUESTS, True), "metrics": (DelayOrigin.METRICS, False)}
)
def test_outlook_has_times_in_milliseconds_and_rates_in_tenths(origin, counts_requests):
    outlook = foresee(phase(0), now=2000.12341, origin=origin)
    assert (outlook.time, outlook.clears_at) == (2000.123, 2032.431)  # 42 / 1.3 = 32.3077 s later
    assert (outlook.served_per_minute, outlook.arriving_per_minute) == (17.1, 6)
    assert (outlook.counts_requests, outlook.starved_count) == (counts_requests, 0)


@cases(
    ("present", "fields", "trend"),
    {
        "30 s old": (phase(1970), {}, "drains"),
        "younger": (phase(1970.5), {}, None),
        "nobody is late": (phase(0), {"is_waiting": False}, None),
        "nobody waits": (phase(0), {"work": WORK._replace(waiting=())}, None),
        "by chance": (phase(0), {"work": WORK._replace(arriving_workers=5, chance_workers=3)}, "steady"),
        "beyond chance": (phase(0), {"work": WORK._replace(arriving_workers=5, chance_workers=2.75)}, "grows"),
        "none served": (phase(0), {"work": WORK._replace(served_count=0)}, "drains"),
        "still down": (phase(1999, kind=PhaseKind.DOWN), {"work": WORK._replace(served_count=0)}, "stopped"),
        "serves again": (phase(0, kind=PhaseKind.DOWN), {}, "drains"),
        "retries": (phase(1999, kind=PhaseKind.BACK_OFF), {}, "awaits-retries"),
        "down in a back-off": (phase(0, kind=PhaseKind.BACK_OFF), {"downtimes": [Window(1900, 2000)]}, "stopped"),
    },
)
def test_only_a_draining_backlog_has_an_end(present, fields, trend):
    outlook = foresee(present, **fields)
    assert (outlook and outlook.trend) == trend
    assert bool(outlook and outlook.clears_at) == (trend == "drains")


@cases(
    ("phases", "windows"),
    {
        "long phase": ([phase(0)], {(1700, 2000)}),
        "short phase": ([phase(0), phase(1900)], {(1900, 2000)}),
        "downtime": ([phase(0, kind=PhaseKind.DOWN)], {(1700, 2000), (1940, 2000)}),
        "rollout after a long phase": ([phase(0), phase(1900, is_rollout=True)], {(1900, 2000), (1600, 1900)}),
        "rollout after a short phase": (
            [phase(0), phase(1800), phase(1900, is_rollout=True)],
            {(1900, 2000), (1800, 1900)},
        ),
    },
)
def test_rates_are_measured_in_at_most_five_minutes_of_their_phase(phases, windows):
    asked = []
    foresee(*phases, asked=asked)
    assert {(start, end) for start, end, _ in asked} == windows


def test_latest_phase_with_figures_prices_the_work():
    old, new = (WorkerTime(controller="raycluster", workers=count, busy_workers=1) for count in (1, 2))
    asked = []
    foresee(phase(0, worker_time=old), phase(100, worker_time=new), phase(1900), asked=asked)
    assert asked == [(1900, 2000, new)]


@cases(
    ("earlier", "since", "served_count", "rate"),
    {
        "ten minutes ago": ([phase(0)], 1400, 1, 17.1),
        "longer ago": ([phase(0)], 1399.5, 1, None),
        "first phase": ([], 1900, 1, None),
        "after 30 s": ([phase(1870)], 1900, 1, 17.1),
        "sooner": ([phase(1870.5)], 1900, 1, None),
        "no backlog before": ([phase(0, kind=PhaseKind.DOWN)], 1900, 1, None),
        "none served": ([phase(0)], 1900, 0, None),
    },
)
def test_rate_before_a_recent_rollout_needs_a_served_backlog(earlier, since, served_count, rate):
    outlook = foresee(*earlier, phase(since, is_rollout=True), work=WORK._replace(served_count=served_count))
    assert outlook.served_before_per_minute == rate


@cases(
    ("started_at", "kind", "starved"),
    {
        "restart": (100.5, PhaseKind.QUEUE, (4, 100.5)),
        "with the incident": (100, PhaseKind.QUEUE, (0, None)),
        "before the incident": (99, PhaseKind.QUEUE, (0, None)),
        "unknown": (None, PhaseKind.QUEUE, (0, None)),
        "no queue": (200, PhaseKind.BACK_OFF, (0, None)),
    },
)
def test_requests_starve_only_in_a_queue_after_a_restart_during_the_incident(started_at, kind, starved):
    outlook = foresee(phase(100), phase(500, kind=kind), started_at=started_at, count_starved=lambda *_: 4)
    assert (outlook.starved_count, outlook.starved_since) == starved


@cases(
    ("workers", "arriving_workers", "has_end"),
    {
        "stream with free workers": (48, 0.7, False),
        "stream that queues": (2, 0.7, True),
        "end of a burst": (48, 0, True),
    },
)
def test_requests_that_keep_coming_and_are_late_beside_free_workers_have_no_end(workers, arriving_workers, has_end):
    present = phase(0, worker_time=WorkerTime(controller="raycluster", workers=workers, busy_workers=2))
    outlook = foresee(present, work=WORK._replace(workers=workers, arriving_workers=arriving_workers))
    assert (outlook.clears_at is not None, outlook.has_free_workers) == (has_end, not has_end)
