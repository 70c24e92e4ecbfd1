"""The node from outside: start it in namespaces of its own, run clients in its network, and stop it."""

import contextlib
import os
import shutil
import signal
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fakes.paths import ROOT
from fakes.processes import LabError, Process, run_command, wait_until
from lab.binaries import Toolbox, cache_folder
from lab.node.programs import build_programs

NODE_ADDRESS: Final = "10.99.0.1"
REGISTRY: Final = "registry.test"
"""containerd resolves this name to the node's own registry."""
USER: Final = "advisor"
"""The Kubernetes user of the product's command line."""
RAY_USER: Final = "ray-user"
"""Has only the manual's Role for ``why``, in the namespace of the cases."""
API_SERVER_GROUP: Final = 6443
"""The API server's group ID, by which a firewall rule can tell its packets from the kubelet's."""
_CGROUP: Final = "kuberay-lab-node"
_CPU_SHARES: Final = "4096"
"""With the default, the whole node would get as much of a busy machine as one process."""


@dataclass(frozen=True, slots=True)
class Hierarchy:
    """A cgroup hierarchy, and this process's cgroup in it."""

    controllers: str
    path: str

    @property
    def mount_point(self) -> Path:
        """The conventional mount point."""
        return Path("/sys/fs/cgroup", self.controllers.removeprefix("name=") or "unified")

    @property
    def node_cgroup(self) -> Path:
        """The node's cgroup, below this process's own."""
        return self.mount_point / self.path.lstrip("/") / _CGROUP

    @property
    def mount_options(self) -> str:
        """Arguments of ``mount`` that select it."""
        if not self.controllers:
            return "-t cgroup2"
        return f"-t cgroup -o {'none,' if self.controllers.startswith('name=') else ''}{self.controllers}"


def parse_hierarchies(text: str) -> list[Hierarchy]:
    """Parse /proc/self/cgroup.

    Raises:
        LabError: the machine has only cgroup v2.
    """
    hierarchies = [Hierarchy(*line.split(":", 2)[1:]) for line in text.splitlines()]
    if not any(hierarchy.controllers for hierarchy in hierarchies):
        raise LabError("the node needs cgroup v1; boot with systemd.unified_cgroup_hierarchy=0")
    return hierarchies


def read_hierarchies() -> list[Hierarchy]:
    return parse_hierarchies(Path("/proc/self/cgroup").read_text(encoding="utf-8"))


def find_pod_cgroup(uid: str, controller: str) -> Path:
    """Return the folder with a controller's files for one of the node's Pods."""
    hierarchy = next(found for found in read_hierarchies() if controller in found.controllers.split(","))
    return next(hierarchy.node_cgroup.rglob(f"pod{uid}"))


class Node:
    """Access to a node whose state is in a folder."""

    def __init__(self, tools: Toolbox, folder: Path) -> None:
        self.folder = folder
        self.audit_log = folder / "log" / "audit.jsonl"
        # kubectl finds the product as a plugin beside this Python.
        folders = dict.fromkeys([*(path.parent for path in tools.places.values()), Path(sys.executable).parent])
        self.path = os.pathsep.join([*map(str, folders), os.environ["PATH"]])

    def find_pid(self) -> int | None:
        """Return the PID that holds the node's namespaces, or None."""
        try:
            pid = int((self.folder / "pid").read_text(encoding="utf-8"))
            return pid if f"/{_CGROUP}\n" in Path(f"/proc/{pid}/cgroup").read_text(encoding="utf-8") else None
        except FileNotFoundError:
            return None

    def read_audit_log(self, offset: int) -> list[str]:
        """Return the API server's whole audit lines from a byte offset on."""
        with self.audit_log.open(encoding="utf-8") as log:
            log.seek(offset)
            return [line for line in log if line.endswith("\n")]

    def enter(self, *command: str | Path, user: str = "super-admin") -> list[str]:
        """Wrap a command to run in the node's network as ``user``.

        Raises:
            LabError: the node does not run.
        """
        if (pid := self.find_pid()) is None:
            raise LabError("no node is running; run: make lab-node")
        variables = {
            "PATH": self.path,
            "KUBECONFIG": self.folder / "lib" / "lab" / f"{user}.conf",
            "KUBECACHEDIR": self.folder / "kubectl",
            "NO_PROXY": "*",
            "no_proxy": "*",
        }
        environ = [f"{name}={value}" for name, value in variables.items()]
        return ["nsenter", f"--target={pid}", "--net", "env", *environ, *map(str, command)]

    def run(self, *command: str | Path, stdin: str = "") -> str:
        """Run a client as the cluster's administrator, and return its output."""
        try:
            return run_command(self.enter(*command), stdin=stdin)
        except LabError as error:
            raise LabError(str(error).rpartition("no_proxy=*' ")[2]) from error

    def try_run(self, *command: str | Path) -> str:
        """Like ``run``, but a failure gives no output."""
        try:
            return self.run(*command)
        except LabError:
            return ""


def open_node() -> Node:
    """Return the one node of this machine, whether it runs or not."""
    return Node(build_programs(lambda _: None), cache_folder() / "running-node")


@contextlib.contextmanager
def start_node(node: Node) -> Iterator[Process]:
    """Start the node, and wait until it is Ready.

    Its logs stay in the folder afterwards.

    Raises:
        LabError: it runs already, or does not start.
    """
    if node.find_pid():
        raise LabError(f"a node is running already, as process {node.find_pid()}")
    if os.geteuid():
        raise LabError("the node needs root")
    shutil.rmtree(node.folder, ignore_errors=True)
    for folder in (node.folder / "lib", node.folder / "log", node.folder.with_name("registry")):
        folder.mkdir(parents=True, exist_ok=True)
    namespaces = ("--net", "--cgroup", "--mount", "--uts", "--ipc", "--pid", "--kill-child", "--mount-proc")
    # As process 1, the shell collects orphans. When it ends, so does every process and mount of the node.
    init = ("sh", "-c", '"$@" & wait $!', "sh", sys.executable, "-m", "lab.node.init", node.folder)
    with _create_cgroups() as cgroups:
        environ = {"PATH": node.path, "PYTHONPATH": str(ROOT)}
        entrances = [cgroup / "cgroup.procs" for cgroup in cgroups]
        process = Process("the node", ("unshare", *namespaces, *init), node.folder / "log/init.log", environ, entrances)
        process.start()
        try:
            (node.folder / "pid").write_text(str(process.pid), encoding="utf-8")
            wait_until("the node to be Ready", lambda: _is_ready(node, process), 300, pause=2.0)
            yield process
        finally:
            process.stop(signal.SIGKILL)
    shutil.rmtree(node.folder / "lib")


def _is_ready(node: Node, process: Process) -> bool:
    process.check()
    if not (node.folder / "log" / "kubelet.log").exists():
        return False
    return bool(node.try_run("kubectl", "wait", "--for=condition=Ready", "node/node", "--timeout=1s"))


@contextlib.contextmanager
def _create_cgroups() -> Iterator[list[Path]]:
    """Create a cgroup per hierarchy, below this process's own.

    The caller's limits then apply to all Pods.
    """
    cgroups = [hierarchy.node_cgroup for hierarchy in read_hierarchies()]
    try:
        for cgroup in cgroups:
            cgroup.mkdir(exist_ok=True)
            for name in ("cpuset.cpus", "cpuset.mems"):
                if (cgroup / name).exists():
                    (cgroup / name).write_bytes((cgroup.parent / name).read_bytes())
            if (cgroup / "cpu.shares").exists():
                (cgroup / "cpu.shares").write_text(_CPU_SHARES, encoding="utf-8")
        yield cgroups
    finally:
        wait_until("removing the node's cgroups", lambda: all(map(_remove_cgroup, cgroups)), 60)


def _remove_cgroup(cgroup: Path) -> bool:
    for folder, _, _ in os.walk(cgroup, topdown=False):
        with contextlib.suppress(OSError):
            os.rmdir(folder)
    return not cgroup.exists()
