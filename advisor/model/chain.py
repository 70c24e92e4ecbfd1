"""The chain of links that a Ray object's start goes through: the result of ``why``."""

import enum
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, Literal

import msgspec

from advisor.model.inputs.source_data import ReadNote
from advisor.model.reason import KnownBug, Owner, ReasonKind
from advisor.model.start import START_PHASES


class LinkKind(enum.StrEnum):
    """The kind of a link of a start; ``OBJECT`` is the Ray object itself."""

    OBJECT = "object"
    QUEUE = "queue"
    OPERATOR = "operator"
    CLUSTER = "cluster"
    HEAD = "head"
    WORKERS = "workers"
    SUBMITTER = "submitter"
    JOB = "job"
    SERVE = "serve"
    DEMAND = "demand"
    AUTOSCALER = "autoscaler"
    CLEANUP = "cleanup"


class LinkState(enum.StrEnum):
    """How far a link is. One that waits has not yet taken longer than in a healthy start."""

    DONE = "done"
    WAITING = "waiting"
    BLOCKED = "blocked"
    FAILED = "failed"
    NOT_REACHED = "not-reached"
    UNKNOWN = "unknown"


class ChainState(enum.StrEnum):
    """How far a Ray object is, the most urgent first."""

    BLOCKED = "blocked"
    WAITING = "waiting"
    UNKNOWN = "unknown"
    FAILED = "failed"
    READY = "ready"
    FINISHED = "finished"


CHAIN_PHASES: Final[Mapping[str, str]] = MappingProxyType(
    {
        **{phase.value: title for phase, title in START_PHASES.items()},
        "before_cluster": "until its RayCluster was created",
        "undivided": "not divided: its Pods are gone, changed or not read",
        "submission": "submission, until the job ran",
        "serve": "Serve, until it last became ready",
    }
)
"""Titles of the phases of a finished start."""


class Link(msgspec.Struct, frozen=True, kw_only=True):
    """One link; ``object`` is ``Kind/name`` of what shows its state, if anything does."""

    kind: LinkKind
    state: LinkState
    object: str = ""
    detail: str = ""


class Cause(msgspec.Struct, frozen=True, kw_only=True):
    """What a Ray object waits for, or where it failed.

    ``reason`` is None, and ``message`` may be empty, if nothing states one. ``since`` is RFC 3339 in UTC.
    ``next_step`` is a command that changes nothing, except with ``retry_by``, which is as in a report's reason.
    Where no cause is stated, ``observations`` has what else was read about the link: its log, other Warning Events,
    and settings of its spec.
    """

    link: LinkKind
    summary: str
    reason: ReasonKind | None = None
    message: str = ""
    since: str | None = None
    fix: str = ""
    next_step: str = ""
    owner: Owner | None = None  # who can fix it; None if that is not known
    retry_by: str | None = None
    observations: tuple[str, ...] = ()


class Chain(msgspec.Struct, frozen=True, kw_only=True):
    """One Ray object with its links in order; ``start_seconds`` has the phases of a finished start."""

    kind: str
    namespace: str
    name: str
    state: ChainState
    links: tuple[Link, ...]
    cause: Cause | None = None
    created: str | None = None  # RFC 3339 in UTC
    start_seconds: dict[str, float] = {}


class ChainReport(msgspec.Struct, frozen=True, kw_only=True):
    """The answer of ``why``: the named object, or those of ``object_count`` in a namespace that are not ready."""

    schema: Literal["kuberay-advisor/why/v1"] = "kuberay-advisor/why/v1"
    namespace: str
    time: float  # Unix seconds, by the API server's clock
    object_count: int
    chains: tuple[Chain, ...]
    notes: tuple[ReadNote, ...] = ()
    known_bugs: tuple[KnownBug, ...] = ()
