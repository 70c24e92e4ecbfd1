"""The limits by which a backlog counts as a resync or an initial list, which drains by itself."""

from advisor.diagnosis.causes import resyncs
from tests.diagnosis.rules.tables import OTHER_OPERATOR, judge_controller, sparse_case, sparse_controller, table

WAITING = {"backlog_peak": 5.0, "queue_wait_seconds_mean": 2.0, "scrapes": None}
STATED = WAITING | {
    "resync_seconds": 100.0,
    "objects": {"raycluster": 600.0},
    "reconciles_per_second": 6.0,
    "utilisation": 0.5,
}
UNSTATED = WAITING | {
    "objects": {"raycluster": 600.0},
    "reconciles_per_second": 2.0,
    "utilisation": 0.5,
    "depth_peak": 300.0,
}
NO_PERIOD = WAITING | {"name": "widget", "depth_peak": 100.0}
QUIET = {
    "queue_wait_seconds_mean": 1.0,
    "write_requests_per_second": 0.5,
    "reconciles": 100.0,
    "busy_worker_seconds": 10.0,
}
WAVE = QUIET | {"objects": {"raycluster": 200.0}}
STARTED = QUIET | {"uptime_seconds": 100.0}


def needing(utilisation):
    """Return figures from which follows that a resync of 6 objects a second needs this share of 5 workers."""
    return {"utilisation": None, "max_concurrent_reconciles": 5.0, "work_seconds_mean": utilisation * 5.0 / 6.0}


@table(
    "figures, expected",
    {
        "fits": ({}, True),
        "sampled": ({"scrapes": 50}, True),
        "no backlog": ({"backlog_peak": 0.0}, False),
        "short wait": ({"queue_wait_seconds_mean": 0.9}, False),
        "almost too busy": ({"utilisation": 0.89}, True),
        "too busy": ({"utilisation": 0.9}, False),
        "estimated to drain": (needing(0.89), True),
        "estimated not to drain": (needing(0.91), False),
        "highest rate": ({"reconciles_per_second": 10.0}, True),
        "higher rate": ({"reconciles_per_second": 10.1}, False),
        "lowest rate": ({"objects": {"raycluster": 1000.0}}, True),
        "lower rate": ({"objects": {"raycluster": 1010.0}}, False),
        "four fifths queued": ({"reconciles_per_second": None, "depth_peak": 480.0}, True),
        "fewer queued": ({"reconciles_per_second": None, "depth_peak": 479.0}, None),
        "three fifths of a period queued": ({"objects": {}, "depth_peak": 360.0}, True),
        "less of a period queued": ({"objects": {}, "depth_peak": 359.0}, None),
        "neither rate": ({"objects": {}, "reconciles_per_second": None, "depth_peak": 900.0}, None),
        "unknown utilisation": ({"utilisation": None}, None),
        "unknown workers": ({"utilisation": None, "work_seconds_mean": 0.1}, None),
        "unknown utilisation in samples": ({"utilisation": None, "scrapes": 50}, False),
        "unknown utilisation in an excerpt": ({"utilisation": None, "counted_reconciles": 50.0}, False),
        "batch": ({"utilisation": None, "items_in_burst": 50.0}, False),
        "growing queue": ({"utilisation": None, "depth_trend_per_second": 0.1}, False),
        "steady queue": ({"utilisation": None, "depth_trend_per_second": 0.0}, None),
        "shrinking queue": ({"utilisation": None, "depth_trend_per_second": -0.1}, None),
    },
)
def test_stated_resync_is_the_backlog_if_it_fits_the_rate_and_drains(figures, expected):
    assert judge_controller(resyncs.is_periodic_backlog, STATED | figures) is expected


@table(
    "figures, expected",
    {
        "half queued": (UNSTATED, True),
        "fewer queued": (UNSTATED | {"depth_peak": 299.0}, False),
        "samples": (UNSTATED | {"scrapes": 50}, False),
        "other rate": (UNSTATED | {"reconciles_per_second": 9.0}, False),
        "unknown rate": (UNSTATED | {"reconciles_per_second": None, "depth_peak": 600.0}, None),
        "a request for each reconcile": (UNSTATED | {"api_calls_per_reconcile": 1.0}, False),
        "fewer requests": (UNSTATED | {"api_calls_per_reconcile": 0.9}, True),
        "many writes": (UNSTATED | {"reconciles": 200.0, "write_requests_per_second": 5.0}, False),
        "half of the fewest objects": (UNSTATED | {"objects": {}, "depth_peak": 180.0}, None),
        "less than half of the fewest objects": (UNSTATED | {"objects": {}, "depth_peak": 179.0}, False),
        "whole default period queued": (UNSTATED | {"objects": {}, "depth_peak": 600.0}, None),
        "only a mean depth": (UNSTATED | {"depth_peak": None, "depth_mean": 10.0}, None),
        "shallow mean depth": (UNSTATED | {"depth_peak": None, "depth_mean": 9.0}, False),
        "shallow peak": (NO_PERIOD | {"depth_peak": 9.0, "utilisation": 0.5}, False),
        "writes of another controller": (NO_PERIOD | {"api_calls_per_reconcile": 3.0, "utilisation": 0.5}, None),
        "often empty": (NO_PERIOD | {"depth_mean": 34.9}, None),
        "almost always empty": (NO_PERIOD | {"depth_mean": 0.5}, None),
        "seldom empty": (NO_PERIOD | {"depth_mean": 35.0}, False),
        "never empty": (NO_PERIOD | {"depth_mean": 90.0}, False),
        "unknown mean depth": (NO_PERIOD, False),
    },
)
def test_unstated_resync_is_the_backlog_if_facts_show_waves(figures, expected):
    assert judge_controller(resyncs.is_periodic_backlog, figures) is expected


@table(
    "figures, seconds",
    {
        "stated": ({"name": "rayjob", "resync_seconds": 60.0}, 60.0),
        "default": ({}, 300.0),
        "zero": ({"resync_seconds": 0.0}, 300.0),
        "jobs": ({"name": "rayjob"}, None),
        "certificates": ({"name": "certificate"}, None),
        "another operator": ({"profile": OTHER_OPERATOR}, None),
    },
)
def test_period_is_the_stated_one_or_the_default_of_rayclusters(figures, seconds):
    assert judge_controller(resyncs.get_period_seconds, figures) == seconds


@table(
    "figures, fact",
    {
        "ten workers": ({"objects": {"rayjob": 2000.0}}, "needs 10 "),
        "twenty workers": ({"objects": {"rayjob": 4000.0}}, "needs 20 "),
        "at the limit": ({"objects": {"rayjob": 1800.0}}, "needs 9.0 "),
        "present workers": ({"objects": {"rayjob": 1800.0}}, "has 10."),
        "below the limit": ({"objects": {"rayjob": 1799.0}}, None),
        "one worker assumed": ({"objects": {"rayjob": 180.0}, "max_concurrent_reconciles": None}, "100 s)."),
        "less than the assumed worker": ({"objects": {"rayjob": 179.0}, "max_concurrent_reconciles": None}, None),
        "unknown count": ({"objects": {"rayjob": None}, "resync_seconds": 0.01}, None),
        "unknown duration": ({"objects": {"rayjob": 4000.0}, "work_seconds_mean": None}, None),
        "no period": ({"objects": {"rayjob": 4000.0}, "resync_seconds": None}, None),
    },
)
def test_timer_demand_is_described_from_nine_tenths_of_the_workers(figures, fact):
    jobs = {"name": "rayjob", "resync_seconds": 100.0, "work_seconds_mean": 0.5, "max_concurrent_reconciles": 10.0}
    text = resyncs.describe_timer_demand(sparse_case(**(jobs | figures)))
    assert fact in text if fact else not text


@table(
    "objects, name",
    {
        "unknown objects": ({"rayjob": 4000.0}, "rayjob"),
        "few objects": ({"raycluster": 1.0, "rayjob": 4000.0}, "rayjob"),
    },
)
def test_timer_demand_passes_over_earlier_controllers(objects, name):
    jobs = sparse_controller("rayjob", work_seconds_mean=0.5)
    case = sparse_case(jobs, resync_seconds=100.0, work_seconds_mean=0.5, objects=objects)
    assert name in resyncs.describe_timer_demand(case)


@table(
    "figures, expected",
    {
        "only lease renewals": ({}, True),
        "facts": ({"scrapes": None}, False),
        "short wait": ({"queue_wait_seconds_mean": 0.9}, False),
        "polls": ({"name": "rayjob"}, False),
        "unknown writes": ({"write_requests_per_second": None}, False),
        "a write for five reconciles": ({"write_requests_per_second": 0.75, "reconciles": 125.0}, True),
        "more writes": ({"write_requests_per_second": 0.75, "reconciles": 124.0}, False),
        "writes take two fifths": ({"write_requests_per_second": 0.625, "request_seconds_mean": 0.32}, True),
        "writes take longer": ({"write_requests_per_second": 0.625, "request_seconds_mean": 0.33}, False),
        "ten keys": ({"reconciles": 6.0, "depth_end": 4.0}, True),
        "nine keys": ({"reconciles": 9.0}, False),
    },
)
def test_wave_needs_ten_keys_and_hardly_a_write(figures, expected):
    assert judge_controller(resyncs.is_wave_without_writes, STARTED | figures) is expected


@table(
    "figures, expected",
    {
        "half reconciled": ({}, True),
        "fewer reconciled": ({"reconciles": 99.0}, False),
        "half queued": ({"reconciles": 20.0, "depth_peak": 100.0}, True),
        "fewer queued": ({"reconciles": 20.0, "depth_peak": 99.0}, False),
        "long wait": ({"reconciles": 20.0, "queue_wait_seconds_mean": 7.6}, True),
        "shorter wait": ({"reconciles": 20.0, "queue_wait_seconds_mean": 7.4}, False),
        "dense in a whole period": ({"seconds": 300.0, "reconciles": 260.0}, True),
        "less dense in a whole period": ({"seconds": 300.0, "reconciles": 259.0}, False),
        "three fifths are the resync": ({"objects": {"raycluster": 60.0}}, True),
        "less is the resync": ({"objects": {"raycluster": 59.0}}, False),
        "two periods": ({"objects": {"raycluster": 30.0}, "seconds": 400.0}, True),
        "almost too busy": ({"work_seconds_mean": 2.69}, True),
        "too busy": ({"objects": {"raycluster": 150.0}, "work_seconds_mean": 3.6}, False),
        "far too busy": ({"work_seconds_mean": 9.0}, False),
        "unknown duration": ({"work_seconds_mean": None}, True),
    },
)
def test_wave_of_known_objects_must_be_the_load_drain_and_come_together(figures, expected):
    # 200 objects of 0.3 s keep 2 workers busy for 30 s. In a wave of half of them, the mean wait is 7.5 s.
    sizes = {"work_seconds_mean": 0.3, "max_concurrent_reconciles": 2.0}
    assert judge_controller(resyncs.is_wave_without_writes, WAVE | sizes | figures) is expected


@table(
    "name, seconds, uptime, expected",
    {
        "just started": ("widget", 40.0, 99.0, True),
        "started a minute before": ("widget", 40.0, 100.0, False),
        "shorter than the default period": ("widget", 299.0, 10.0, True),
        "default period": ("widget", 300.0, 10.0, False),
        "longer than the period": ("raycluster", 400.0, 10.0, False),
        "later period": ("raycluster", 40.0, 699.0, True),
        "a minute after a period": ("raycluster", 40.0, 700.0, False),
        "between periods": ("raycluster", 40.0, 800.0, False),
        "unknown start": ("raycluster", 40.0, None, False),
    },
)
def test_wave_of_unknown_objects_must_follow_a_start_or_a_period(name, seconds, uptime, expected):
    figures = QUIET | {"name": name, "seconds": seconds, "uptime_seconds": uptime}
    assert judge_controller(resyncs.is_wave_without_writes, figures) is expected
