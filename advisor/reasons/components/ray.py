"""What Ray states: errors in its containers' logs and in a job's status, and the state of its autoscaler."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from advisor.knowledge.ray_errors import ERRORS, KnownError
from advisor.model.chain import LinkKind
from advisor.model.inputs.ray_state import AUTOSCALER_CONTAINER, AUTOSCALER_ENVIRONMENT
from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import (
    HEAD_ITSELF,
    ONLY_IF_PASTED,
    OTHER_CONTAINER,
    WITH_ADDRESS,
    Circumstance,
    Component,
    KindPage,
    Pattern,
    Stage,
    Wording,
)
from advisor.reasons.components.rayjob import FAILED_IN_RAY

_ANY_ERROR: Final = KnownError(
    "", "", "Correct what this error names; the lines before it in the log show where it arose."
)
_LOGS: Final = (
    "kubectl logs {restarted_pod} --container {restarted_container} --previous --namespace {namespace} --tail 100",
    "kubectl logs {pod} --container {container} --namespace {namespace} --tail 100",
    "kubectl logs {pod} --namespace {namespace} --tail 100",
)
_JOB_LOGS: Final = ("kubectl logs {job} --namespace {namespace} --tail 50",)
_ROUNDS_SECONDS: Final = 10.0
"""Three rounds of the autoscaler."""
_FIND_PODS: Final = "kubectl get pods --selector ray.io/is-ray-node=yes --namespace {namespace}"
_DESCRIBE_CLUSTER: Final = (
    "kubectl describe raycluster {name} --namespace {namespace}",
    "kubectl describe rayclusters --namespace {namespace}",
)
_ONE_POD: Final = "One Pod must offer all that a task or bundle asks for."
_CHECK_ADDRESS: Final = (
    "Check in `ray list nodes` that a node has that address, and room for the bundle's other resources. vLLM takes "
    "the address from VLLM_HOST_IP, or else from the Pod in which it starts."
)
"""vllm-project/vllm, initialize_ray_cluster in ray_utils.py."""
DEMAND_FIXES: Final = {
    Circumstance.SHORT: f"{_ONE_POD} Add such a worker group or raise its maxReplicas, check that "
    "enableInTreeAutoscaling is true, or ask for less.",
    Circumstance.FREE: f"Ray has that much free in total, but maybe not on the right nodes. {_ONE_POD} If no node "
    "in `ray status -v` does, ask for less or use larger Pods. Otherwise check the work's label selector, accelerator "
    "type and placement strategy.",
    Circumstance.PINNED: "The entry `node:` pins a task or bundle to one address, which no new worker can offer. "
    f"{_CHECK_ADDRESS} More workers help only the other bundles, if `ray status` shows too little free for them.",
    Circumstance.PINNED_AND_FREE: "Ray has that much free, so more workers do not help: the entry `node:` pins a task "
    f"or bundle to one address. {_CHECK_ADDRESS}",
    Circumstance.PINNED_TO_HEAD: "The entry `node:__internal_head__` pins a task or bundle to the head, where no "
    "worker can help it. Check in `ray status -v` that the head has the other resources free, or remove that entry.",
}
_DEMAND_PLACES: Final[Mapping[str, Wording]] = {place: Wording(fix=fix) for place, fix in DEMAND_FIXES.items()}
_KINDS: Final = {
    Kind.RAY_ERROR: KindPage(
        "Ray or its job logs an error",
        _ANY_ERROR.fix,
        Stage.PROGRAM,
        Owner.WORKLOAD,
        commands=(*_LOGS, _FIND_PODS),
        places={OTHER_CONTAINER: Wording("its container {container} logs an error")},
    ),
    Kind.DEMAND_UNMET: KindPage(
        "Ray's tasks, actors or placement groups wait for resources",
        f"{_ONE_POD} If `ray status` shows too little of that free, add a worker group that offers it or raise "
        "maxReplicas, and check enableInTreeAutoscaling. Otherwise compare it with each node in `ray status -v`.",
        Stage.WAIT,
        Owner.WORKLOAD,
        commands=_DESCRIBE_CLUSTER,
        places=_DEMAND_PLACES,
        is_consequence=True,
    ),
    Kind.AUTOSCALER_WAITS: KindPage(
        "Ray's autoscaler waits for a change of its workers",
        "The RayCluster's Events and the operator's log say whether the operator was refused, or is behind or down.",
        Stage.CALL,
        Owner.PLATFORM,
        commands=_DESCRIBE_CLUSTER,
        is_consequence=True,
    ),
    Kind.AUTOSCALER_FAILS: KindPage(
        "Ray's autoscaler fails, so it neither adds nor removes workers",
        "Correct what the error names, or restart the autoscaler's container.",
        Stage.PROGRAM,
        Owner.WORKLOAD,
        commands=(
            "kubectl logs --selector ray.io/cluster={name} --container autoscaler --namespace {namespace} --tail 100",
            _FIND_PODS,
        ),
    ),
}


def _list_error_patterns(errors: Sequence[KnownError]) -> Iterator[Pattern]:
    """Yield a pattern for each place in which an error can stand."""
    for error in errors:
        places = {HEAD_ITSELF: Wording(*error.on_head), WITH_ADDRESS: Wording(fix=error.fix_with_address)}
        make = partial(Pattern, text=error.text, is_quotable=False, meaning=error.meaning, fix=error.fix, places=places)
        yield make(Kind.CONTAINER_CRASHES, on="container-log Exited", stage=Stage.PROGRAM, commands=_LOGS)
        make_wait = partial(make, Kind.WAITS_FOR_HEAD, detail=2, commands=(*_LOGS, _FIND_PODS))
        yield make_wait(on="container-log WaitsForHead", is_symptom=True)
        # The program says why its probes fail. The judge drops that while the head is not ready.
        make_running = make_wait if error.is_about_head else partial(make, Kind.RAY_ERROR)
        yield make_running(on="container-log ", stage=Stage.PROGRAM)
        if error.text:
            yield make(Kind.AUTOSCALER_FAILS, on="ray RoundFailed", usual_seconds=_ROUNDS_SECONDS)
        if error.ends_job:
            yield make(Kind.RAY_ERROR, on=FAILED_IN_RAY, link=LinkKind.JOB, commands=_JOB_LOGS)


def _list_autoscaler_error_patterns() -> Iterator[Pattern]:
    """Yield the patterns of words that have a known meaning only if the autoscaler logs them."""
    errors = [error for own in ERRORS.values() for error in own if error.autoscaler_text]
    for error in errors:
        yield Pattern(
            Kind.AUTOSCALER_FAILS,
            error.autoscaler_text,
            on="ray RoundFailed",
            is_quotable=False,
            usual_seconds=_ROUNDS_SECONDS,
            meaning=error.meaning,
            fix=error.fix,
        )
        # In the log of any container but the autoscaler's, these words are an unknown error.
        wording = Wording(error.meaning, error.fix)
        for unknown in _list_error_patterns([_ANY_ERROR]):
            yield replace(unknown, text=error.autoscaler_text, places={AUTOSCALER_CONTAINER: wording})


_make_pasted: Final = partial(Pattern, is_quotable=False, usual_seconds=ONLY_IF_PASTED)
_make_unjoined: Final = partial(
    _make_pasted,
    Kind.AUTOSCALER_WAITS,
    meaning="a worker of the group {group} has a Pod, but has not joined Ray",
    fix="The Pod's Events say whether it waits for a node, its image or its container.",
    commands=("kubectl describe pods --selector ray.io/group={group} --namespace {namespace}",),
)
_make_unfulfilled: Final = partial(
    Pattern, Kind.DEMAND_UNMET, is_quotable=False, detail=3, fix=DEMAND_FIXES[Circumstance.SHORT], places=_DEMAND_PLACES
)
"""Ray itself states that it cannot get the resources, so they count as short unless its usage shows otherwise."""
_AUTOSCALER: Final = (
    Pattern(Kind.AUTOSCALER_FAILS, on="ray RoundFailed", usual_seconds=_ROUNDS_SECONDS),
    # ray-project/ray, issue 58933
    _make_pasted(
        Kind.AUTOSCALER_FAILS,
        on="ray RemovedAfterFailure",
        meaning="Ray's autoscaler has removed workers as idle just after one of its rounds had failed",
        fix="They may have been busy: version 1 of the autoscaler is known for that. Use version 2, with "
        "autoscalerOptions.version: v2, and find out why the round failed.",
    ),
    # Only version 1 has a message of its own for a request that no group fits.
    _make_unfulfilled(
        r"can fulfill resource request ",
        on="ray Unfulfilled",
        meaning="no group of Ray's nodes offers what a task or an actor asks for",
    ),
    _make_unfulfilled(
        on="ray Unfulfilled|ray AtMaximum",
        usual_seconds=ONLY_IF_PASTED,
        meaning="no group of Ray's nodes offers what is asked for, or those that do have reached their maximum",
    ),
    _make_pasted(
        Kind.DEMAND_UNMET,
        r"'(?P<resource>(?!accelerator_type|node:|object_store)[\w.:/-]{1,63})': "
        r"(?=.*\nUsage: )(?!.*[\dB] (?P=resource)(?:,| \(|$))",
        on="ray Demand",
        meaning="Ray's work waits for {resource}, which none of its running nodes has",
        is_symptom=True,
    ),
    _make_pasted(
        Kind.DEMAND_UNMET,
        "for each replica",
        on="ray Demand",
        meaning="Serve's replicas wait for resources, or for their runtime environment",
    ),
    # Unlike the demands in a status, these say that the program itself waits.
    _make_pasted(
        Kind.DEMAND_UNMET,
        "Waiting for creating a placement group|cannot be scheduled right now|infeasible resource requests",
        on="ray Demand",
    ),
    _make_pasted(Kind.DEMAND_UNMET, on="ray Demand", is_symptom=True),
    Pattern(
        Kind.AUTOSCALER_WAITS,
        r"remove worker (?P<worker>[a-z0-9.-]*[a-z0-9])",
        on="ray Removal",
        is_quotable=False,
        usual_seconds=30.0,
        meaning="Ray's autoscaler does nothing until the operator has removed the worker {worker}",
        fix="Check that the operator runs and keeps up, and the Pod's finalizers. Delete the Pod to end the wait.",
        commands=("kubectl describe pod {worker} --namespace {namespace}",),
    ),
    Pattern(
        Kind.AUTOSCALER_WAITS,
        on="ray Removal",
        usual_seconds=30.0,
        meaning="Ray's autoscaler does nothing until the operator has removed the Pods in workersToDelete",
        fix="Check that the operator runs and keeps up, and the Pods' finalizers. Delete them to end the wait.",
    ),
    Pattern(
        Kind.AUTOSCALER_WAITS,
        r"type=(?P<group>[\w.-]+)",
        on="ray NoPod",
        is_quotable=False,
        usual_seconds=30.0,
        is_routine=True,
        meaning="Ray's autoscaler has asked for a worker of the group {group}, and has seen no Pod for it",
    ),
    _make_unjoined(
        r"type=(?P<group>[\w.-]+).*timeout=(?P<seconds>\d+)s",
        on="ray JoinTimedOut",
        detail=3,
        meaning="Ray's autoscaler removes workers of the group {group} that have not joined within {seconds} s",
        fix="The Pods' Events say whether they wait for a node or their image. If that has to take so long, raise "
        f"RAY_AUTOSCALER_RECONCILE_ALLOCATE_STATUS_TIMEOUT_S in {AUTOSCALER_ENVIRONMENT}.",
        owner=Owner.WORKLOAD,
    ),
    _make_unjoined(r"type=(?P<group>[\w.-]+)", on="ray Unjoined", usual_seconds=120.0, is_routine=True),
    _make_pasted(Kind.AUTOSCALER_WAITS, on="ray Stuck", detail=0),
    _make_pasted(
        Kind.AUTOSCALER_WAITS,
        r"^(?P<group>[\w.-]+), \d+ launching|: [\w.-]+, (?:requested to launch|queu)",
        on="ray PendingNode",
        meaning="Ray's autoscaler has asked for workers, and has seen no Pods for them",
    ),
    _make_unjoined(r": (?P<group>[\w.-]+), ", on="ray PendingNode"),
    _make_pasted(
        Kind.OTHER,
        on="ray Idle(?:Time)?",
        stage=Stage.CHANGE,
        is_symptom=True,
        meaning="some of its workers are idle",
        fix="The autoscaler removes them after idleTimeoutSeconds, 60 by default. If they stay, check minReplicas, "
        "enableInTreeAutoscaling and the autoscaler's log.",
        commands=_DESCRIBE_CLUSTER,
        owner=Owner.WORKLOAD,
    ),
    Pattern(None, '^File "', on="ray Status", meaning="a traceback lacks its last line, which names the error"),
    Pattern(None, on="container-log (?:EmptyLog|RepeatedLine|LastLine)", meaning="the log has no error"),
    Pattern(None, on="ray .*", meaning="neither an error nor a wait was recognised in Ray's lines"),
)
_make_unstarted: Final = partial(_make_pasted, on="status PENDING", is_symptom=True)
_JOB: Final = (
    _make_unstarted(
        Kind.DEMAND_UNMET,
        "waiting for resources",
        meaning="its job has not started within Ray, and may wait for the resources of its entrypoint",
        fix="Give `analyze` the output of this command: it checks whether any node can offer them.",
        commands=(
            "kubectl get rayjobs {name} --namespace {namespace} --output yaml",
            "kubectl get rayjobs --all-namespaces --output yaml",
        ),
    ),
    _make_unstarted(
        Kind.CLUSTER_NOT_READY,
        meaning="its job has not started within Ray",
        fix="It mostly waits for its runtime environment: read runtime_env_setup-*.log among the head's logs.",
    ),
)
COMPONENT: Final = Component(
    "Ray",
    {
        **{source: tuple(_list_error_patterns(errors)) for source, errors in ERRORS.items()},
        "ray-project/ray python/ray/dashboard/modules/job/common.py": _JOB,
        "ray-project/ray python/ray/autoscaler": (
            *_list_autoscaler_error_patterns(),
            *_AUTOSCALER,
            *_list_error_patterns([_ANY_ERROR]),
        ),
    },
    _KINDS,
)
