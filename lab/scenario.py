"""Scenarios: one YAML file each in ``scenarios/``, with the keys that lab/README.md describes."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, Literal

import msgspec
import yaml

from lab.binaries import KUBERAY_RELEASES, KubeRayRelease
from lab.verdicts import Answer

FOLDER: Final = Path(__file__).parent / "scenarios"
Direction = Literal["raise", "keep", "lower", "no-number", "any"]
_NAMESPACES: Final = ("team-a", "team-b", "team-c")


class ScenarioError(Exception):
    """A scenario cannot be read or run."""


class _Record(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A YAML mapping that rejects unknown keys."""


class OperatorSettings(_Record, frozen=True, kw_only=True):
    """The KubeRay release and its settings.

    With ``standby``, the recorded operator never becomes the leader.
    """

    release: KubeRayRelease = KUBERAY_RELEASES[-1]
    concurrency: int = 1
    qps: float = 100.0
    burst: int = 200
    cpu_limit_cores: float | None = None
    log_level: int | None = None
    args: tuple[str, ...] = ()
    standby: bool = False


class Existing(_Record, frozen=True, kw_only=True):
    """RayClusters that are ready before recording, named ``rc-000`` and so on."""

    clusters: int
    workers: int
    namespaces: tuple[str, ...] = ("team-a", "team-b")


class Rule(_Record, frozen=True, kw_only=True):
    """A fault for requests that match methods and path; see ``go/faultproxy``."""

    methods: tuple[str, ...] = ()
    path: str = ""
    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    status: int = 0
    probability: float = 1.0
    retry_after_seconds: int = 0
    seats: int = 0


class Dashboard(_Record, frozen=True, kw_only=True):
    """How the Ray dashboards behind the API server's service proxy answer."""

    delay_ms: float = 0.0
    job_status: str = "RUNNING"
    serve_applications: dict[str, Any] | None = None
    """The whole answer about Ray Serve's applications; None for one without any."""
    hanging: Rule | None = None
    """A further delay for the dashboards that its path matches."""
    answers_for_pods: bool = False
    """Whether requests through the proxy for Pods are answered too, as a RayService needs."""


class Faults(_Record, frozen=True, kw_only=True):
    """Faults between the operator and the API server; the first match applies."""

    rules: tuple[Rule, ...] = ()
    dashboard: Dashboard = Dashboard()


class Webhook(_Record, frozen=True, kw_only=True):
    """A real admission webhook for all new Pods, which reviews only ``at_a_time`` of them at the same time."""

    seconds_per_pod: float
    at_a_time: int
    timeout_seconds: int = 10
    failure_policy: Literal["Fail", "Ignore"] = "Fail"


class PriorityLevel(_Record, frozen=True, kw_only=True):
    """A real priority level for all service accounts; requests beyond its seats and its queue get a 429."""

    seats: int
    queue_length: int


class Create(_Record, frozen=True, kw_only=True):
    """Creates ``count`` objects, ``every_seconds`` apart, named ``PREFIX-000`` and so on."""

    count: int
    workers: int
    kind: Literal["RayCluster", "RayJob", "RayService"] = "RayCluster"
    prefix: str = "rc"
    namespaces: tuple[str, ...] = _NAMESPACES
    every_seconds: float = 0.0
    at_fixed_times: bool = False
    """Whether each is sent on time, even if earlier ones have no answer yet."""


class Scale(_Record, frozen=True, kw_only=True):
    """Sets the number of workers of the RayClusters named, ``NAMESPACE/NAME``."""

    clusters: tuple[str, ...]
    workers: int
    every_seconds: float = 0.0
    at_fixed_times: bool = False


class Nudge(_Record, frozen=True, kw_only=True):
    """Writes the next RayCluster's spec every ``every_seconds``.

    Every second write adds a worker.
    """

    seconds: float
    every_seconds: float


class Write(_Record, frozen=True, kw_only=True):
    """Clients that repeatedly write one annotation or label of RayClusters.

    Empty ``clusters`` means all existing ones. ``per_second`` is the rate of each writer.
    """

    seconds: float
    per_second: float
    field: Literal["annotations", "labels"]
    clusters: tuple[str, ...] = ()
    writers: int = 1
    in_background: bool = False
    """Whether the next step begins immediately."""


class Hold(_Record, frozen=True, kw_only=True):
    """Adds or releases a finalizer on a namespace's worker Pods.

    Deleted Pods stay Terminating while they have it.
    """

    namespace: str
    release: bool = False


class Part(_Record, frozen=True, kw_only=True):
    """Pauses, resumes, kills or restarts a component: kube-scheduler, kwok, operator, etc."""

    name: str
    do: Literal["pause", "resume", "kill", "restart"]


class Step(_Record, frozen=True, kw_only=True):
    """One load step; exactly one field must be set."""

    create: Create | None = None
    wait_ready_seconds: float | None = None
    scale: Scale | None = None
    nudge: Nudge | None = None
    write: Write | None = None
    hold: Hold | None = None
    part: Part | None = None
    faults: Faults | None = None
    sleep_seconds: float | None = None

    def action(self) -> tuple[str, Any]:
        """Return the name and value of the field that is set."""
        return next((key, value) for key in self.__struct_fields__ if (value := getattr(self, key)) is not None)

    def __post_init__(self) -> None:
        given = [key for key in self.__struct_fields__ if getattr(self, key) is not None]
        if len(given) != 1:
            raise ValueError(f"a step has exactly one key, not {len(given)}: {', '.join(given) or 'none'}")


class Expected(_Record, frozen=True, kw_only=True):
    """The right verdict, as in a recording's ``expected.json``."""

    primary: str
    also_accept: tuple[str, ...] = ()
    must_not: tuple[str, ...] = ()
    advice: dict[Literal["concurrency", "qps", "burst", "cpu_cores"], Direction] = {}

    def answer(self) -> Answer:
        """Convert to the ``Answer`` that reports are checked against."""
        return Answer(
            self.primary, self.also_accept, self.must_not, {str(name): wanted for name, wanted in self.advice.items()}
        )


class Scenario(_Record, frozen=True, kw_only=True):
    """The definition of one run.

    ``paused`` components are paused from before the operator starts until the run ends.
    ``more_releases`` names other KubeRay releases that get the same load; each is a scenario named ``NAME-RELEASE``.
    ``more_settings`` has other concurrency, QPS and burst for it; each is a scenario named ``NAME-cWORKERS-qQPS``.
    """

    description: str
    injected: str
    load: tuple[Step, ...]
    operator: OperatorSettings = OperatorSettings()
    more_releases: tuple[KubeRayRelease, ...] = ()
    more_settings: tuple[tuple[int, float, int], ...] = ()
    existing: Existing | None = None
    faults: Faults = Faults()
    webhook: Webhook | None = None
    priority_level: PriorityLevel | None = None
    bystander_every_seconds: float | None = None
    paused: tuple[str, ...] = ()
    before_seconds: float = 6.0
    after_seconds: float = 4.0
    interval_seconds: float = 2.0
    expected: Expected | None = None
    expected_on: dict[KubeRayRelease, Expected] = {}
    """In place of ``expected``, for those of ``more_releases`` that behave differently."""


def names(folder: Path = FOLDER) -> list[str]:
    """Return all scenario names, including release and settings variants.

    Raises:
        ScenarioError: a file is invalid.
    """
    return sorted(name for path in folder.glob("*.yaml") for name, _ in _read_variants(path))


def _read_variants(path: Path) -> Iterator[tuple[str, Scenario]]:
    """Yield each scenario of a file with its name."""
    scenario = _read(path)

    def change(**settings: Any) -> Scenario:
        return msgspec.structs.replace(scenario, operator=msgspec.structs.replace(scenario.operator, **settings))

    yield path.stem, scenario
    for release in scenario.more_releases:
        expected = scenario.expected_on.get(release, scenario.expected)
        yield f"{path.stem}-{release}", msgspec.structs.replace(change(release=release), expected=expected)
    for workers, qps, burst in scenario.more_settings:
        yield f"{path.stem}-c{workers}-q{qps:g}", change(concurrency=workers, qps=qps, burst=burst)


def load_scenario(name: str, folder: Path = FOLDER) -> Scenario:
    """Read a scenario.

    Raises:
        ScenarioError: the name is unknown, or the file is invalid.
    """
    for path in sorted(folder.glob("*.yaml")):
        if name.startswith(path.stem) and (found := dict(_read_variants(path)).get(name)):
            return found
    raise ScenarioError(f"no scenario {name}; there are: {', '.join(names(folder))}")


def _read(path: Path) -> Scenario:
    try:
        return msgspec.convert(yaml.load(path.read_text(encoding="utf-8"), yaml.CSafeLoader), Scenario)
    except (yaml.YAMLError, msgspec.ValidationError) as error:
        raise ScenarioError(f"{path}: {error}") from error
