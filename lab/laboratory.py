"""A control plane and at most two operators, in a temporary folder."""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from lab.binaries import Toolbox
from lab.cgroup import Container, make_container, serve_container
from lab.cluster import Cluster
from lab.control_plane import OPERATOR_NAMESPACE, ControlPlane
from lab.operator import Operator, start_operator
from lab.scenario import OperatorSettings

if TYPE_CHECKING:
    from http.server import ThreadingHTTPServer


class Laboratory:
    """The control plane, cgroup and operators that scenarios use."""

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
        return self.plane.cluster

    def container_address(self) -> str:
        """Return the URL of the container metrics, starting their server if needed."""
        if self._figures is None:
            self._figures = serve_container(self.container)
        return f"http://127.0.0.1:{self._figures.server_address[1]}/metrics"

    def start_operator(self, settings: OperatorSettings) -> Operator:
        """Start the operator under test; for a standby, start a leader first."""
        if settings.standby:
            leader = OperatorSettings(release=settings.release, concurrency=2)
            start_operator(self.plane, self._tools, self.container, self.folder, leader, "leader")
        return start_operator(self.plane, self._tools, self.container, self.folder, settings, "operator")

    def stop_operators(self) -> None:
        """Stop the operators, and delete their lease so the next leads immediately."""
        for name in ("operator", "leader"):
            if name in self.plane.processes.pids():
                self.plane.processes.stop(name)
        self.cluster.delete(f"/apis/coordination.k8s.io/v1/namespaces/{OPERATOR_NAMESPACE}/leases")

    def close(self) -> None:
        if self._figures is not None:
            self._figures.shutdown()
            self._figures.server_close()
        self.plane.down()
        self.container.remove()


@contextlib.contextmanager
def laboratory(
    tools: Toolbox, say: Callable[[str], None], *, keep: Path | None = None, plane: type[ControlPlane] = ControlPlane
) -> Iterator[Laboratory]:
    """Start a lab; afterwards remove its folder, unless ``keep`` names one.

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
