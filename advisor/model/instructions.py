"""The instructions of a finding, which reports store under the key ``next_steps``.

There are three sorts: sentences, commands, and pointers to the recommended settings.

A report stores each instruction as a plain string, without its sort, and so do the phases of an incident and notices.
So this module has to tell the sorts apart by their text. Other modules ask it, and do not look at that text themselves.
"""

import enum
from collections.abc import Iterable
from typing import Final


class AdvisedInstruction(enum.StrEnum):
    """The instructions that only point to the recommended settings. Reports store their text, so it has to stay."""

    RAISE_CONCURRENCY = "raise concurrency as advised, then compare queue wait and errors before and after"
    RAISE_QPS = "raise QPS and Burst as advised, then check that the limiter wait is gone"
    UPGRADE_FOR_QPS = "upgrade KubeRay as advised, then check that the limiter wait is gone"
    RAISE_CPU = "raise the CPU limit as advised, then measure again"
    RAISE_MEMORY = "raise the memory limit as advised; see what the caches hold (objects, namespaces watched)"


_ADVISED_INSTRUCTIONS: Final = frozenset(instruction.value for instruction in AdvisedInstruction)


def list_instructions(instructions: Iterable[str]) -> list[str]:
    """Return the instructions that say more than the recommended settings do.

    Only the text of an instruction is stored, so a pointer to the settings is recognised by its exact text.
    """
    return [instruction for instruction in instructions if instruction not in _ADVISED_INSTRUCTIONS]


def is_command(instruction: str) -> bool:
    """Whether an instruction is a command to run, and not a sentence.

    Only the text of an instruction is stored, so a command is recognised by the name of its program.
    """
    return instruction.startswith("kubectl ")
