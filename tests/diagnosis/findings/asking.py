"""Asks a single rule about a case, and builds the cases that the tests of several rules need."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor.diagnosis.engine import rule_for
from advisor.knowledge.profiles import GENERIC
from advisor.model.finding import Confidence, Severity
from advisor.model.signal import Window
from advisor.model.signals import ApiServerSignals
from advisor.model.start import StartPhase, UnreadyClusters, UnreadyGroup
from tests.diagnosis.builders import (
    WINDOW,
    case,
    controller,
    demand,
    examine,
    handover,
    must_find,
    process,
    settings,
    signal,
    unknown_client,
)

INFO, WARNING, CRITICAL = Severity.INFO, Severity.WARNING, Severity.CRITICAL
LOW, MEDIUM, HIGH = Confidence.LOW, Confidence.MEDIUM, Confidence.HIGH


def table(names, /, **rows):
    """Parametrise a test with one row for each keyword, which is the id of that row."""
    return pytest.mark.parametrize(names, list(rows.values()), ids=list(rows))


def suspect(code, episode):
    """Return the finding as a possible cause, or None."""
    return rule_for(code.value).suspect(episode)


def weigh(code, episode):
    """Return the weight of the finding as a possible cause, or None if it is no possible cause."""
    candidate = suspect(code, episode)
    return None if candidate is None else candidate.weight


def rate(code, episode):
    """Return the severity of the finding, or None if it does not hold."""
    finding = examine(code, episode)
    return None if finding is None else finding.severity


def list_values(code, episode):
    """Return the known figures of the finding's evidence, in their order."""
    return [line.value for line in must_find(code, episode).evidence if line.value is not None]


def list_refutations(code, episode):
    """Return for each check of the finding whether it refutes the finding."""
    return [check.refuted for check in must_find(code, episode).checks]


def facts(*parts, **options):
    """Build the case of a facts file, in which client, process and limits are unknown unless they are given."""
    unknown = (unknown_client(), unknown_process(), settings(qps=None, burst=None))
    return case(*parts, *unknown, **{"scrapes": None} | options)


def unknown_process(**given):
    """Build a process whose signals are missing unless given."""
    return process(**dict.fromkeys(("cpu_cores", "leader", "restarts", "uptime_seconds")) | given)


def unknown_wait(name="raycluster", **given):
    """Build an almost idle controller without any figure of its queue."""
    figures = ("queue_wait_seconds_mean", "depth_mean", "backlog_mean", "backlog_peak")
    return controller(name, **dict.fromkeys(figures) | given)


def amend(episode, **fields):
    """Return a case with other fields of its signals, both in the episode and in the whole observation."""
    return dataclasses.replace(
        episode, signals=replace(episode.signals, **fields), whole=replace(episode.whole, **fields)
    )


def of_other_operator(episode):
    """Return the same figures for an operator that is not KubeRay."""
    return amend(episode, profile=GENERIC, settings=replace(episode.signals.settings, is_kuberay=False))


def after_rollout(episode):
    """Return the same figures for an episode in which the operator started with changed settings."""
    episode = amend(episode, handovers=(handover(began_at=episode.signals.window.start),))
    return dataclasses.replace(episode, episode=replace(episode.episode, is_rollout=True))


def lasting(seconds):
    """Return a window that starts with the usual window."""
    return Window(WINDOW.start, WINDOW.start + seconds)


def objects(given=None, /, **counts):
    """Build a demand with numbers of objects by kind, and with the other figures in `given`."""
    return demand(objects={kind: signal("objects", count) for kind, count in counts.items()}, **given or {})


def server(*, webhooks=(), **given):
    """Build the API server's own figures."""
    figures = {"write_seconds_mean": None, "rejected_per_second": None} | given
    signals = {name: signal(name, value) for name, value in figures.items()}
    return ApiServerSignals(slowest_webhook="policy", webhooks=webhooks, **signals)


def group(name="a", **given):
    """Build a group of one RayCluster, which has been stuck for 700 s because its image is being pulled."""
    fields = {"phase": StartPhase.IMAGE_PULL, "count": 1, "seconds": 700.0, "pod_seconds": 700.0, "is_stuck": True}
    return UnreadyGroup(names=(f"team/{name}",), **fields | given)


def unready(*groups, **given):
    """Build a demand with these groups of RayClusters that are not ready."""
    return demand(unready=UnreadyClusters(total=50, groups=groups), **given)
