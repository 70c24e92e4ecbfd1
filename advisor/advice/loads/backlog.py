"""The present backlog, as the advice needs it. `advisor.analysis.backlog_finding` measures it."""

from typing import Final, NamedTuple

import msgspec

from advisor.advice.loads.load import Load
from advisor.delay.work import ACTING_SECONDS, Work
from advisor.model.advice import Writes
from advisor.model.inputs.policy import Policy

_CLEARING_SECONDS: Final = 120.0
"""The time within which new settings should serve what waits. Objects wait longer than that for the rollout itself, so
further workers would hardly shorten their waits."""
_SOON_SECONDS: Final = ACTING_SECONDS + _CLEARING_SECONDS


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

    def count_needed_workers(self, policy: Policy) -> float:
        """Return the workers that this work needs, if the client limiter and the CPU limit do not hold them up."""
        work = self.work
        lasting_workers = max(work.arriving_workers, work.polling_workers) / policy.target_utilisation
        # The queue of polled objects is no extra work: it is gone as soon as there are enough workers for the polls.
        clearing_workers = 0.0 if work.is_filled_by_polls else work.count_clearing_workers(_CLEARING_SECONDS)
        return (lasting_workers + clearing_workers) * self.working_share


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
    is_inherited: bool = False  # whether it began before the present settings had settled, or in an outage
    is_measured: bool = True  # whether the present process has worked on it for two minutes
    clearing_seconds: float | None = None  # as in the incident's outlook; None if the backlog does not drain
    has_priorities: bool = False  # whether a restart puts all waiting objects behind the new ones

    @property
    def awaits_effect(self) -> bool:
        """Whether the present settings get time to show what they do with a backlog that they have inherited.

        They get two minutes in any case. Then they stay if the backlog will be gone before another rollout could help.
        """
        clears_soon = self.clearing_seconds is not None and self.clearing_seconds <= _SOON_SECONDS
        return self.is_inherited and (clears_soon or not self.is_measured)

    def find_largest_demand(self, policy: Policy) -> Demand:
        """Return the work of the controller that needs most workers: one flag serves all controllers."""
        return max(self.demands, key=lambda demand: demand.count_needed_workers(policy))
