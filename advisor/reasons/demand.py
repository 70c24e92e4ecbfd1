"""What Ray's work asks for, and which groups of a RayCluster can offer it.

Ray prints a request as a Python dictionary, and Serve as JSON (ray-project/ray, python/ray/autoscaler/_private/util.py
and python/ray/serve/_private/deployment_state.py).
"""

import math
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from advisor.model.formatting import format_value
from advisor.model.inputs.ray_state import NodeGroup
from advisor.model.signal import Unit
from advisor.reasons.component import Circumstance

_BUNDLE: Final = re.compile(r"\{([^{}]*)\}(?: ?\* ?(\d{1,9}))?")
_AMOUNT: Final = re.compile(r"""["']([^"']{1,200})["']: (\d{1,20}(?:\.\d{1,20})?(?:e[+-]\d\d)?)""")
_IMPLICIT: Final = re.compile(r"node:|bundle|object_store_memory|.*_group_")
"""Resources that Ray makes itself, and no spec states."""
_DETECTED: Final = ("accelerator_type:", "TPU-")
"""Resources that a node with an accelerator finds when it starts."""
_ALWAYS_PRESENT: Final = ("CPU", "memory")
_REPLICA: Final = re.compile(r"Resources required for each replica: (.*?), total resources available")
_COUNTED: Final = ("GPU", "TPU", "CPU")
_NODE: Final = re.compile(r"""["']node:([^"']{1,200})["']""")
"""Each Ray node has one unit of the resource node:ADDRESS, and work asks for a little of it to run on that node."""
_HEAD_NODE: Final = "__internal_head__"
_QUANTITY: Final = r"\d{1,20}(?:\.\d{1,20})?(?: ?(?:[KMGT]i)?B)?"
_USAGE: Final = re.compile(
    rf"(?P<used>{_QUANTITY})/(?P<total>{_QUANTITY}) (?P<name>[^\s,]+)"
    rf"(?: \((?P<used_in_groups>{_QUANTITY}) used of (?P<reserved>{_QUANTITY}) reserved)?"
)
_CUT: Final = "[...]"
"""Stands for the middle of a long line, which may have had further bundles."""
_UNIT_BYTES: Final = {"KiB": 2**10, "MiB": 2**20, "GiB": 2**30, "TiB": 2**40}


class Request(NamedTuple):
    """Resources that one Pod must offer, ``bundles`` times at the same time; on different Pods if it ``is_spread``."""

    resources: Mapping[str, float]
    bundles: int = 1
    is_spread: bool = False

    def __str__(self) -> str:
        amounts = " and ".join(format_amount(name, amount) for name, amount in self.resources.items())
        return amounts if self.bundles == 1 else f"{self.bundles} bundles of {amounts}"


class Usage(NamedTuple):
    """One resource of a whole cluster. What a placement group has reserved is not ``free``, even if it is not used."""

    used: float
    free: float


def format_amount(name: str, amount: float) -> str:
    """Format an amount of a resource, such as "2 GPU"."""
    return f"{format_value(amount, Unit.BYTES) if name == 'memory' else f'{amount:g}'} {name}"


def parse_requests(text: str) -> Iterator[Request]:
    """Yield the requests in Ray's lines; a placement group needs all its bundles, tasks can run one after another."""
    # Tasks within a placement group wait for that group, not for nodes.
    for line in (line for line in text.splitlines() if "using placement groups" not in line):
        is_gang = "placement group" in line
        bundles = [
            (
                {name: float(n) for name, n in _AMOUNT.findall(bundle[1]) if float(n) and not _IMPLICIT.match(name)},
                int(bundle[2] or 1) if is_gang else 1,
            )
            for bundle in _BUNDLE.finditer(line)
        ]
        if is_gang and "STRICT_PACK" in line:
            names = dict.fromkeys(name for bundle, _ in bundles for name in bundle)
            bundles = [({name: sum(bundle.get(name, 0.0) * n for bundle, n in bundles) for name in names}, 1)]
        yield from (Request(bundle, count, "STRICT_SPREAD" in line) for bundle, count in bundles if bundle and count)


def parse_replica_requests(message: str) -> Iterator[Request]:
    """Yield the requests of the replicas that Serve cannot schedule."""
    for replica in _REPLICA.finditer(message):
        yield from parse_requests(replica[1])


def parse_usage(text: str) -> dict[str, Usage]:
    """Return the usage of each resource, from parts such as "1.0/8.0 GPU (1.0 used of 4.0 reserved in ...)"."""
    usages = {}
    for part in _USAGE.finditer(text):
        used = _parse_quantity(part["used"])
        only_reserved = _parse_quantity(part["reserved"] or "0") - _parse_quantity(part["used_in_groups"] or "0")
        usages[part["name"]] = Usage(used, free=_parse_quantity(part["total"]) - used - only_reserved)
    return usages


def _parse_quantity(text: str) -> float:
    number = text.rstrip("KMGTiB ")
    return float(number) * _UNIT_BYTES.get(text.removeprefix(number).strip(), 1)


def compare_with_usage(demand: str, usage: str) -> Circumstance | None:
    """Return whether more workers can help the work in Ray's lines; None if they do not show it.

    Suppose that a placement group waits for 8 bundles of 1 GPU. With the usage "4.0/8.0 GPU", 4 GPUs are missing, so
    they are short. With "0.0/8.0 GPU" they are free, and something else keeps the group from its place. One such thing
    is a bundle that asks for a node by its address, which no new worker can have. ``usage`` is "" if it was not read.
    """
    lines = [line for line in demand.splitlines() if "using placement groups" not in line]
    usages = parse_usage(usage)
    needs = [need for need in map(_add_up, lines) if need]
    is_known = bool(usages) and bool(needs)
    is_short = is_known and any(_exceeds(need, usages) for need in needs)
    is_free = is_known and not is_short and _CUT not in demand
    nodes = set(_NODE.findall("\n".join(lines)))
    if nodes == {_HEAD_NODE}:
        return Circumstance.PINNED_TO_HEAD
    if nodes:
        return Circumstance.PINNED_AND_FREE if is_free else Circumstance.PINNED
    if is_short:
        return Circumstance.SHORT
    return Circumstance.FREE if is_free else None


def _add_up(line: str) -> dict[str, float]:
    """Return what the work of one line needs at the same time."""
    total: dict[str, float] = {}
    for request in list(parse_replica_requests(line)) or parse_requests(line):
        for name, amount in request.resources.items():
            total[name] = total.get(name, 0.0) + amount * request.bundles
    return total


def _exceeds(need: Mapping[str, float], usages: Mapping[str, Usage]) -> bool:
    """Whether too little of a resource is free. The usage omits accelerator types unless it is verbose."""
    counted = (name for name in need if not name.startswith("accelerator_type:"))
    return any(name not in usages or need[name] > usages[name].free + 1e-6 for name in counted)


def list_shortfalls(group: NodeGroup, request: Request, running: Collection[str]) -> list[str]:
    """Return the resources of which one Pod of a group has too little.

    What its spec does not state counts as present if Ray may detect it, or if a ``running`` node has it.
    """
    offered = dict(group.resources)
    may_detect = bool(group.pods) and not offered.keys().isdisjoint(("GPU", "TPU"))

    def is_short(name: str, amount: float) -> bool:
        if name in offered:
            return offered[name] < amount
        return name not in (*_ALWAYS_PRESENT, *running) and not (may_detect and name.startswith(_DETECTED))

    return [name for name, amount in request.resources.items() if is_short(name, amount)]


def count_bundles(group: NodeGroup, request: Request, pods: int | None) -> float:
    """Return how many of a request's bundles fit on some Pods of a group that offers it; None for any number."""
    offered = dict(group.resources)
    stated = (offered[name] / amount for name, amount in request.resources.items() if name in offered)
    on_each = 1 if request.is_spread else min((math.floor(count + 1e-6) for count in stated), default=math.inf)
    return math.inf if pods is None else pods and pods * on_each


def describe_totals(pods: Iterable[tuple[NodeGroup, int]]) -> str:
    """Add up the accelerators and CPUs of some Pods of each group; "" if their specs state none."""
    totals: dict[str, float] = dict.fromkeys(_COUNTED, 0.0)
    for group, count in pods:
        totals |= {name: totals[name] + amount * count for name, amount in group.resources if name in totals}
    return " and ".join(format_amount(name, total) for name, total in totals.items() if total)
