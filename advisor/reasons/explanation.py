"""What a hold means, what fixes it and which command shows more, by where the fault is."""

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from string import Formatter
from typing import Final, NamedTuple

from msgspec import structs

from advisor.model.formatting import format_age
from advisor.model.inputs.ray_state import INIT_CONTAINER
from advisor.model.reason import (
    OPERATOR_KIND,
    WORKLOAD_KIND,
    ObjectId,
    Owner,
    Reason,
    ReasonKind,
    Statement,
    StatementSource,
)
from advisor.reasons.component import HEAD_ITSELF, OTHER_CONTAINER, OTHER_SENDER, WITH_ADDRESS, Stage, Wording
from advisor.reasons.components.operator import REPORTERS
from advisor.reasons.holds import Hold
from advisor.reasons.kinds import PAGES

_FIND_KUBERAY: Final = "kubectl get pods --all-namespaces --selector app.kubernetes.io/component=kuberay-operator"
_ABOUT_KUBERAY: Final = re.compile(r"kuberay-operator$|ray\.io|\brayjobs,")
"""In the commands that only make sense for KubeRay."""
_USUAL_COMMANDS: Final = (
    "kubectl describe pod {pod} --namespace {namespace}",
    "kubectl describe workloads.kueue.x-k8s.io {workload} --namespace {namespace}",
    "kubectl describe {kind} {name} --namespace {namespace}",
    "kubectl get {listed} --all-namespaces",
    _FIND_KUBERAY,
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
_FAILED_POD: Final = "If the Pod stays Failed, delete it: KubeRay up to 1.1.1 does not replace it."
"""ray-project/kuberay, pull request 2217."""
_ADDRESS: Final = re.compile(
    r"(?<![\w.-])(?P<host>[a-z][\w.-]{0,252}|\d{1,3}(?:\.\d{1,3}){3})(?<!\.py)(?<!\.go)(?<!\.cc)(?<!\.h)"
    r"(?::|', port=| port )(?P<port>\d{2,5})(?!\w|\.\d)"
)
"""As Go, gRPC, urllib3 and curl write it; not a line of source code, nor an image's tag."""


class Explanation(NamedTuple):
    """The words for one hold; ``command`` changes nothing."""

    meaning: str
    fix: str
    command: str
    owner: Owner


def explain(hold: Hold, top: ObjectId, log_place: str = "") -> Explanation:
    """Explain a hold of ``top``: in the words of its pattern, else of its kind; of each, those for its place first.

    ``log_place`` says what the container's log has, if it was read and has no error.
    """
    pattern, page = hold.match.pattern, PAGES[hold.match.kind]
    places = list(list_places(hold, top, log_place))
    wordings = [
        *(pattern.places[place] for place in places if place in pattern.places),
        Wording(pattern.meaning, pattern.fix, pattern.commands, pattern.owner),
        *(page.places[place] for place in places if place in page.places),
        Wording(page.meaning, page.fix, page.commands),
    ]
    values = _get_values(hold, top)
    meaning = _fill((wording.meaning for wording in wordings), values)
    fix = _fill((wording.fix for wording in wordings), values)
    commands = [command for wording in wordings for command in wording.commands]
    gets_new_pods = hold.loop is not None and top.kind == "RayCluster"
    if page.needs_new_pod and not pattern.fix and not gets_new_pods and _may_be_kuberays(hold, top):
        fix = f"{fix} {_NEW_PODS.get(top.kind, _NEW_PODS[''])}".rstrip()
    if _is_failed_ray_pod(hold):
        fix = f"{fix} {_FAILED_POD}"
    if (loop := hold.loop) is not None:
        extent = f"{loop.count:,}{hold.role and f' {hold.role} Pods'} in {format_age(loop.last - loop.since)}"
        commands = [_LOOP_COMMAND] if hold.role and hold.match.stage is not Stage.REQUEST else commands
        return Explanation(f"{meaning}; {loop.text}, {extent}", fix, format_command(commands, values), Owner.WORKLOAD)
    stated_owner = next((wording.owner for wording in wordings if wording.owner), page.owner)
    owner = Owner.PLATFORM if top.kind == OPERATOR_KIND else stated_owner
    return Explanation(meaning, fix, format_command(commands, values), owner)


def _may_be_kuberays(hold: Hold, top: ObjectId) -> bool:
    """False for a pasted Pod whose name is neither a head's nor a worker's, such as one of a Deployment."""
    return top.kind != "Pod" or not top.name or bool(hold.role)


def _is_failed_ray_pod(hold: Hold) -> bool:
    """Whether the status of a head or a worker that still exists says that its node has ended it."""
    is_status = hold.subject.kind == "Pod" and hold.statement.source is StatementSource.STATUS
    return is_status and hold.match.stage is Stage.REMOVAL and hold.role in ("head", "worker")


def list_places(hold: Hold, top: ObjectId, log_place: str = "") -> Iterator[str]:
    """Yield where a fault is, the most specific first: "autoscaler", "RayService worker", "worker", "RayService"."""
    if hold.circumstance is not None:
        yield hold.circumstance
    if _may_have_other_sender(hold.statement):
        yield OTHER_SENDER
    container = _PLACE_BY_CONTAINER.get(hold.container, hold.container and OTHER_CONTAINER)
    if hold.container == INIT_CONTAINER:
        yield INIT_CONTAINER
    if container in ("autoscaler", "submitter"):  # they may run in the head's Pod
        yield container
    elif hold.role == "head":
        yield HEAD_ITSELF
    yield from (f"{top.kind} {hold.role}", log_place)
    if top.kind != OPERATOR_KIND:
        yield container
    yield from (hold.role, top.kind, WITH_ADDRESS)


def _may_have_other_sender(statement: Statement) -> bool:
    """Whether another program reports a failure, or its message was quoted without the log that it came from."""
    if statement.reporter:
        return re.search(REPORTERS, statement.reporter) is None
    return statement.source is StatementSource.LOG and statement.at is None


def reword_for_other_operator(reason: Reason, pod: ObjectId | None = None) -> Reason:
    """Return a reason without a command that is only for KubeRay; ``pod`` is the operator's, if the input names it."""
    if not _ABOUT_KUBERAY.search(reason.next_step):
        return reason
    if reason.kind is ReasonKind.CRD_MISSING:
        command = "kubectl get customresourcedefinitions"
    elif reason.is_operator and pod is not None and pod.kind == "Pod":
        values = {"pod": pod.name, "restarted_pod": pod.name, "namespace": pod.namespace}
        command = format_command(PAGES[reason.kind].commands, values)
    else:
        command = "kubectl get pods --all-namespaces"
    return structs.replace(reason, next_step=command)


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
    values["reporter"] = statement.reporter or "a client"
    values["request"] = f"a request of {statement.reporter}" if statement.reporter else "a request"
    if top.kind == "RayJob" and top.name:
        values["job"] = f"job/{top.name}"
    if top.kind == "RayService":
        values["ray_service"] = top.name
    if not name and kind != OPERATOR_KIND:
        values["listed"] = f"{kind.lower()}s" if kind else "rayjobs,rayservices,rayclusters,pods"
    if statement.source in (StatementSource.CONTAINER, StatementSource.CONTAINER_LOG) and statement.count:
        values |= {"restarted_pod": name, "restarted_container": hold.container}
    address = _ADDRESS.search(statement.message)
    if address and "/proxy/" not in statement.message:  # then it is the API server's, and not Ray's
        values["address"] = f"{address['host']}:{address['port']}"
    return values | dict(hold.match.values)
