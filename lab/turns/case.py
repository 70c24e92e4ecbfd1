"""A case of the trial: one Ray object, and what is done to it in each phase."""

import re
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from lab.workload import Workload

Action = Callable[[Workload], None]
SITUATIONS: Final = "situations"
SEQUENCES: Final = "sequences"
SAMPLES: Final = "samples"
"""The groups of cases. Each situation has a namespace of its name; the other groups have one each."""
UNWATCHED: Final = "unwatched-namespace"
_NUMBERED_NAME: Final = re.compile(r"[a-z]+-\d+")


class Case(NamedTuple):
    """The operator catches up after each of ``preparations``, and is held up during each of ``rounds``."""

    kind: str
    namespace: str
    name: str
    preparations: Sequence[Action]
    rounds: Sequence[Action]
    description: str = ""


def get_case_name(namespace: str, name: str) -> str:
    """Return the case that an object belongs to; KubeRay begins the name of a child with that of its owner."""
    found = _NUMBERED_NAME.match(name) if namespace in (SEQUENCES, SAMPLES) else None
    return f"{namespace}/{found[0]}" if found else namespace


def get_group(case_name: str) -> str:
    return case_name.rpartition("/")[0] or SITUATIONS


def combine(*actions: Action) -> Action:
    """Return an action that takes several, one after the other."""

    def act(workload: Workload) -> None:
        for action in actions:
            action(workload)

    return act
