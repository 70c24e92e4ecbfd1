"""The links of a RayJob, a RayService or a RayCluster, in order.

They follow ray-project/kuberay, ray-operator/controllers/ray: rayjob_controller.go and rayservice_controller.go.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.steps import OperatorStep
from advisor.delay.steps.owed import get_details
from advisor.delay.steps.rayjob import UNSUBMITTED_STATES
from advisor.delay.steps.rayservice import SERVICE_FINALIZER
from advisor.knowledge.ray_errors import PROGRAM_EXIT
from advisor.model.chain import LinkKind, LinkState
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import FINISHED_STATES, ObjectId, ReasonKind, StatementSource
from advisor.reasons.chains.cluster_links import list_cluster_links, list_ray_pods
from advisor.reasons.chains.draft_link import (
    ANALYZE_COMMAND,
    START_USUAL_SECONDS,
    DraftLink,
    find_object_link,
    find_queue_link,
    find_unknown_link,
    format_kubectl,
    get_last_change,
    is_suspended,
    list_explaining_holds,
    make_operator_link,
    make_pod_link,
)
from advisor.reasons.chains.owed_links import make_owed_link
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.component import Stage
from advisor.reasons.endings.evidence import add_submitter
from advisor.reasons.explanation import explain
from advisor.reasons.holds import Hold, list_holds

_OPERATOR_TURNS: Final = {
    "Suspended": "it has not resumed the RayJob",
    "Suspending": "it has not finished deleting the RayCluster and the submitter",
    "Retrying": "it has not finished deleting the RayCluster and the submitter of the failed attempt",
}
"""The words for what the operator owes, by the state of a RayJob that is not suspended."""
_AWAITING_FINALIZERS: Final = frozenset({SERVICE_FINALIZER, "foregroundDeletion"})
"""These stay until the RayClusters that their object owns are gone."""
_SUBMIT_USUAL_SECONDS: Final = 120.0
_DASHBOARD: Final = f"the operator is behind or cannot reach Ray's dashboard, which `{ANALYZE_COMMAND}` shows"
_SUBMITTER_FIX: Final = f"Read the submitter's log. If it has submitted the job, {_DASHBOARD}."
_LOG_OPTIONS: Final = "--tail=50"
_FAILED_ATTEMPT: Final = (Stage.CONFIG, Stage.MEMORY, Stage.PROGRAM, Stage.EXIT)
"""Stages at which a submitter fails by itself, and not because its Pod was removed."""


def list_links(snapshot: Snapshot, top: ObjectChange) -> list[DraftLink]:
    """Return the links that a Ray object has reached."""
    if (own := find_object_link(snapshot, top)) is not None:
        return _follow_deletion(snapshot, top, own)
    if top.state in FINISHED_STATES:
        return list(_list_ended_links(snapshot, top))
    links = list(filter(None, [find_queue_link(snapshot, top)]))
    # Kueue suspends a RayService's RayCluster, and not the RayService itself.
    if is_suspended(snapshot, top) or (top.kind == "RayService" and not top.ready and not _are_done(links)):
        return links
    if manager := get_details(top).other_manager:
        detail = f"spec.managedBy hands it to {manager}, so KubeRay in this cluster does not start it"
        return [*links, DraftLink(LinkKind.OBJECT, LinkState.UNKNOWN, detail, top.id)]
    if top.kind == "RayCluster":
        return [*links, *list_cluster_links(snapshot, top)]
    if top.kind == "RayJob" and top.state in _OPERATOR_TURNS:
        return [*links, _make_turn_link(snapshot, top, _OPERATOR_TURNS[top.state])]
    has_unknown_state = any(name.startswith("state ") for name in get_details(top).unknown)
    if has_unknown_state and (unknown := find_unknown_link(snapshot, top)):
        return [*links, unknown]
    links += _list_owned_cluster_links(snapshot, top)
    if top.kind == "RayJob":
        is_reached = top.ready or top.state not in (None, *UNSUBMITTED_STATES) or _are_done(links)
        return [*links, *_list_job_links(snapshot, top)] if is_reached else links
    has_head = any(link.kind is LinkKind.HEAD and link.state is LinkState.DONE for link in links)
    return [*links, _make_serve_link(snapshot, top)] if has_head or top.ready else links


def _follow_deletion(snapshot: Snapshot, top: ObjectChange, own: DraftLink) -> list[DraftLink]:
    """Return an object's own link; if its deletion only waits for that of a RayCluster, also that RayCluster's."""
    if top.deletion is None or not _AWAITING_FINALIZERS.issuperset(top.deletion.message.split(", ")):
        return [own]
    leaving = next((cluster for cluster in snapshot.get_clusters(top) if cluster.deletion), None)
    if leaving is None or (link := find_object_link(snapshot, leaving)) is None:
        return [own]
    detail = "it is being deleted, and waits until its RayClusters are gone"
    return [DraftLink(LinkKind.OBJECT, LinkState.DONE, detail, top.id), replace(link, kind=LinkKind.CLUSTER)]


def _are_done(links: Sequence[DraftLink]) -> bool:
    return all(link.state is LinkState.DONE for link in links)


def _make_turn_link(snapshot: Snapshot, job: ObjectChange, detail: str) -> DraftLink:
    """Return the link of a RayJob between two attempts, which lasts until its RayCluster is gone."""
    if owed := snapshot.find_owed(job, OperatorStep.DELETE_CLUSTER, OperatorStep.INITIALISE):
        return make_owed_link(snapshot, owed, detail)
    cluster = snapshot.get_cluster(job)
    if cluster is not None and (link := find_object_link(snapshot, cluster)):
        return replace(link, kind=LinkKind.CLUSTER)
    detail = "RayClusters were not read" if "RayCluster" in snapshot.unread else "the RayJob's status is behind it"
    return DraftLink(LinkKind.CLUSTER, LinkState.UNKNOWN, detail, snapshot.get_cluster_id(job))


def _list_owned_cluster_links(snapshot: Snapshot, top: ObjectChange) -> Iterator[DraftLink]:
    wanted, holds = snapshot.get_cluster_id(top), list_explaining_holds(snapshot, top)
    if (cluster := snapshot.get_cluster(top)) is not None:
        own = find_object_link(snapshot, cluster)
        queue = find_queue_link(snapshot, cluster, is_admitted=snapshot.get_workload(top) is not None)
        yield from filter(None, [queue, own and replace(own, kind=LinkKind.CLUSTER)])
        if own is None and not is_suspended(snapshot, cluster):
            yield from list_cluster_links(snapshot, cluster)
    elif wanted is not None and "RayCluster" in snapshot.unread:
        yield DraftLink(LinkKind.CLUSTER, LinkState.UNKNOWN, "RayClusters were not read", wanted)
        if list_ray_pods(snapshot, wanted):
            stand_in = ObjectChange(
                t=top.t, event="EXISTING", state="ready", owner=f"{top.kind}/{top.name}", **wanted._asdict()
            )
            yield from list(list_cluster_links(snapshot, stand_in))[1:]
    elif wanted is not None and get_details(top).is_cluster_selected:
        detail = "the RayCluster that spec.clusterSelector names does not exist"
        fix = "Create that RayCluster, or submit the RayJob again with the name of one that exists."
        command = format_kubectl("describe", top.id)
        yield DraftLink(LinkKind.CLUSTER, LinkState.BLOCKED, detail, wanted, fix=fix, command=command)
    elif holds:
        yield DraftLink(LinkKind.CLUSTER, LinkState.WAITING, "the RayCluster cannot be created", top.id, holds)
    elif (owed := snapshot.find_owed(top, OperatorStep.INITIALISE)) and (top.details or top.kind == "RayJob"):
        # A RayService has no state until it serves, so only its details show that it has no status.
        yield make_owed_link(snapshot, owed, f"it has not handled the {top.kind}: its status names no RayCluster")
    elif top.details and (owed := snapshot.find_owed(top, OperatorStep.CREATE_CLUSTER)):
        yield make_owed_link(snapshot, owed, "it has not created the RayCluster")
    elif wanted is not None:
        yield DraftLink(
            LinkKind.CLUSTER, LinkState.UNKNOWN, "the RayCluster that its status names does not exist", wanted
        )
    else:
        yield DraftLink(LinkKind.CLUSTER, LinkState.UNKNOWN, "the data does not name its RayCluster")


def _get_cluster_objects(snapshot: Snapshot, top: ObjectChange) -> list[ObjectChange]:
    """Return an object's RayCluster and its Pods, as far as they are known."""
    wanted = snapshot.get_cluster_id(top)
    return [] if wanted is None else [*filter(None, [snapshot.get_cluster(top)]), *list_ray_pods(snapshot, wanted)]


def _format_submitter_log(snapshot: Snapshot, job: ObjectChange) -> str:
    """Return the command that shows the submitter's output, which includes that of the job."""
    mode = get_details(job).submission_mode
    heads = [pod for pod in _get_cluster_objects(snapshot, job) if pod.node_type == "head"]
    if mode == "SidecarMode" and heads:
        return format_kubectl("logs", heads[0].id, f"--container=ray-job-submitter {_LOG_OPTIONS}")
    if mode in ("", "K8sJobMode"):
        return format_kubectl("logs", ObjectId("Job", job.namespace, job.name), _LOG_OPTIONS)
    return format_kubectl("describe", job.id)


def _list_job_links(snapshot: Snapshot, job: ObjectChange) -> Iterator[DraftLink]:
    details = get_details(job)
    if not job.ready:
        yield _make_submitter_link(snapshot, job)
        return
    yield DraftLink(LinkKind.SUBMITTER, LinkState.DONE, "submitted")
    if holds := [hold for hold in snapshot.list_holds(job) if hold.match.stage is Stage.CALL]:
        yield DraftLink(LinkKind.JOB, LinkState.WAITING, "its status cannot be read", job.id, holds)
        return
    if details.work_state != "PENDING":
        state = LinkState.FAILED if details.work_state == "FAILED" else LinkState.DONE
        yield _make_job_link(snapshot, job, state)
        return
    yield DraftLink(
        LinkKind.JOB,
        LinkState.WAITING,
        "Ray has the job, but has not started it",
        since=get_last_change(job),
        usual_seconds=START_USUAL_SECONDS,
        message=details.work_message,
        fix="Ray installs the runtime environment, or waits for a node with the resources of the entrypoint.",
        command=_format_submitter_log(snapshot, job),
    )


def _make_job_link(snapshot: Snapshot, job: ObjectChange, state: LinkState) -> DraftLink:
    details = get_details(job)
    detail = f"Ray reports {details.work_state}" if details.work_state else "Ray has the job"
    if state is LinkState.FAILED and details.work_state != "FAILED":
        detail = "KubeRay reports that the job has failed"
    has_exited = PROGRAM_EXIT.search(details.work_message) is not None
    fix = f"Read the job's output{', and correct the program' if has_exited else ': it says why'}."
    command = _format_submitter_log(snapshot, job)
    return DraftLink(LinkKind.JOB, state, detail, message=details.work_message, fix=fix, command=command)


def _make_submitter_link(snapshot: Snapshot, job: ObjectChange) -> DraftLink:
    """Return the link of a RayJob whose RayCluster was ready, and whose job Ray has not reported."""
    mode, holds = get_details(job).submission_mode, list_explaining_holds(snapshot, job)
    earlier = (job, *_get_cluster_objects(snapshot, job))
    owed = snapshot.find_owed(job, OperatorStep.SUBMIT_JOB)
    if job.state == "Waiting":
        if owed:
            return make_owed_link(snapshot, owed, "spec.jobId is set, but it has not begun to follow the job")
        detail = "in InteractiveMode, KubeRay waits for you to submit the job"
        fix = "Submit the job to the RayCluster, then set spec.jobId to its submission ID."
        return DraftLink(LinkKind.SUBMITTER, LinkState.BLOCKED, detail, fix=fix)
    if owed or mode == "HTTPMode":  # in that mode, only Ray's answer shows the submission
        if holds:
            return DraftLink(LinkKind.SUBMITTER, LinkState.WAITING, "the operator cannot submit the job", job.id, holds)
        detail = "the RayCluster is ready, but the job is not submitted yet"
        return make_operator_link(snapshot, detail, *earlier, since=owed.due_at if owed else None)
    link = DraftLink(
        LinkKind.SUBMITTER,
        LinkState.WAITING,
        "Ray has not reported the job",
        None if mode not in ("", "K8sJobMode") else ObjectId("Job", job.namespace, job.name),
        holds,
        since=get_last_change(*earlier),
        usual_seconds=_SUBMIT_USUAL_SECONDS,
        fix=_SUBMITTER_FIX,
        command=_format_submitter_log(snapshot, job),
    )
    return _follow_submitter_pod(snapshot, link, snapshot.get_pods(job.id))


def _follow_submitter_pod(snapshot: Snapshot, link: DraftLink, pods: Sequence[ObjectChange]) -> DraftLink:
    if not pods and "Pod" in snapshot.unread:
        # Only its status would show whether the Pod has passed the stage of an Event.
        about_pods = [hold for hold in link.holds if hold.statement.subject.startswith("Pod/")]
        holds = [hold for hold in link.holds if hold not in about_pods]
        return replace(link, holds=holds, message=about_pods[-1].statement.text if about_pods else "")
    if not pods:
        if link.subject is None or "Job" in snapshot.unread:
            return link
        fix = "The Job's conditions and Events say why; Kueue suspends Jobs that it manages."
        return replace(link, detail="its Job has no Pod", fix=fix, command=format_kubectl("describe", link.subject))
    # The RayJob has the Events of all its submitters, also about stages that have succeeded since.
    of_pods = {f"Pod/{pod.name}" for pod in pods}
    pod = pods[-1]
    holds = [*snapshot.list_holds(pod), *(hold for hold in link.holds if hold.statement.subject not in of_pods)]
    if pod.phase != "Succeeded":
        # The Job gives each attempt a new Pod, which runs the same command and is about to fail in the same way.
        holds += [hold for hold in snapshot.list_holds(*pods[:-1]) if hold.match.stage in _FAILED_ATTEMPT]
    started = pod.pod_start.started if pod.pod_start else None
    link = replace(link, subject=pod.id, holds=holds, since=started or pod.created_at)
    if pod.phase == "Succeeded" and not holds:
        return make_operator_link(snapshot, "the submitter has finished, but it has not read the job's status", pod)
    if pod.phase != "Pending":
        return link
    return replace(make_pod_link(snapshot, link.kind, "its Pod has not started", pod), holds=holds)


def _list_ended_links(snapshot: Snapshot, job: ObjectChange) -> Iterator[DraftLink]:
    """Yield the links of a RayJob that is complete or has failed; its RayCluster may be gone."""
    stated = next((statement for statement in job.statements if statement.source is StatementSource.STATUS), None)
    if job.state == "Complete" or stated is None:
        has_failed = job.state == "Failed" or get_details(job).work_state == "FAILED"
        yield _make_job_link(snapshot, job, LinkState.FAILED if has_failed else LinkState.DONE)
        return
    pods = (*snapshot.get_pods(job.id), *_get_cluster_objects(snapshot, job))
    hold = next((hold for hold in list_holds(add_submitter(job, pods)) if hold.statement.reason == stated.reason), None)
    message = (hold.statement if hold else stated).text
    failed = replace(_make_job_link(snapshot, job, LinkState.FAILED), message=message, since=stated.at)
    if hold is None:
        yield failed
        return
    meaning, fix, command, owner = explain(hold, job.id)
    link_kind = hold.match.pattern.link or (LinkKind.JOB if stated.reason == "AppFailed" else LinkKind.OBJECT)
    if link_kind is LinkKind.OBJECT and not job.ready and (cluster := snapshot.get_cluster(job)) is not None:
        yield from list_cluster_links(snapshot, cluster)
    detail = f"KubeRay ended it: {stated.reason or 'Failed'}" if hold.match.is_vague else meaning
    if link_kind is LinkKind.SUBMITTER and not get_details(job).has_own_submitter:
        command = failed.command
    subject = job.id if link_kind is LinkKind.OBJECT else None
    failed = replace(failed, kind=link_kind, reason=None if hold.match.kind.is_vague else hold.match.kind)
    yield replace(failed, detail=detail, subject=subject, fix=fix, command=command, owner=owner)


def _make_serve_link(snapshot: Snapshot, service: ObjectChange) -> DraftLink:
    details = get_details(service)
    holds = [hold for hold in snapshot.list_holds(service) if hold.match.is_known or not service.ready]
    if details.is_upgrading and details.work_state != "DEPLOY_FAILED":  # then it is the earlier RayCluster's failure
        holds = [hold for hold in holds if hold.match.kind is not ReasonKind.SERVE_DEPLOY_FAILED]
    if service.ready and not details.is_upgrading and details.work_state in ("", "RUNNING") and not holds:
        return DraftLink(LinkKind.SERVE, LinkState.DONE, "serving")
    if details.work_state == "RUNNING" and details.traffic_percent is not None:
        return _make_traffic_link(service, holds)
    if details.work_state == "RUNNING":
        detail = "its applications run, but get no traffic"
        fix = f"Check that a Pod with a Serve proxy is ready. If so, {_DASHBOARD}."
    elif details.work_state:
        detail = f"an application is {details.work_state}"
        fix = "Serve's message says what it waits for; replicas need free resources on the workers."
    else:
        detail = "no Serve application is reported"
        fix = f"Check that serveConfigV2 has an application. If so, {_DASHBOARD}."
    return DraftLink(
        LinkKind.SERVE,
        LinkState.WAITING,
        f"{detail}; the earlier RayCluster stays active" if details.is_upgrading else detail,
        holds=holds,
        since=max(filter(None, map(_get_ready_time, _get_cluster_objects(snapshot, service))), default=None),
        usual_seconds=START_USUAL_SECONDS,
        message=details.work_message,
        fix=fix,
        command=format_kubectl("describe", service.id),
    )


def _make_traffic_link(service: ObjectChange, holds: Sequence[Hold]) -> DraftLink:
    """Return the link of an incremental upgrade, which moves a share of the traffic in each interval."""
    details = get_details(service)
    course = "is rolled back" if details.is_rolling_back else "is under way"
    return DraftLink(
        LinkKind.SERVE,
        LinkState.WAITING,
        f"the upgrade {course}; the new RayCluster has {details.traffic_percent} % of the traffic",
        holds=holds,
        since=details.traffic_due_at or get_last_change(service),
        usual_seconds=START_USUAL_SECONDS,
        fix="Traffic moves once in each intervalSeconds. If it stops, check the Gateway and the HTTPRoute.",
        command=format_kubectl("describe", service.id),
        looks_healthy=False,
    )


def _get_ready_time(change: ObjectChange) -> float | None:
    return change.pod_start.ready if change.pod_start else change.created_at
