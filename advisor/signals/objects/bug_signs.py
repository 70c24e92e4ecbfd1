"""Finds the known bugs whose signs an input shows.

A sign is a line of text: a pasted line, or one that this module writes about an object, a reason or a finding.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final, TypeAlias

from advisor.knowledge.command_line import flag_values, get_verbosity, without_program
from advisor.knowledge.known_bugs import BUGS, RELEASES, Bug
from advisor.knowledge.logs import VERBOSE_LEVEL, VERBOSE_QUEUE_MESSAGE
from advisor.knowledge.profiles import KUBERAY
from advisor.knowledge.versions import NEWEST_TAGS, VERSIONS, parse_release
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import RAY_KINDS, KnownBug, Reason
from advisor.model.report import Report

Signs: TypeAlias = Mapping[str, str]
"""Lines by the name of the RayJob, RayService or RayCluster that they are about; those of "" are about all."""

_MAX_LINE_BYTES: Final = 4000
_LASTING_SECONDS: Final = 360.0
"""Longer than the time limits of 300 s with which several bugs were fixed."""
_MANY_SUSPENDED: Final = 20
_VERSION: Final = re.compile(
    r"(?:kuberay/operator:|kuberay-operator(?:[-:/]| --version[ =])|kuberay_version=|kuberay-version\"?: +\"?"
    r"|(?i:kuberay(?:[ -]operator)?(?: version| chart)?(?: is|:)? ))v?([01]\.\d{1,2}(?:\.\d{1,2})?)(?![.\d]*\d)"
)
_LOGGED_JOB: Final = re.compile(r'"RayJob": ?\{"name": ?"([^"]+)"')
_QUEUE_DUMP: Final = re.compile(rf'"msg": ?"{VERBOSE_QUEUE_MESSAGE}"|\t{VERBOSE_QUEUE_MESSAGE}\t')
_POD_GROUP: Final = re.compile(r"ray-(.+)-pg")


def list_object_signs(changes: Collection[ObjectChange], now: float, *, is_timed: bool = True) -> dict[str, str]:
    """Return the signs of objects at a Unix time; without ``is_timed``, every state counts as lasting."""
    owners = {change.name: _get_parent(change) for change in changes if change.kind == "RayCluster"}
    lines: dict[str, dict[str, None]] = {}
    for change in changes:
        parent = _get_parent(change)
        own = lines.setdefault(owners.get(parent, parent), {})
        own.update(dict.fromkeys(_describe(change, now - _LASTING_SECONDS if is_timed else None)))
    if Counter((change.kind, change.state) for change in changes)["RayJob", "Suspended"] >= _MANY_SUSPENDED:
        lines.setdefault("", {})["many RayJobs are suspended"] = None
    return {name: "\n".join(own) for name, own in lines.items() if own}


def list_log_signs(lines: Iterable[bytes]) -> Iterator[str]:
    """Yield a log's errors, crashes and lines of RayJobs; searching the rest would take too long."""
    for line in lines:
        if b'"RayJob"' in line or b'"error"' in line or not line.startswith(b"{"):
            yield line[:_MAX_LINE_BYTES].decode(errors="replace")


def _get_parent(change: ObjectChange) -> str:
    group = _POD_GROUP.fullmatch(change.name) if change.kind == "PodGroup" else None
    return group[1] if group else change.cluster or (change.owner or "").partition("/")[2] or change.name


def _is_lasting(since: float | None, long_ago: float | None) -> bool:
    return long_ago is None or (since is not None and since < long_ago)


def _describe(change: ObjectChange, long_ago: float | None) -> Iterator[str]:
    details = change.details or RayDetails()
    for statement in change.statements:
        yield f"statement {' '.join(statement.text.split())}{', lasting' * _is_lasting(statement.since, long_ago)}"
    if change.kind not in RAY_KINDS:
        if change.node_type == "head" and any(
            statement.reason == "Evicted" and long_ago is not None and _is_lasting(statement.since, long_ago)
            for statement in change.statements
        ):
            yield "head has stayed Failed"
        if change.phase == "Succeeded" and change.node_type is None and change.kind == "Pod":
            yield "submitter has completed"
        return
    is_unchanged = _is_lasting(details.written_at, long_ago)
    if change.kind == "RayJob":
        yield f"RayJob {change.state}, job {details.work_state}, {details.submission_mode},{' lasting' * is_unchanged}"
    elif change.kind == "RayService":
        if details.queue and not details.is_suspended and is_unchanged:
            yield "RayService has stayed resumed"
    elif details.is_suspended:
        yield "RayCluster is suspended"
    elif change.state != "ready" and 0 < (change.desired or 0) < (change.ready_workers or 0) == details.workers:
        yield "RayCluster has all its workers, more than its status desires"


def _find_version(text: str) -> str | None:
    """Return the release of KubeRay that a pasted text names; None unless it names just one."""
    named = set(_VERSION.findall(text))
    named -= {short for short in named if any(other.startswith(f"{short}.") for other in named)}
    if not named:  # a stack trace has the version of controller-runtime
        runtimes = set(re.findall(r"controller-runtime@v([\d.]+)", text))
        named = {version.series for version in VERSIONS if version.controller_runtime in runtimes}
    if not named and re.search(r"\sreconciling Ray(?:Job|Cluster)\s", text):
        return "0.6"  # stands for all releases up to 1.0, which logged that
    return named.pop() if len(named) == 1 else None


def find_report_bugs(report: Report, signs: Signs, arguments: Sequence[str]) -> tuple[KnownBug, ...]:
    """Return the bugs that fit a report and the signs of its input."""
    if not report.settings.is_kuberay:
        return ()
    lines = [f"argument {argument}" for argument in arguments]
    lines += [f"finding {found.code} {found.subject}" for found in report.findings if found.severity != "info"]
    # That of a RayCluster may be long because it creates Pods.
    longest = (report.figures.get(f"controllers.{name}.longest_running_seconds") for name in KUBERAY.external_callers)
    if any(figure is not None and figure.value > _LASTING_SECONDS for figure in longest):
        lines.append("a reconcile does not end")
    verbosity = get_verbosity(flag_values(without_program(tuple(arguments))))
    if verbosity >= VERBOSE_LEVEL or _QUEUE_DUMP.search(signs.get("", "")):
        lines.append("the operator logs its queue")
    joined = {**signs, "": "\n".join((signs.get("", ""), *lines))}
    for name, line in _describe_reasons(report.reasons):
        joined[name] = f"{joined.get(name, '')}\n{line}"
    return find_known_bugs(joined, report.settings.version or _find_version(signs.get("", "")))


def _describe_reasons(reasons: Iterable[Reason]) -> Iterator[tuple[str, str]]:
    for reason in reasons:
        for named in reason.objects if reason.is_ongoing else ():
            is_one = named.partition(" ")[0] in RAY_KINDS
            name = re.split("[ /]", named)[-1] if is_one else ""
            yield name, f"reason {reason.kind} {' '.join(reason.message.split())}"


def find_known_bugs(signs: Signs, version: str | None = None) -> tuple[KnownBug, ...]:
    """Return the bugs that have all their signs or the sign of their risk, and that the release may have."""
    signs = _assign_log_lines(signs)
    common, possible = signs.get("", ""), _list_possible_releases(version)
    found = []
    for bug in BUGS:
        affected = possible.intersection(bug.list_releases())
        is_in_release = affected == possible and not (version or "").startswith(("0.", "v0."))
        if bug.list_releases()[-1] == RELEASES[-1] and _may_be_newer(version):
            is_in_release = False  # a release that is not known here may have the fix
        if not affected or (bug.needs_version and not is_in_release):
            continue
        missing = [sign for sign in map(_compile, bug.signs) if not sign.search(common)]
        if not missing or any(all(sign.search(own) for sign in missing) for name, own in signs.items() if name):
            found.append(_make_known_bug(bug, affected, is_in_release=is_in_release))
        elif bug.risk_sign and _compile(bug.risk_sign).search(common):
            found.append(_make_known_bug(bug, affected, is_in_release=is_in_release, is_only_risk=True))
    return tuple(sorted(found, key=lambda bug: (bug.is_only_risk, not bug.is_in_release)))


def _assign_log_lines(signs: Signs) -> Signs:
    """Move each log line of a RayJob to that job, so that the lines of two jobs do not add up."""
    lines = {name: [own] for name, own in signs.items() if name}
    for line in signs.get("", "").split("\n"):
        job = _LOGGED_JOB.search(line)
        lines.setdefault(job[1] if job else "", []).append(line)
    return {name: "\n".join(own) for name, own in lines.items()}


@cache
def _compile(sign: str) -> re.Pattern[str]:
    return re.compile(sign, re.MULTILINE)


def _list_possible_releases(version: str | None) -> set[str]:
    """Return the known releases that a version may stand for: one, a series, "1.7+", or all."""
    release = parse_release(version) if version else None
    if version is None or release is None:
        return {RELEASES[-1]} if version in NEWEST_TAGS else set(RELEASES)
    numbers = {name: tuple(map(int, name.split("."))) for name in RELEASES}
    if version.endswith("+"):
        return {name for name, own in numbers.items() if own[:2] >= release[:2]}
    same = {name for name, own in numbers.items() if own == release}
    series = {name for name, own in numbers.items() if own[:2] == release[:2]}
    return same or series or {RELEASES[0 if release < numbers[RELEASES[0]] else -1]}


def _may_be_newer(version: str | None) -> bool:
    """Whether a version may stand for a release after the known ones."""
    release = parse_release(version) if version else None
    if version is None or release is None or version.endswith("+"):
        return True
    series, _, _ = RELEASES[-1].rpartition(".")
    return release != parse_release(series) and release > tuple(map(int, RELEASES[-1].split(".")))


def _make_known_bug(
    bug: Bug, affected: Collection[str], *, is_in_release: bool, is_only_risk: bool = False
) -> KnownBug:
    later = RELEASES[max(map(RELEASES.index, affected)) :]
    fixed_in = next((release for release in later if release not in bug.list_releases()), "")
    return KnownBug(
        summary=bug.summary,
        releases=bug.releases,
        fixed_in=fixed_in,
        link=bug.link,
        is_in_release=is_in_release,
        workaround=bug.workaround,
        is_only_risk=is_only_risk,
    )
