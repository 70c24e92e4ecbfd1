"""`AdviceInputs` holds everything from which `decision.advise` chooses settings, apart from its own last decision.

For example, the inputs of a report may say: the operator runs with 1 worker and QPS 100 (`target`), a burst of 60
RayJobs was late last night (`loads`), nothing waits now (`backlog` is None), and the user has not yet applied the 10
workers that were recommended (`unapplied`).
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from advisor.advice.changes import HarmfulChange, MeasuredChange
from advisor.advice.loads.backlog import Backlog
from advisor.advice.loads.findings import Findings
from advisor.advice.loads.kept import KeptLoad, is_doubtful_with, is_served_with
from advisor.advice.patches import Target
from advisor.advice.search import Model
from advisor.advice.server.rows import SAME_FACTOR
from advisor.advice.values import list_likely_cpu_limits
from advisor.model.advice import Capacity, Cut, Day, JobRisk, MemoryKill, RolloutTrial, Slowdown, SlowProbe
from advisor.model.finding import FindingCode
from advisor.model.incident import Objective
from advisor.model.inputs.change import get_new_values, get_old_values, has_added_workers
from advisor.model.inputs.policy import Policy
from advisor.model.readiness import Costs
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues
from advisor.model.webhooks import MeasuredWebhook

if TYPE_CHECKING:
    from advisor.simulator.fitting.calibration import RandomSource


@dataclass(frozen=True, slots=True, kw_only=True)
class AdviceInputs:
    """The inputs of `advise`."""

    target: Target  # the operator, with the settings that it runs with now
    findings: Findings
    objective: Objective
    policy: Policy
    # The source of the simulator's random numbers. If it is None, all loads are predicted by formulas. Formulas are
    # also used in a quick analysis, and for a load that the simulator has not reproduced (`LoadModel.simulated`).
    random: "RandomSource | None" = None
    # The hardest loads that were seen, the hardest first. They may have run with other settings than the present ones.
    loads: Sequence[KeptLoad] = ()
    # The model of a load that the user describes for a what-if run. Such a load was never measured.
    planned: Model | None = None
    # For each setting, the only values that the search may try, in rising order. Only what-if runs give such values.
    # For a setting that has none, the policy and the size of one step decide (`bounds.list_allowed`).
    candidates: Mapping[SettingName, Sequence[float]] = field(default_factory=dict)
    # Earlier changes of the settings with their measured effects, the newest first. A change whose effect has not been
    # measured yet is left out, and so is one that is older than `ChangeRules.memory_seconds`.
    changes: Sequence[MeasuredChange] = ()
    # The last change of the settings, if the ongoing problem began with it, or if it was measured to do worse and the
    # latest comparison still shows a longer delay and a late load. The latter does not hold for added workers.
    harmful: HarmfulChange | None = None
    # Lowered settings that had served. It is passed on to the next analysis; `harmful` says when to undo it.
    cut: Cut | None = None
    # The latest kill for memory, also from before this observation. It is passed on to the next analysis.
    memory_kill: MemoryKill | None = None
    # The same for a page /metrics that was too slow for the liveness probe.
    slow_probe: SlowProbe | None = None
    # The admission webhooks that can see Ray's Pods; None if their configurations have not been read.
    webhooks: tuple[MeasuredWebhook, ...] | None = None
    # Without the configurations: those that the API server's metrics show, each with a load and an assumed timeout.
    inferred_webhooks: tuple[MeasuredWebhook, ...] = ()
    # How well the objective was met on each day, the oldest day first. The days are only passed on to the
    # recommendation, and decide nothing.
    days: tuple[Day, ...] = ()
    # The values that the last recommendation needed are divided between the next two fields. The operator has reached
    # those in `applied`, and has not yet reached those in `unapplied`. `advise` fills in both fields.
    # A setting can be in both: if the user has raised the workers to 10 for a late load and 16 are needed now,
    # `applied` has the 10 and `unapplied` has the 16. A setting that cannot be seen counts as applied once the needed
    # values that can be seen are all reached, provided that there is such a value. Both fields stay empty if the
    # objective has changed since the last recommendation.
    applied: SettingValues = field(default_factory=SettingValues)
    unapplied: SettingValues = field(default_factory=SettingValues)
    needed_since: float = 0.0  # the Unix time since which those values have been recommended
    # The work that fills the reconcile workers now: late requests queue behind it, or it has nearly filled the workers
    # for several minutes. It is None without such work, and also while requests are late because the operator is down
    # or its writes fail. If nothing is late, `advise` keeps the backlog only if it is rising, or if a needed value is
    # not applied yet.
    backlog: Backlog | None = None
    # The Pods before and after the last rollout, if that met a backlog. They are only passed on to the recommendation,
    # for the verdict on that change.
    trial: RolloutTrial | None = None
    # The capacity that the observations of the API server show (`advisor.advice.server`).
    capacity: Capacity | None = None
    # Whether those observations show a server that has become slower. It is only passed on, and changes no value.
    slowdown: Slowdown | None = None
    # What this observation shows of the platform's usual object; None if the operator is not KubeRay. `advise`
    # adds what earlier analyses have measured.
    costs: Costs | None = None
    # Whether a late or restarting operator can fail jobs. It is only passed on, and decides nothing.
    job_risk: JobRisk | None = None
    # The longest operator delay of the last minutes; None if the delay was not measured.
    recent_delay_seconds: float | None = None
    # Whether to skip all simulations and searches. They take seconds, which would hold up the report of an incident. A
    # backlog still gets its values, which come from a formula. Settings that have served a load, a step to the API
    # server's capacity and a try need no search either.
    is_quick: bool = False

    @property
    def present(self) -> SettingValues:
        """The values that the operator runs with now."""
        return self.target.settings.values

    @property
    def bounding_webhooks(self) -> list[MeasuredWebhook]:
        """The webhooks that were read, or else the inferred ones that fail open; without those that are exempt."""
        webhooks = self.webhooks or [known for known in self.inferred_webhooks if known.webhook.is_failing_open]
        return [known for known in webhooks if known.webhook.name not in self.policy.exempt_webhooks]

    @property
    def unanswered_kill(self) -> MemoryKill | None:
        """The latest kill for memory, if the limit is known and has not risen since."""
        kill = self.memory_kill
        return kill if kill is not None and self.present.get_limit(SettingName.MEMORY) <= kill.limit_bytes else None

    @property
    def unanswered_probe(self) -> SlowProbe | None:
        """The latest slow probe, unless the CPU limit has risen since."""
        probe = self.slow_probe
        if probe is None or probe.limit_cores is None:
            return probe
        return probe if self.present.get_limit(SettingName.CPU) <= probe.limit_cores else None

    @property
    def is_measuring_rollout(self) -> bool:
        """Whether there is a backlog, and the present settings still get time to show their effect on it."""
        return self.backlog is not None and self.backlog.awaits_effect

    @property
    def is_in_time(self) -> bool:
        """Whether there is no backlog now, and measurements show that the present settings serve every kept load.

        Sometimes the last run of a load with these settings is doubtful: its data leaves open whether it was in time.
        Such a run must not count as the fix of a late load, nor withdraw a recommendation. So it makes the result false
        if that load was ever late, or if a recommended value is not applied yet. Without a backlog and without kept
        loads, the result is true.
        """
        if self.backlog is not None:
            return False
        present = self.present
        for kept in self.loads:
            needs_proof = kept.load.worst.is_late or bool(self.unapplied)
            if needs_proof and is_doubtful_with(kept.load, present):
                return False
        return all(is_served_with(kept.load, present) for kept in self.loads)

    @property
    def valid_changes(self) -> list[MeasuredChange]:
        """The earlier changes of settings whose values are not recommended again if they made things worse.

        A change to fewer workers always counts. Of the others, three kinds are left out:

        - A change from before the API server's capacity last rose. 32 workers that overloaded a webhook may do well
          once that webhook has more replicas.
        - A change that was rolled out during a backlog, and judged by the rate of Pods before and after the rollout.
          That measurement gives the API server's capacity, which is a more exact bound.
        - More workers that met a slow or full API server. Only its failures show whether they were too many.
        """
        return [change for change in self.changes if not self._is_up_to_server(change)]

    def _is_up_to_server(self, change: MeasuredChange) -> bool:
        if get_new_values(change.settings).workers < get_old_values(change.settings).workers:
            return False
        if change.time < max((kept.load.capacity_rose_at or 0.0 for kept in self.loads), default=0.0):
            return True
        has_met_server = self.capacity is not None or change.comparison.after.primary is FindingCode.API_SERVER_SLOW
        return change.comparison.trial is not None or (has_met_server and has_added_workers(change.settings))

    def may_be_at_unknown_limit(self, used_cores: float) -> bool:
        """Whether the operator's CPU limit is unknown, and a use of some cores is about what a likely limit allows.

        The use must be within `SAME_FACTOR` of one of `list_likely_cpu_limits`. A recommended limit is only likely once
        it counts as applied.
        """
        if self.present.is_known(SettingName.CPU):
            return False
        likely_limits = list_likely_cpu_limits(self.applied)
        return any(limit / SAME_FACTOR <= used_cores <= SAME_FACTOR * limit for limit in likely_limits)
