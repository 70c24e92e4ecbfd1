"""The work that fills the operator's reconcile workers right now, and the number of workers that this work needs.

`advisor.analysis.backlog_finding` measures a `Backlog`, and `advisor.advice.backlog` chooses settings for it.

The workers have to serve what keeps arriving with some room to spare, and to clear what waits within
`_CLEARING_SECONDS`. Suppose that work for 3.5 workers arrives, and 840 worker-seconds wait in many small objects. The
arrivals then need 5 workers, and the waiting work needs 7 more:

>>> from advisor.delay.work import Waiting
>>> work = Work(arriving_workers=3.5, waiting=(Waiting(objects=420, seconds=2.0),))
>>> Demand(work, busy_workers=2.0, working_share=1.0, cpu_share=1.0).count_needed_workers(Policy())
12.0

If the workers now spend half of their time waiting for the client limiter, each piece of work takes half as long once
QPS is raised. Then half as many workers are enough:

>>> Demand(work, busy_workers=2.0, working_share=0.5, cpu_share=1.0).count_needed_workers(Policy())
6.0

`Demand.count_needed_workers` has the exceptions.
"""

from typing import Final, NamedTuple

import msgspec

from advisor.advice.loads.load import Load
from advisor.delay.work import ACTING_SECONDS, Work
from advisor.model.advice import Writes
from advisor.model.inputs.policy import Policy

_CLEARING_SECONDS: Final = 120.0
"""New settings should serve all waiting objects within this time. The objects wait longer than that until the new
settings are rolled out, so even more workers would hardly shorten their total wait. An object that alone needs more
than this time gets only one worker, because two workers never reconcile the same object."""
_SOON_SECONDS: Final = ACTING_SECONDS + _CLEARING_SECONDS
"""People need `ACTING_SECONDS` to act on a recommendation, and the new settings then need `_CLEARING_SECONDS` to clear
the backlog. So an inherited backlog (`Backlog.is_inherited`) that will be gone within this time anyway gets no further
rollout. This limit does not apply to other backlogs."""


class Demand(NamedTuple):
    """The work of one controller whose reconcile workers are all busy, or nearly so.

    While requests are late, that means that at least one of its objects waited for a free worker. While nothing is
    late, it means that its workers have reached the target utilisation.
    """

    work: Work
    busy_workers: float  # the mean number of its workers that were inside a reconcile
    # The share of the workers' busy time in which they wait for neither the client limiter nor the CPU quota.
    working_share: float
    # The share of the operator's CPU time that is spent on this work, and so grows if more of the work gets done.
    cpu_share: float

    @property
    def working_workers(self) -> float:
        """The number of workers that would get as much done if neither the client limiter nor the CPU quota held them.

        If 8 workers are busy, and wait for these limits for three quarters of their time, two would do:

        >>> Demand(Work(), busy_workers=8.0, working_share=0.25, cpu_share=1.0).working_workers
        2.0
        """
        return self.busy_workers * self.working_share

    def count_needed_workers(self, policy: Policy) -> float:
        """Return the workers that this work needs, provided that QPS and the CPU limit are high enough for them.

        The result is the sum of two parts, times ``working_share``. It is not rounded.

        - The workers for the lasting work, at the policy's target utilisation. The lasting work is the work that keeps
          arriving, or the polls of running objects if these need more workers. The two are not added.
        - The workers that clear the waiting work within `_CLEARING_SECONDS`, but at most one worker for each waiting
          object. This part is 0 if polls alone need more workers than the controller has.
        """
        work = self.work
        lasting_workers = max(work.arriving_workers, work.polling_workers) / policy.target_utilisation
        # The operator checks each running RayJob every few seconds, which is called a poll. If polls alone fill the
        # workers, the waiting objects are no extra work: their queue is gone once there are enough workers for polls.
        clearing_workers = 0.0 if work.is_filled_by_polls else work.count_clearing_workers(_CLEARING_SECONDS)
        return (lasting_workers + clearing_workers) * self.working_share


class Backlog(msgspec.Struct, frozen=True, kw_only=True):
    """Work that fills the reconcile workers now, with the figures of the last `TRIAL_SECONDS`.

    Usually requests are late because of this work. But there is also a backlog before anything is late, if lasting work
    keeps the workers nearly full. ``is_late`` is then false. For that, a controller's workers must have reached
    `policy.target_utilisation` in the last `TRIAL_SECONDS`, and must not have been much less busy in the periods before
    (see `advisor.analysis.backlog_finding`).

    The figures of a late backlog cover less than `TRIAL_SECONDS` if the backlog began, the operator restarted or an
    outage ended within that time.
    """

    # The Unix time at which the incident began, or the series of late requests if that is too mild for an incident. It
    # is several periods of `TRIAL_SECONDS` before the last scrape if nothing is late.
    since: float
    load: Load  # the last `TRIAL_SECONDS` as a load; its rulings say which settings can help
    # The work of each controller whose workers are full, and are set by the concurrency flag. It is never empty.
    demands: tuple[Demand, ...]
    # The creations of Pods; None if there were too few to measure.
    writes: Writes | None = None
    # API requests a second for the kind of object that gets most, since QPS limits each kind separately. If `writes` is
    # known, this is its rate of Pods. Otherwise it is the result of `usage.measure_used_qps`, or 0 if that is None.
    used_qps: float
    used_cores: float
    is_late: bool = True
    # Whether the workers' busy time has grown clearly over the last few periods of `TRIAL_SECONDS`, and has neither
    # fallen nor levelled off. It is always false while requests are late.
    is_rising: bool = False
    # Whether the present settings may not be the cause: the incident began before the operator's last restart, or
    # before an outage ended, or the last rollout is less than `TRIAL_SECONDS` old. It is always false if nothing is
    # late.
    is_inherited: bool = False
    # Whether the operator's present process has worked on the backlog for `TRIAL_SECONDS` without an outage, so that
    # the rates are reliable. It is always true if nothing is late.
    is_measured: bool = True
    # The time until the backlog will be gone, as in the incident's outlook; None if the outlook names no such time, as
    # for a backlog that is not shrinking. Without an outlook it is None too, except for a late backlog that is less
    # than `backlog_finding._YOUNG_SECONDS` old and not inherited. Such a backlog gets the time that its waiting work
    # takes. It is always None if nothing is late.
    clearing_seconds: float | None = None
    # Whether the operator has a priority queue, in which a restart puts all waiting objects behind the new ones.
    has_priorities: bool = False
    has_starved_objects: bool = False  # running objects get no polls; that counts as late, even if no request is

    @property
    def awaits_effect(self) -> bool:
        """Whether to recommend nothing new yet, because the present settings have only taken over this backlog.

        That applies only if the backlog ``is_inherited``: it is from before the last restart or outage, or the last
        rollout is less than `TRIAL_SECONDS` old. The present settings always get `TRIAL_SECONDS` of work on such a
        backlog to show their effect (``is_measured``). After that the result stays true only if the backlog will be
        gone within `_SOON_SECONDS`, since another rollout would not be quicker. For a backlog that is not inherited,
        the result is false.
        """
        if not self.is_inherited:
            return False
        if not self.is_measured:
            return True
        return self.clearing_seconds is not None and self.clearing_seconds <= _SOON_SECONDS

    def find_largest_demand(self, policy: Policy) -> Demand:
        """Return the work of the controller that needs the most workers.

        A single flag sets the concurrency of all controllers, so that controller decides its value.
        """
        return max(self.demands, key=lambda demand: demand.count_needed_workers(policy))
