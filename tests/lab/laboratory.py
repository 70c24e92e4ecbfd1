"""A control plane and at most two operators, in a temporary folder."""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from tests.lab.binaries import Toolbox
from tests.lab.cgroup import Container, make_container, serve_container
from tests.lab.cluster import Cluster
from tests.lab.control_plane import OPERATOR_NAMESPACE, ControlPlane
from tests.lab.operator import Operator, start_operator
from tests.lab.scenario import OperatorSettings

if TYPE_CHECKING:
    from http.server import ThreadingHTTPServer


class Laboratory:
    """What scenarios work with."""

    def __init__(
        self, tools: Toolbox, folder: Path, plane: ControlPlane, container: Container, say: Callable[[str], None]
    ) -> None:
        self.folder = folder
        self.plane = plane
        self.container = container
        self.say = say
        self._tools = tools
        self._figures: ThreadingHTTPServer | None = None

    @property
    def cluster(self) -> Cluster:
        """The API server."""
        return self.plane.cluster

    def container_address(self) -> str:
        """Where the figures of the operator's container are."""
        if self._figures is None:
            self._figures = serve_container(self.container)
        return f"http://127.0.0.1:{self._figures.server_address[1]}/metrics"

    def start_operator(self, settings: OperatorSettings) -> Operator:
        """Start the operator that is looked at; before it, where it stands by, the one that leads."""
        if settings.standby:
            leader = OperatorSettings(release=settings.release, concurrency=2)
            start_operator(self.plane, self._tools, self.container, self.folder, leader, "leader")
        return start_operator(self.plane, self._tools, self.container, self.folder, settings, "operator")

    def stop_operators(self) -> None:
        """End the operators, and free their lease so that the next one need not wait for it."""
        for name in ("operator", "leader"):
            if name in self.plane.processes.pids():
                self.plane.processes.stop(name)
        self.cluster.delete(f"/apis/coordination.k8s.io/v1/namespaces/{OPERATOR_NAMESPACE}/leases")

    def close(self) -> None:
        """End everything."""
        if self._figures is not None:
            self._figures.shutdown()
            self._figures.server_close()
        self.plane.down()
        self.container.remove()


@contextlib.contextmanager
def laboratory(
    tools: Toolbox, say: Callable[[str], None], *, keep: Path | None = None, plane: type[ControlPlane] = ControlPlane
) -> Iterator[Laboratory]:
    """A lab that is up; afterwards nothing is left of it, unless ``keep`` names a folder for its logs.

    Raises:
        BuildError: a program is not built.
        LabError: a part does not start.
    """
    folder = keep or Path(tempfile.mkdtemp(prefix="kuberay-lab-"))
    folder.mkdir(parents=True, exist_ok=True)
    lab = Laboratory(tools, folder, plane(tools, folder), make_container(f"kuberay-lab-{os.getpid()}"), say)
    try:
        lab.plane.up()
        yield lab
    finally:
        lab.close()
        if keep is None:
            shutil.rmtree(folder, ignore_errors=True)
