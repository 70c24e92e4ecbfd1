"""What a hold means, what fixes it and which command shows more, by where the fault is."""

import shlex
from collections.abc import Iterable, Iterator, Mapping
from string import Formatter
from typing import Final, NamedTuple

from advisor.model.formatting import format_age
from advisor.model.reason import OPERATOR_KIND, WORKLOAD_KIND, ObjectId, Owner, StatementSource
from advisor.reasons.component import Wording
from advisor.reasons.holds import Hold
from advisor.reasons.kinds import PAGES

_USUAL_COMMANDS: Final = (
    "kubectl describe pod {pod} --namespace {namespace}",
    "kubectl describe workloads.kueue.x-k8s.io {workload} --namespace {namespace}",
    "kubectl describe {kind} {name} --namespace {namespace}",
    "kubectl get {listed} --all-namespaces",
    "kubectl get pods --all-namespaces --selector app.kubernetes.io/component=kuberay-operator",
)
_LOOP_COMMAND: Final = "kubectl get events --namespace {namespace} --sort-by lastTimestamp"
_NEW_PODS: Final = {
    "RayJob": "A RayJob that has started ignores changes: submit it again.",
    "RayService": "A change of the RayService's Pod template starts a new RayCluster.",
    "RayCluster": "KubeRay does not replace a Pod when its template changes: delete the Pod.",
    OPERATOR_KIND: "",
    "": "KubeRay does not replace a Pod when its template changes: delete the Pod, or submit the RayJob again.",
}
"""How a changed template reaches the Pods, by the kind that the user has created."""
_PLACE_BY_CONTAINER: Final = {
    "ray-head": "Ray container",
    "ray-worker": "Ray container",
    "autoscaler": "autoscaler",
    "ray-job-submitter": "submitter",
}
"""KubeRay names the last two; the others are those of its samples and its chart."""


class Explanation(NamedTuple):
    """The words for one hold; ``command`` changes nothing."""

    meaning: str
    fix: str
    command: str
    owner: Owner


def explain(hold: Hold, top: ObjectId) -> Explanation:
    """Explain a hold of ``top``: in the words of its pattern, else of its place, else of its kind."""
    pattern, page = hold.match.pattern, PAGES[hold.match.kind]
    wordings = [
        Wording(pattern.meaning, pattern.fix, pattern.commands),
        *(page.places[place] for place in list_places(hold, top) if place in page.places),
        Wording(page.meaning, page.fix, page.commands),
    ]
    values = _get_values(hold, top)
    meaning = _fill((wording.meaning for wording in wordings), values)
    fix = _fill((wording.fix for wording in wordings), values)
    commands = [command for wording in wordings for command in wording.commands]
    if hold.lost_pods:
        pods, seconds = "head Pods" if hold.role == "head" else "worker Pods", (hold.statement.at or 0.0) - hold.first
        meaning = f"{meaning}, again and again ({hold.lost_pods} {pods} in {format_age(seconds)})"
        commands = [_LOOP_COMMAND]
    if page.needs_new_pod and not pattern.fix:
        fix = f"{fix} {_NEW_PODS.get(top.kind, _NEW_PODS[''])}".rstrip()
    owner = Owner.PLATFORM if top.kind == OPERATOR_KIND else pattern.owner or page.owner
    return Explanation(meaning, fix, format_command(commands, values), owner)


def list_places(hold: Hold, top: ObjectId) -> Iterator[str]:
    """Yield where a fault is, the most specific first: "autoscaler", "RayService worker", "worker", "RayService"."""
    if top.kind != OPERATOR_KIND and hold.container in _PLACE_BY_CONTAINER:
        yield _PLACE_BY_CONTAINER[hold.container]
    yield from (f"{top.kind} {hold.role}", hold.role, top.kind)


def format_command(commands: Iterable[str], values: Mapping[str, str]) -> str:
    """Return the first command whose values are known; each is quoted, and none can become an option."""
    quoted = {name: shlex.quote(value) for name, value in values.items() if value and not value.startswith("-")}
    commands = [*commands, *_USUAL_COMMANDS]
    if "namespace" not in quoted:  # a paste without one was printed in the user's current namespace
        commands = [command.replace(" --namespace {namespace}", "") for command in commands]
    return _fill(commands, quoted)


def _fill(templates: Iterable[str], values: Mapping[str, str]) -> str:
    """Return the first template whose values are all known."""
    for template in filter(None, templates):
        if all(values.get(field) for _, field, _, _ in Formatter().parse(template) if field):
            return template.format_map(values)
    return ""


def _get_values(hold: Hold, top: ObjectId) -> dict[str, str]:
    """Return the values that a wording can name."""
    (kind, namespace, name), statement = hold.subject, hold.statement
    if statement.subject:
        kind, _, name = statement.subject.partition("/")
    role = {"Pod": "pod", OPERATOR_KIND: "pod", WORKLOAD_KIND: "workload"}.get(kind, "name")
    values = {"namespace": namespace, role: name, "kind": kind.lower(), "container": hold.container}
    if top.kind == "RayJob" and top.name:
        values["job"] = f"job/{top.name}"
    if top.kind == "RayService":
        values["ray_service"] = top.name
    if not name and kind != OPERATOR_KIND:
        values["listed"] = f"{kind.lower()}s" if kind else "rayjobs,rayservices,rayclusters,pods"
    if statement.source in (StatementSource.CONTAINER, StatementSource.CONTAINER_LOG) and statement.count:
        values |= {"restarted_pod": name, "restarted_container": hold.container}
    return values | dict(hold.match.values)
