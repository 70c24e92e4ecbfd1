"""The interface through which tools read operators, locally or in a service."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final, Protocol

from advisor.errors import AdvisorError
from advisor.model.chain import ChainReport
from advisor.model.incident import Incident
from advisor.model.report import Report
from advisor.model.results.comparison import Comparison
from advisor.model.results.fleet import FleetVerdict
from advisor.model.results.whatif import WhatIf

if TYPE_CHECKING:
    from advisor.sources.kubernetes.chain_reader import ChainQuery

ReadChains = Callable[["ChainQuery"], ChainReport]

WAIT_SECONDS: Final = 45.0
"""Longest wait of a call for a result; many clients give up after a minute."""
MAX_LISTED: Final = 20


class ToolCallError(AdvisorError):
    """A tool call failed. Untrusted text in its message is already quoted."""

    exit_code: ClassVar[int] = 3


@dataclass(frozen=True, slots=True)
class OperatorState:
    """The last verdict on an operator; `problem` is why it is missing or out of date."""

    name: str
    verdict: FleetVerdict | None
    problem: str = ""
    incident: Incident | None = None  # that lasts by the service's record, which may know more than the verdict
    is_collecting: bool = False  # whether the source is too new for a diagnosis


@dataclass(frozen=True, slots=True)
class LatestReport:
    """An operator's last report; `problem` is why it is out of date."""

    report: Report
    age_seconds: float
    problem: str = ""
    is_collecting: bool = False


@dataclass(frozen=True, slots=True)
class LastChange:
    """A comparison with its description, or why there is none; `reports` supply the names to quote."""

    description: str
    comparison: Comparison | None = None
    reports: tuple[Report, ...] = ()


class Operators(Protocol):
    """The configured operators. Methods take names of `list_names`, and raise an AdvisorError."""

    read_chains: ReadChains | None
    """Reads Ray objects from the configured cluster; None if the input is no cluster."""

    def list_names(self) -> Sequence[str]:
        """Return all names."""
        ...

    def list_states(self, names: Sequence[str]) -> Sequence[OperatorState]:
        """Return the states of these operators, or of the first `MAX_LISTED` if each needs an analysis."""
        ...

    def get_report(self, name: str, *, refresh: bool = False) -> LatestReport:
        """Return the last report."""
        ...

    def forecast(self, name: str, settings: Mapping[str, str]) -> WhatIf:
        """Simulate the load with other settings, given as for `parse_candidate`."""
        ...

    def get_last_change(self, name: str, changed_at: float | None) -> LastChange:
        """Compare before and after the last change, or the one at a Unix time."""
        ...
