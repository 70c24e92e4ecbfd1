"""An incident from 110 s to 200 s, and cases of an operator before, during and after it."""

import dataclasses

from msgspec.structs import replace

from advisor.delay.measure import Measure
from advisor.diagnosis.present import diagnose_observation
from advisor.model.formatting import format_instant
from advisor.model.incident import Delay, DelayOrigin, Incident, Objective
from advisor.model.inputs.work import Purpose
from advisor.model.reason import Reason
from advisor.model.signal import Window
from advisor.model.signals import VerbSignals
from advisor.signals.operator_signals import ControllerWork, LackingWorkers
from tests.diagnosis import builders

BEFORE, DURING, AFTER = Window(0.0, 100.0), Window(100.0, 200.0), Window(200.0, 300.0)
ONGOING = Incident(since=110.0, until=None, last_late=200.0, delay_seconds=40.0, longest_seconds=60.0, waiting_count=3)
OVER = replace(ONGOING, until=200.0, waiting_count=0)


def calm(window, *parts):
    """Build the case of a quiet operator with one worker."""
    return builders.case(builders.controller(workers=1.0, window=window), *parts, window=window)


def busy(*parts, window=DURING, client=None, name="raycluster"):
    """Build the case of an operator whose workers are saturated."""
    controller = builders.saturated(name, window=window)
    return builders.case(controller, client or builders.loaded_client(), *parts, window=window)


def stated(kind, since=105.0, **changed):
    """Build a reason of this kind about one RayCluster."""
    reason = Reason(
        kind=kind,
        message="",
        objects=("RayCluster team/a",),
        object_count=1,
        count=1,
        first_seen=format_instant(since),
        last_seen=format_instant(300.0),
        next_step="",
        fix="",
        summary="RayCluster team/a is held up: it fails",
        is_ongoing=True,
    )
    return replace(reason, **changed)


def judge(cases, *incidents, reasons=(), has_enough_data=True, late=(), **times):
    """Diagnose the cases together with these incidents and reasons."""
    delay = Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=0.5 if late else 1.0)
    measure = Measure(delay, cases[-1].episode.window.end, late, lambda *_: 0.0, has_enough_data, **times)
    return diagnose_observation(cases, None, reasons, measure=measure, incidents=incidents)[2]


def with_signals(case, **changed):
    """Return the case with some of its signals replaced."""
    signals = replace(case.signals, **changed)
    return dataclasses.replace(case, signals=signals, whole=signals)


def polling(*parts, count=600, poll_seconds=0.02, workers=1.0, **given):
    """RayJobs whose polls take 80 of 100 busy seconds."""
    polls = 80.0 / poll_seconds
    jobs = builders.saturated("rayjob", window=DURING, workers=workers, reconciles_per_second=polls / 100.0, **given)
    seconds = {Purpose.POLLS: 80.0, Purpose.CHANGES: 10.0}
    work = ControllerWork(seconds=seconds, reconciles=polls, poll_count=polls, running_count=count, running_peak=count)
    return with_signals(builders.case(jobs, *parts, window=DURING), work={"rayjob": work})


def writing(posts_per_second, post_seconds):
    """A client that creates Pods, and renews its lease quickly."""
    verbs = tuple(
        VerbSignals(
            verb=verb,
            requests_per_second=builders.signal("requests_per_second", rate),
            api_seconds_mean=builders.signal("api_seconds_mean", seconds),
            request_seconds_mean=builders.signal("request_seconds_mean", seconds),
            limiter_wait_seconds_mean=builders.signal("limiter_wait_seconds_mean", 0.0),
        )
        for verb, rate, seconds in (("POST", posts_per_second, post_seconds), ("PUT", 0.5, 0.01))
    )
    rate = posts_per_second + 0.5
    mean = (posts_per_second * post_seconds + 0.005) / rate
    return builders.loaded_client(verbs=verbs, write_requests_per_second=rate, write_api_seconds_mean=mean)


POD_SECONDS = 0.3


def holding(workers=2, *, name="raycluster", client=None, pods=150, missing=(310, 312), has_log=True, **given):
    """Each worker has been in one reconcile for 100 s, behind a webhook, while 20 objects wait."""
    figures = {
        "reconciles_per_second": 0.0,
        "work_seconds_mean": None,
        "longest_running_seconds": 100.0,
        "oldest_wait_seconds_peak": 95.0,
    }
    controller = builders.saturated(name, workers=float(workers), window=DURING, **(figures | given))
    client = client or replace(
        writing(workers / POD_SECONDS, POD_SECONDS),
        request_seconds_mean=builders.signal("request_seconds_mean", POD_SECONDS),
        api_seconds=builders.signal("api_seconds", 98.0 * workers),
    )
    keys = [builders.key(f"c{n}", 1.0 / workers, 1, busy_seconds=100.0, pods_created=pods) for n in range(workers)]
    keys = [replace(key, hot_share=None, controller=name) for key in keys if has_log]
    lacking = {("team", f"c{n}"): LackingWorkers(count, 500) for n, count in enumerate(missing)}
    return with_signals(builders.case(controller, client, *keys, window=DURING), lacking_workers=lacking)
