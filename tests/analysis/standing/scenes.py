"""Builds observations from synthetic samples, with episodes that are diagnosed from round figures.

A scene has a scrape every 10 s from second 1,000 to second 4,000, and usually one creation a second.
Bursts are found in steps of 30 s from the first scrape, so exact ones begin and end at times like 1,900 and 1,990.
"""

import dataclasses
from functools import cache

from advisor import Options
from advisor.analysis.diagnosing import diagnose_input
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.standing.reading import LoadReader
from advisor.delay.measure import LateWait, Measure
from advisor.diagnosis.engine import diagnose
from advisor.model.advice import HardLoad, LoadKind, Occurrence, Writes
from advisor.model.incident import Delay, DelayOrigin, Incident, Objective, Request, RequestKind
from advisor.model.inputs.source_data import Setup
from advisor.model.report import SourceInfo
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.samples.series_names import OBJECT_SERIES
from tests.advice.built_loads import build_load
from tests.diagnosis.builders import case, loaded_client, saturated
from tests.signals import builders

WHOLE = Window(1000.0, 4000.0)
SCRAPES = tuple(float(time) for time in range(1000, 4001, 10))
MODEL = build_load()
OPTIONS = Options()
BUSY_WORKERS = (saturated(), loaded_client())


def make_occurrence(since=0.0, until=100.0, *, workers=1.0, delay=40.0, **fields):
    """Build an occurrence that is late beyond 10 s."""
    usual = {"settings": {"concurrency": workers}, "is_late": (delay or 0.0) > 10.0, "delay_seconds": delay}
    return Occurrence(since=since, until=until, **usual | fields)


def make_hard(*occurrences, size=600, kind=LoadKind.RAYJOBS, **fields):
    return HardLoad(kind=kind, size=size, occurrences=occurrences or (make_occurrence(),), **fields)


def make_writes(parallel=1.0, seconds=0.025, count=800, **fields):
    return Writes(parallel=parallel, seconds=seconds, count=count, **fields)


def make_request(since=2000.0, seconds=1.0, kind=RequestKind.RAYJOB, **fields):
    return Request(kind=kind, subject="RayJob team/a", **{"turns": ((since, since + seconds),)} | fields)


def make_run(since, last_late, *, is_over=True, **fields):
    until = last_late if is_over else None
    return Incident(since=since, until=until, last_late=last_late, delay_seconds=40.0, longest_seconds=60.0, **fields)


def make_case(episode, figures=()):
    """``figures`` are parts of the signals, such as a controller. The others are those of a healthy operator."""
    return dataclasses.replace(case(*figures, window=episode.window), episode=episode)


@cache
def _diagnose_quiet(episode):
    return diagnose(make_case(episode))


def make_diagnosis(start, end, kind=EpisodeKind.LOAD, *, is_outage=False, figures=()):
    episode = Episode(kind, Window(start, end), "given", is_outage=is_outage)
    return diagnose(make_case(episode, figures)) if figures else _diagnose_quiet(episode)


def make_measure(runs=(), late=(), downtimes=()):
    """Each run is the begin and end of the waits of ten late requests."""
    waits = [LateWait(since, until, 40.0, 10.0, is_waiting=False, weight=10.0) for since, until in runs]
    delay = Delay(objective=Objective(), origin=DelayOrigin.METRICS, met_ratio=0.5)
    down = [Window(*downtime) for downtime in downtimes]
    return Measure(delay, WHOLE.end, [*waits, *late], lambda *_: 0.0, True, downtimes=down)


def make_observed(
    *,
    scrapes=SCRAPES,
    bursts=(),
    deletions=(),
    failures=(),
    outages=(),
    starts=(),
    rollouts=(),
    objects=(),
    requests=(),
    lease_seconds=0,
):
    """Build the observations of an operator with one worker, which gets another with each of the ``rollouts``.

    A burst, of creations or ``deletions``, is the begin and end of 600 further ones. ``failures`` are a begin, an end
    and a number of creations that got 429. In ``outages`` they get 500. ``objects`` are new at second 2,000, by kind.
    A new process reconciles nothing for ``lease_seconds``.
    """
    all_starts = (-999.0, *starts, *rollouts)
    started = {time: max(start for start in all_starts if start <= time) for time in scrapes}

    def count(*spans):
        """Return a counter that rises evenly by a number within each span, and begins at 0 with each process."""
        totals = dict.fromkeys(scrapes, 0.0)
        for since, until, number in spans:
            for time, start in started.items():
                totals[time] += number * max(0.0, min(until, time) - max(since, start)) / (until - since)
        return totals

    created = count((0, 4096, 4096), *((*burst, 600) for burst in bursts))
    # An outage is dated one scrape before its first errors.
    errors = count(*((since + 10, until, 20 * (until - since)) for since, until in outages))
    rejected = count(*failures)
    posts = {time: created[time] + errors[time] + rejected[time] for time in scrapes}
    seconds = {time: 0.025 * total for time, total in posts.items()}
    workers = [1 + sum(rollout < time for rollout in rollouts) for time in scrapes]
    reconciles = list(count((0, 4096, 4096)).values())
    done = [max(0.0, total - lease_seconds) for total in reconciles]
    found = [
        *builders.controller(
            "raycluster", scrapes, workers=workers, depth=[0] * len(scrapes), adds=reconciles, done=done
        ),
        builders.series("process_start_time_seconds", {}, started),
        builders.requests("201", "POST", created),
        builders.requests("500", "POST", errors),
        builders.requests("429", "POST", rejected),
        builders.requests("200", "DELETE", count(*((*burst, 600) for burst in deletions))),
        *builders.histogram("rest_client_request_duration_seconds", {"verb": "POST"}, total=seconds, count=posts),
    ]
    for kind, number in dict(objects).items():
        present = {time: 1 for time in scrapes if 2000 < time <= 2200}
        found += [builders.series(OBJECT_SERIES[kind], {"name": str(name)}, present) for name in range(number)]
    setup = Setup(version="1.7.0", args=("--qps=100", "--burst=200"), end=WHOLE.end)
    observed = builders.observations(found, setup=setup)
    observed.requests = requests
    return observed


def make_loaded(reasons=(), **samples):
    info = SourceInfo(kind="recording", samples=1, log_lines=0, object_changes=0, window=WHOLE)
    return LoadedInput("operator", make_observed(**samples), (), info, reasons=reasons)


@cache
def _diagnose_quiet_scene():
    return diagnose_input(make_loaded(), OPTIONS)


def make_scene(*, episodes=(), runs=(), late=(), figures=(), decisive=None, **samples):
    """Return the arguments of a `LoadReader`. ``figures`` are those of each window that is no episode."""
    quiet = _diagnose_quiet_scene()
    diagnosed = dataclasses.replace(
        quiet,
        diagnoses=episodes or quiet.diagnoses,
        decisive=decisive or quiet.decisive,
        measure=make_measure(runs, late),
        diagnose=cache(lambda window: make_diagnosis(window.start, window.end, figures=figures)),
    )
    return make_loaded(**samples), diagnosed, OPTIONS


def make_reader(**given):
    return LoadReader(*make_scene(**given))
