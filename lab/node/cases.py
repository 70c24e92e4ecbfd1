"""The node's cases as data, and the checks of a report against them.

A case is one YAML file in ``cases/``; ``lab/README.md`` describes its keys.
"""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
import yaml

from fakes.paths import ROOT
from fakes.processes import LabError

RECORDINGS: Final = ROOT / "tests" / "data" / "node"
NAMESPACE: Final = "team-a"
_CASES: Final = Path(__file__).parent / "cases"
_READ_VERBS: Final = frozenset({"get", "list", "watch"})
_NOT_STORED: Final = frozenset({"portforward", "selfsubjectaccessreviews"})
"""Creating these stores nothing: it opens a connection or checks a permission."""
_SETTINGS: Final = ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes")


class _Record(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A YAML mapping that rejects unknown keys."""


class RayObject(_Record, frozen=True, kw_only=True):
    """A small Ray object named ``demo``.

    Each mapping overrides keys of the part that it is named after.
    """

    kind: str = "RayCluster"
    spec: dict[str, Any] = {}
    cluster: dict[str, Any] = {}
    worker_group: dict[str, Any] | None = None
    """None means no workers."""
    autoscaler: dict[str, Any] | None = None
    """None means no autoscaler."""
    submitter_container: dict[str, Any] = {}
    submitter_sidecars: tuple[dict[str, Any], ...] = ()
    head_pod: dict[str, Any] = {}
    head_container: dict[str, Any] = {}
    head_params: dict[str, str] = {}


class Step(_Record, frozen=True, kw_only=True):
    """One action.

    With ``until``, the command is repeated until its output matches that regular expression; no output may match
    ``never``.
    """

    ray: RayObject | None = None
    apply: dict[str, Any] | None = None
    run: str = ""
    until: str = ""
    never: str = ""


class ExpectedReason(_Record, frozen=True, kw_only=True):
    """The report's first reason.

    ``object`` and ``message`` are regular expressions; ``link`` is the link that ``why`` marks.
    """

    kind: str
    object: str
    message: str
    link: str = "head"
    is_ordinary_wait: bool = False
    """Waiting for room on a node is reported without a warning."""


class ExpectedAnswer(_Record, frozen=True, kw_only=True):
    """The answer of ``why``; ``texts`` are regular expressions that its words must match, and ``never`` must not."""

    state: str = "blocked"
    link: str
    reason: str | None = None
    texts: tuple[str, ...] = ()
    never: tuple[str, ...] = ()


class Case(_Record, frozen=True, kw_only=True):
    """Steps on the node, and the expected report.

    Without ``expected``, the report must have no warning.
    """

    description: str
    before: tuple[Step, ...] = ()
    meanwhile: tuple[Step, ...] = ()
    after: tuple[Step, ...] = ()
    observe_seconds: int | None = None
    expected: ExpectedReason | None = None
    why: ExpectedAnswer | None = None
    """If ``why`` sees more than the report, or less."""
    finding: str = ""
    """A warning, if the fault is the operator's load and not a reason."""
    is_lean: bool = False
    """Only the round trip is made: ``why``, and kubectl's output."""
    image: str = "ray"
    runs_on_old_ray: bool = False
    """Adds the case NAME-old-ray."""
    may_raise: tuple[str, ...] = ()
    """Settings that the advice may raise, because that fixes the fault."""
    requests: tuple[str, ...] = ()
    """Subresources that the command line must have used."""
    paste_namespace: str = NAMESPACE
    """Where a user would run kubectl to see the fault."""

    @property
    def expected_answer(self) -> ExpectedAnswer | None:
        """What ``why`` must say; None for a healthy object."""
        if self.why or not self.expected:
            return self.why
        return ExpectedAnswer(link=self.expected.link, reason=self.expected.kind, texts=(self.expected.message,))

    @property
    def has_report(self) -> bool:
        """False for a lean case, and if only ``why`` reads what shows the fault, such as Ray's dashboard."""
        return not self.is_lean and bool(self.expected or self.finding or not self.why)

    @property
    def ray_object(self) -> str:
        """The Ray object as kubectl names it."""
        return next(f"{step.ray.kind.lower()}/demo" for step in (*self.before, *self.meanwhile) if step.ray)


def load_cases(names: Sequence[str] = (), folder: Path = _CASES) -> dict[str, Case]:
    """Read the named cases, or all.

    Raises:
        LabError: a name is unknown, or a file is invalid.
    """
    cases = {}
    for path in sorted(folder.glob("*.yaml")):
        try:
            cases[path.stem] = case = msgspec.convert(yaml.load(path.read_bytes(), yaml.CSafeLoader), Case)
        except (yaml.YAMLError, msgspec.ValidationError) as error:
            raise LabError(f"{path}: {error}") from error
        if case.runs_on_old_ray:
            cases[f"{path.stem}-old-ray"] = msgspec.structs.replace(case, image="old-ray")
    if unknown := [name for name in names if name not in cases]:
        raise LabError(f"no case {unknown[0]}; there are: {', '.join(cases)}")
    return {name: cases[name] for name in names or cases}


def check_report(case: Case, report: Mapping[str, Any]) -> list[str]:
    """Return the faults in a case's JSON report."""
    faults = [
        f"advises to {report['advice'][setting]['direction']} {setting}"
        for setting in _SETTINGS
        if report["advice"][setting]["direction"] in (("lower",) if setting in case.may_raise else ("raise", "lower"))
    ]
    reasons = report.get("reasons", [])
    warnings = [finding["code"] for finding in report["findings"] if finding["severity"] != "info"]
    if case.finding:
        return faults + ([] if case.finding in warnings else [f"warns of {warnings}, not of {case.finding}"])
    if case.expected is None:
        faults += [f"warns of {code}" for code in warnings]
        return faults + [f"gives the reason {reason['kind']}: {reason['message']}" for reason in reasons]
    is_over = bool(reasons and reasons[0].get("has_failed"))
    if not warnings and not is_over and not case.expected.is_ordinary_wait:
        faults.append(f"has no warning: {report['verdict']}")
    return faults + (_check_reason(case.expected, reasons[0]) if reasons else ["gives no reason"])


def _check_reason(expected: ExpectedReason, reason: Mapping[str, Any]) -> list[str]:
    faults = []
    if reason["kind"] != expected.kind:
        faults.append(f"the first reason is {reason['kind']}, not {expected.kind}")
    if not any(re.fullmatch(expected.object, name) for name in reason["objects"]):
        faults.append(f"the first reason is about {reason['objects']}, not {expected.object!r}")
    if not re.search(expected.message, reason["message"]):
        faults.append(f"the first reason says {reason['message']!r}, not {expected.message!r}")
    return faults


def check_audit_log(case: Case, lines: Iterable[str], user: str) -> list[str]:
    """Return faults for attempted writes and for missing expected requests."""
    faults, used = set(), set()
    for event in map(json.loads, lines):
        target = event.get("objectRef", {})
        subresource = target.get("subresource", "")
        name = event["user"]["username"]
        if event["verb"] not in _READ_VERBS and (subresource or target.get("resource")) not in _NOT_STORED:
            faults.add(f"{name} tried to {event['verb']} {event['requestURI']}")
        if name == user:
            used.add(subresource)
    faults |= {f"{user} never requested {name or 'an object'}" for name in {"", *case.requests} - used}
    return sorted(faults)
