"""Ray objects for the service's list."""

from advisor.model.chain import Cause, Chain, ChainState, Link, LinkKind, LinkState
from advisor.model.formatting import format_instant
from advisor.model.reason import ReasonKind
from advisor.service.state.object_index import ObjectList
from fakes.service.running_service import NOW, World

PASTE = "demo-head-k2x9q  0/1  ImagePullBackOff  0  12m"


def make_chain(number, *, name="", message="Back-off pulling image", state=ChainState.BLOCKED):
    """Build `job-NUMBER` in one of three namespaces; a lower number is older, and an odd one has a wrong image."""
    name = name or f"job-{number}"
    reason = ReasonKind.IMAGE_PULL_FAILED if number % 2 else None
    cause = Cause(link=LinkKind.HEAD, summary="its Pod does not start", reason=reason, message=message, fix="Fix it.")
    return Chain(
        kind="RayJob" if number % 5 else "RayService",
        namespace=f"team-{number % 3}",
        name=name,
        state=state,
        links=(
            Link(kind=LinkKind.CLUSTER, state=LinkState.DONE, object=f"RayCluster/{name}-x7k"),
            Link(kind=LinkKind.HEAD, state=LinkState.BLOCKED, object=f"Pod/{name}-x7k-head", detail="pending"),
        ),
        cause=None if state is ChainState.READY else cause,
        created=format_instant(NOW - 20_000.0 + number),
    )


def make_list(*chains):
    return ObjectList(NOW - 60.0, chains, (), has_source=True)


def make_object_world(**chains_by_operator):
    """Build a service whose operators have these objects."""
    world = World()
    for operator, chains in chains_by_operator.items():
        world.analysed(operator)
        world.objects.keep(operator, make_list(*chains))
    return world
