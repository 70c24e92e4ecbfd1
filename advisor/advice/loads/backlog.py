"""The present backlog, as the advice needs it. `advisor.analysis.backlog_finding` measures it."""

from typing import NamedTuple

import msgspec

from advisor.advice.loads.load import Load
from advisor.delay.work import Work
from advisor.model.advice import Writes


class Demand(NamedTuple):
    """The work of one controller whose workers are full."""

    work: Work
    busy_workers: float
    working_share: float  # of their busy time, the part in which they wait for neither the limiter nor the CPU quota
    cpu_share: float  # of the operator's CPU time, the part that grows with this work

    @property
    def working_workers(self) -> float:
        """The workers that would get as much done without those waits."""
        return self.busy_workers * self.working_share


class Backlog(msgspec.Struct, frozen=True, kw_only=True):
    """Work that fills the workers now, with the figures of its last two minutes.

    Usually requests are late behind it. It also exists before that, when lasting work has nearly filled the workers.
    """

    since: float  # Unix time
    load: Load  # has the findings of those minutes, which say which settings can help
    demands: tuple[Demand, ...]  # at least one
    writes: Writes | None = None  # its creations of Pods; None if it had too few
    used_qps: float  # API requests a second to the busiest bucket of the client limiter, usually that of Pods
    used_cores: float
    is_late: bool = True
    is_rising: bool = False  # whether the work has grown during the last minutes; only while nothing is late
    is_inherited: bool = False  # whether it began before the present process, or in an outage that is over
    is_measured: bool = True  # whether the present process has worked on it for two minutes
    clearing_seconds: float | None = None  # as in the incident's outlook; None if the backlog does not drain
    has_priorities: bool = False  # whether a restart puts all waiting objects behind the new ones
