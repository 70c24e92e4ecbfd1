"""The three sorts of a finding's ``next_steps``: sentences, commands, and pointers to the advised settings."""

import enum
from collections.abc import Iterable
from typing import Final


class AdvisedStep(enum.StrEnum):
    """The steps that only point to the advice on settings. Reports store their text, so that has to stay."""

    RAISE_CONCURRENCY = "raise concurrency as advised, then compare queue wait and errors before and after"
    RAISE_QPS = "raise QPS and Burst as advised, then check that the limiter wait is gone"
    UPGRADE_FOR_QPS = "upgrade KubeRay as advised, then check that the limiter wait is gone"
    RAISE_CPU = "raise the CPU limit as advised, then measure again"
    RAISE_MEMORY = "raise the memory limit as advised; see what the caches hold (objects, namespaces watched)"


_ADVISED_STEPS: Final = frozenset(step.value for step in AdvisedStep)


def list_steps(steps: Iterable[str]) -> list[str]:
    """Return the steps that say more than the advice on settings does."""
    return [step for step in steps if step not in _ADVISED_STEPS]


def is_command(step: str) -> bool:
    """Whether a step is a command to run, and not a sentence."""
    return step.startswith("kubectl ")
