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

_BUNDLE: Final = re.compile(r"\{([^{}]*)\}(?: ?\* ?(\d{1,9}))?")
_AMOUNT: Final = re.compile(r"""["']([^"']{1,200})["']: (\d{1,20}(?:\.\d{1,20})?(?:e[+-]\d\d)?)""")
_IMPLICIT: Final = re.compile(r"node:|bundle|object_store_memory|.*_group_")
"""Resources that Ray makes itself, and no spec states."""
_DETECTED: Final = ("accelerator_type:", "TPU-")
"""Resources that a node with an accelerator finds when it starts."""
_ALWAYS_PRESENT: Final = ("CPU", "memory")
_REPLICA: Final = re.compile(r"Resources required for each replica: (.*?), total resources available")
_COUNTED: Final = ("GPU", "TPU", "CPU")


class Request(NamedTuple):
    """Resources that one Pod must offer, ``bundles`` times at the same time; on different Pods if it ``is_spread``."""

    resources: Mapping[str, float]
    bundles: int = 1
    is_spread: bool = False

    def __str__(self) -> str:
        amounts = " and ".join(format_amount(name, amount) for name, amount in self.resources.items())
        return amounts if self.bundles == 1 else f"{self.bundles} bundles of {amounts}"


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
