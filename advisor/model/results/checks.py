"""Checks of an installation: the contract of ``check --output json``."""

from enum import StrEnum
from typing import Literal

import msgspec


class Link(StrEnum):
    """A link of the chain from the operator to alerts and dashboards."""

    OPERATOR = "operator"
    LEADER = "leader"
    RELEASE = "release"
    WATCHER = "watcher"
    METRICS = "metrics"
    LOG = "log"
    RBAC = "rbac"
    SERVICE = "service"
    SCRAPE = "scrape"
    RULES = "rules"
    ALERTMANAGER = "alertmanager"
    DASHBOARDS = "dashboards"


class Outcome(StrEnum):
    """The result of a check; ``off`` is a part that is not enabled, which is no fault."""

    OK = "ok"
    FAILED = "failed"
    NOT_CHECKED = "not-checked"
    OFF = "off"


class Check(msgspec.Struct, frozen=True):
    """What was seen of one link, what to do about it, and a command for that; this program never runs the command.

    A command may have several lines. ``is_warning`` marks a risk in a link that does not fail.
    """

    link: Link
    outcome: Outcome
    text: str
    fix: str = ""
    command: str = ""
    is_warning: bool = False
    patch: str | msgspec.UnsetType = msgspec.UNSET  # sets the operator's values that the fix names


class CheckReport(msgspec.Struct, frozen=True, kw_only=True):
    """The checks of one installation, in the order of the links; a link can have several."""

    schema: Literal["kuberay-advisor/check/v1"] = "kuberay-advisor/check/v1"
    checks: tuple[Check, ...]

    def count(self, outcome: Outcome) -> int:
        """Return the number of checks with an outcome."""
        return sum(check.outcome is outcome for check in self.checks)
