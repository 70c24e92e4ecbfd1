"""Controller loops that several tests drive."""

import pytest

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.priority_queue import PriorityQueue
from tests.simulator.queueing.rigs import Recorder, Rig


@pytest.fixture(params=[PriorityQueue, ClassicQueue], ids=["priority", "classic"])
def rig(request: pytest.FixtureRequest) -> Rig:
    """A loop with one idle worker, on each kind of queue."""
    rig = Rig(Recorder(request.param()))
    rig.start()
    return rig


@pytest.fixture
def urgent() -> Rig:
    """A loop on the priority queue, with a key at priority 10."""
    rig = Rig(Recorder(PriorityQueue()))
    rig.start()
    rig.add("k", priority=10)
    return rig
