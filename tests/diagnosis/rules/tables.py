"""Builds tables of test cases, and cases in which every figure is unknown unless a test states it."""

from functools import cache

import msgspec
import pytest
from msgspec.structs import replace

from advisor.diagnosis.case import Case
from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.profile import Profile
from advisor.model.signal import Signal, Window
from advisor.model.signals import ApiServerSignals, Episode, EpisodeKind, VerbSignals
from tests.diagnosis import builders

OTHER_OPERATOR = Profile(name="other", title="Other", summary="An operator that the advisor does not know.")
_UNKNOWN = replace(
    builders.signals(),
    controllers=(),
    client=builders.unknown_client(),
    process=builders.process(cpu_cores=None, leader=None, restarts=None, uptime_seconds=None),
    budget=builders.budget(busy_worker_seconds=None),
)
_CONTROLLER = builders.unknown_controller()
_THRESHOLDS = Thresholds()
_SETTINGS = ("version", "concurrency", "qps", "burst")
_BUDGET_SHARES = {
    "api_share": "api_server",
    "limiter_share": "client_limiter",
    "cpu_share": "cpu",
    "external_share": "external",
}


def table(names, rows):
    """Parametrise a test with rows of values, each under its id."""
    return pytest.mark.parametrize(names, list(rows.values()), ids=list(rows))


@cache
def _list_signal_names(kind):
    return {field.name for field in msgspec.structs.fields(kind) if field.type is Signal}


def _take(part, figures):
    """Return ``part`` with those of the figures that it has fields for, and remove them from ``figures``."""
    values = {name: figures.pop(name) for name in part.__struct_fields__ if name in figures}
    for name in _list_signal_names(type(part)).intersection(values):
        values[name] = builders.signal(name, values[name])
    return replace(part, **values)


def sparse_controller(name="raycluster", **figures):
    """Build a controller of which only the given figures are known."""
    controller = _take(_CONTROLLER, figures)
    assert not figures, f"a controller has no {sorted(figures)}"
    return replace(controller, controller=name)


def sparse_case(*others, name="raycluster", seconds=100.0, scrapes=50, episode=None, **figures):
    """Build the case of an episode from 0 s to ``seconds``, of which only the given figures are known.

    Each figure goes to the first part that has a field of its name: the controller ``name``, the client, the process,
    the demand, the log, the external calls, or the signals themselves. ``others`` are further controllers. The shares
    of the busy time are called ``api_share``, ``limiter_share``, ``cpu_share`` and ``external_share``. ``objects`` has
    plain counts by controller. ``episode`` has fields of the episode.
    """
    window = Window(0.0, seconds)
    settings = dict.fromkeys(_SETTINGS) | {key: figures.pop(key) for key in _SETTINGS if key in figures}
    shares = {field: figures.pop(key) for key, field in _BUDGET_SHARES.items() if key in figures}
    figures["objects"] = {kind: builders.signal("objects", count) for kind, count in figures.get("objects", {}).items()}
    controller = replace(_take(_CONTROLLER, figures), controller=name)
    parts = {key: _take(getattr(_UNKNOWN, key), figures) for key in ("client", "process", "demand", "log", "external")}
    parts["controllers"] = (controller, *others)
    parts["budget"] = _take(_UNKNOWN.budget, shares)
    signals = replace(_UNKNOWN, window=window, settings=builders.settings(**settings), **(parts | figures))
    load = Episode(EpisodeKind.LOAD, window, "given by a test")
    return Case(signals, signals, replace(load, **(episode or {})), scrapes, _THRESHOLDS)


def judge_controller(rule, figures):
    """Return what a function of a case and a controller says about the first controller of a sparse case."""
    case = sparse_case(**figures)
    return rule(case, case.signals.controllers[0])


def server(**figures):
    """Build the API server's own figures, of which only the given ones are known."""
    unknown = ApiServerSignals(
        write_seconds_mean=builders.signal("write_seconds_mean", None),
        rejected_per_second=builders.signal("rejected_per_second", None),
    )
    signals = _take(unknown, figures)
    assert not figures, f"the API server has no {sorted(figures)}"
    return signals


def verb(name, per_second, seconds):
    """Build the API requests of one HTTP verb, which do not wait in the rate limiter."""
    return VerbSignals(
        verb=name,
        requests_per_second=builders.signal("requests_per_second", per_second),
        api_seconds_mean=builders.signal("api_seconds_mean", seconds),
        request_seconds_mean=builders.signal("request_seconds_mean", seconds),
        limiter_wait_seconds_mean=builders.signal("limiter_wait_seconds_mean", 0.0),
    )


def key(name="a", **changed):
    """Build the load of a RayCluster with 10 reconciles in 10 s, which got no Pods and was never hot."""
    load = builders.key(name, share=0.1, reconciles=10, busy_seconds=10.0, pods_created=0)
    return replace(load, **({"hot_share": None, "hot_reconciles": None} | changed))
