"""The programs that a real node needs beside those of the lab's control plane."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final

from lab.binaries import KUBERAY_RELEASES, BuildError, Module, Toolbox, build, build_module, cache_folder
from lab.prebuilt import Prebuilt

_NODE: Final = Prebuilt("kubernetes-node", "1.34.3", "d1f62e267993e810823d9feecd9937b0295115d285a703e345630a9df4131c16")
_CLIENT: Final = Prebuilt(
    "kubernetes-client", "1.34.3", "1d64241b9bc5bd6513094543b98e19ce80918b9df392cee6e001aebaafadcc8e"
)
_DNS: Final = Prebuilt("coredns", "1.8.4", "c08a38880c25d4e5ac2be81f308530d3be55a25b7ee6cbeea67552a449273c7e")
_PREBUILT: Final = {"kubelet": _NODE, "kube-proxy": _NODE, "kubeadm": _NODE, "kubectl": _CLIENT, "coredns": _DNS}
_MODULE: Final = Module("node", dict.fromkeys(_PREBUILT, ""), {}, prebuilt=_PREBUILT)
_SYSTEM_PROGRAMS: Final = (
    *("buildah", "busybox", "containerd", "curl", "debootstrap", "docker-registry", "ip", "iptables", "micromamba"),
    *("nsenter", "openssl", "runc", "setpriv", "unshare", "/usr/lib/cni/bridge"),
)


def build_programs(say: Callable[[str], None]) -> Toolbox:
    """Fetch or build the node's programs, unless they are in the cache.

    Raises:
        BuildError: a system package is missing, or a program cannot be built.
    """
    if missing := [name for name in _SYSTEM_PROGRAMS if shutil.which(name) is None]:
        raise BuildError(f"not installed: {', '.join(missing)}; install micromamba, and run: make lab-node-build")
    tools = build(say, only=("controlplane", "helm", f"operator-{KUBERAY_RELEASES[-1]}"))
    place: Path = build_module(_MODULE, say, cache_folder(), compiles=False)
    return Toolbox({**tools.places, **{name: place / name for name in _PREBUILT}})
