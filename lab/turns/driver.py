"""Runs the trial in the lab: hold the operator up, act, let it go on, and record what it then does."""

import itertools
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from fakes.processes import LabError
from lab.admission import limit_admission
from lab.binaries import KubeRayRelease, toolbox
from lab.cluster import NAMESPACES, Cluster
from lab.laboratory import laboratory
from lab.pod_starts import let_pods_drain
from lab.ray_objects import PLURALS
from lab.scenario import OperatorSettings, Rule, Webhook
from lab.shift import inputs
from lab.shift.driver import PlatformControlPlane
from lab.shift.infrastructure import WRITES, Infrastructure
from lab.shift.users import Users
from lab.turns.case import UNWATCHED, Action, Case, get_case_name
from lab.turns.changes import ChangeFinder
from lab.turns.run import IDLE_SECONDS, LIVE, Hold, Round, Run
from lab.turns.watchers import LiveWatchers
from lab.workload import Workload

_CONCURRENCY: Final = 3
_CROWD: Final = NAMESPACES[0]
"""The namespace of the objects that occupy the workers."""
_CROWD_RULE: Final = Rule(methods=WRITES, path=f"/namespaces/{_CROWD}/(?:ray|pods|services)", delay_ms=12_000.0)
_OUTAGE_RULE: Final = Rule(methods=WRITES, status=500)
_POLICY_ENGINE: Final = Webhook(seconds_per_pod=0.001, at_a_time=_CONCURRENCY, timeout_seconds=10)
_HELD_SECONDS: Final = 20.0
_RECOVERING_SECONDS: Final = 4.0
_RESUME_SECONDS: Final = 20.0
"""Longer than a dead operator's lease, and than a write for the crowd."""
_QUIET_SECONDS: Final = 12.0
"""Four of the operator's longest polls."""
_MAX_SETTLE_SECONDS: Final = 240.0


class Trial(NamedTuple):
    """What to run; without ``is_live`` only the inputs are recorded."""

    seed: int
    release: KubeRayRelease
    cases: Sequence[Case]
    holds: Sequence[Hold]
    is_live: bool
    baseline: Path | None


def run_trial(trial: Trial, folder: Path, say: Callable[[str], None]) -> None:
    """Run a trial into a new folder.

    Raises:
        LabError: a part of the lab does not start.
    """
    folder.mkdir(parents=True)
    with laboratory(toolbox(), say, keep=folder / "lab", plane=PlatformControlPlane) as lab, ExitStack() as stack:
        let_pods_drain(lab)
        stack.enter_context(limit_admission(lab.cluster, _POLICY_ENGINE, None))
        namespaces = {case.namespace for case in trial.cases}
        for namespace in namespaces:
            lab.cluster.post("/api/v1/namespaces", {"metadata": {"name": namespace}})
        watched = ",".join(sorted({_CROWD, *namespaces} - {UNWATCHED}))
        args = ("--use-kubernetes-proxy=true", f"--watch-namespace={watched}")
        settings = OperatorSettings(release=trial.release, concurrency=_CONCURRENCY, qps=1000, burst=2000, args=args)
        infrastructure = Infrastructure(lab, settings)
        stack.callback(infrastructure.close)
        operator = infrastructure.operator
        recorder = inputs.InputRecorder(lab.cluster, {"operator": operator.metrics}, folder / "inputs")
        stack.callback(recorder.stop)
        (folder / "inputs" / inputs.LOG).hardlink_to(operator.log)
        watchers = LiveWatchers(lab, operator, folder / LIVE, trial.baseline) if trial.is_live else None
        cases = {get_case_name(case.namespace, case.name): case.description for case in trial.cases}
        run = Run(trial.seed, trial.release, cases, problems=recorder.problems)
        driver = _Driver(lab.cluster, infrastructure, watchers, folder / "inputs", run.problems)
        driver.prepare(trial.cases)
        for number, hold in enumerate(trial.holds):
            say(f"round {number + 1} of {len(trial.holds)}: {hold}")
            actions = [(case, case.rounds[number]) for case in trial.cases if number < len(case.rounds)]
            run.rounds.append(driver.take_round(hold, actions))
    inputs.compress(folder / "inputs", operator.log)
    shutil.rmtree(folder / "lab" / "etcd")
    run.write(folder)


class _Driver:
    def __init__(
        self,
        api: Cluster,
        infrastructure: Infrastructure,
        watchers: LiveWatchers | None,
        folder: Path,
        problems: list[str],
    ) -> None:
        self._api = api
        self._infrastructure = infrastructure
        self._watchers = watchers
        self._folder = folder
        self._problems = problems
        self._finder = ChangeFinder()
        self._event_count = 0

    def prepare(self, cases: Sequence[Case]) -> None:
        for number in range(max(len(case.preparations) for case in cases)):
            self._act((case, case.preparations[number]) for case in cases if number < len(case.preparations))
            self._settle()

    def take_round(self, hold: Hold, actions: Iterable[tuple[Case, Action]]) -> Round:
        with {"stopped": self._stop, "saturated": self._saturate, "outage": self._fail_writes}[hold]():
            self._act(actions)
            # The garbage collector and the nodes finish their part, so that all later changes are the operator's.
            self._settle(_QUIET_SECONDS / 2.0)
            restart = time.time()
            if self._watchers is not None:
                self._watchers.restart()
            held = self._ask_after(_HELD_SECONDS)
        recovering = self._ask_after(_RECOVERING_SECONDS)
        time.sleep(_RESUME_SECONDS)
        if hold == "outage":
            Users(self._api).wake_all()
        self._settle()
        return Round(hold, restart, held, recovering, self._ask_after(IDLE_SECONDS))

    @contextmanager
    def _stop(self) -> Iterator[None]:
        self._infrastructure.kill_operator()
        yield
        self._infrastructure.revive_operator()

    @contextmanager
    def _fail_writes(self) -> Iterator[None]:
        self._infrastructure.add_rule(_OUTAGE_RULE)
        yield
        self._infrastructure.remove_rule(_OUTAGE_RULE)

    @contextmanager
    def _saturate(self) -> Iterator[None]:
        """Fill each controller's queue with objects whose writes are slow."""
        self._infrastructure.add_rule(_CROWD_RULE)
        numbers = range(6 * _CONCURRENCY)
        crowd = [
            Workload(self._api, kind, _CROWD, f"{kind.lower()}-{number}") for kind in PLURALS for number in numbers
        ]
        for workload in crowd:
            workload.create(0)
        yield
        self._infrastructure.remove_rule(_CROWD_RULE)
        for workload in crowd:
            workload.delete()

    def _act(self, actions: Iterable[tuple[Case, Action]]) -> None:
        for case, action in actions:
            try:
                action(Workload(self._api, case.kind, case.namespace, case.name))
            except LabError as error:
                self._problems.append(f"{get_case_name(case.namespace, case.name)}: {error}")

    def _ask_after(self, seconds: float) -> float:
        time.sleep(seconds)
        now = time.time()
        if self._watchers is not None:
            self._watchers.ask(now)
        return now

    def _settle(self, quiet_seconds: float = _QUIET_SECONDS) -> None:
        """Wait until no case has changed for some time."""
        began = last = time.time()
        while (seconds := last + quiet_seconds - time.time()) > 0.0:
            if last > began + _MAX_SETTLE_SECONDS:
                self._problems.append(f"objects still changed after {_MAX_SETTLE_SECONDS:.0f} s")
                return
            time.sleep(seconds)
            events = list(itertools.islice(inputs.read_watches(self._folder), self._event_count, None))
            self._event_count += len(events)
            last = max([last, *(change.time for change in self._finder.find(events) if change.case != _CROWD)])
