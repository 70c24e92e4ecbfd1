"""Runs inside the node's new namespaces: isolates them from the machine, and supervises Kubernetes."""

import os
import shutil
import sys
import time
from pathlib import Path
from typing import Final

from fakes.processes import LabError, Process, Processes, run_command, wait_until
from lab.node.machine import API_SERVER_GROUP, NODE_ADDRESS, RAY_USER, USER, read_hierarchies

_LAB: Final = "/var/lib/lab"
_PKI: Final = f"{_LAB}/pki"
_ADMIN: Final = f"--kubeconfig={_LAB}/super-admin.conf"
_SERVICES: Final = "10.96.0.0/16"
_KUBELET_SYSCTLS: Final = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/keys/root_maxbytes": 25_000_000,
}
"""The kubelet would set these for the whole machine. It finds them in private files instead."""

_STORAGE: Final = {
    "registry": f"docker-registry serve {_LAB}/registry.yaml",
    "containerd": f"containerd --config={_LAB}/containerd.toml",
    "etcd": """etcd --data-dir=/var/lib/etcd --unsafe-no-fsync --log-level=warn
        --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379""",
    # The ready-made etcd is too old for WatchList.
    "kube-apiserver": f"""setpriv --regid={API_SERVER_GROUP} --clear-groups --pdeathsig=keep
        kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address={NODE_ADDRESS}
        --service-cluster-ip-range={_SERVICES} --authorization-mode=Node,RBAC --client-ca-file={_PKI}/ca.crt
        --tls-cert-file={_PKI}/apiserver.crt --tls-private-key-file={_PKI}/apiserver.key
        --kubelet-client-certificate={_PKI}/apiserver-kubelet-client.crt
        --kubelet-client-key={_PKI}/apiserver-kubelet-client.key --kubelet-preferred-address-types=InternalIP
        --service-account-issuer=https://kubernetes.default.svc.cluster.local
        --service-account-key-file={_PKI}/sa.key --service-account-signing-key-file={_PKI}/sa.key
        --audit-policy-file={_LAB}/audit.yaml --audit-log-path=/var/log/audit.jsonl --feature-gates=WatchList=false""",
}
_API_CLIENTS: Final = {
    "kube-scheduler": f"kube-scheduler --kubeconfig={_LAB}/scheduler.conf --leader-elect=false --secure-port=0",
    "kube-controller-manager": f"""kube-controller-manager --kubeconfig={_LAB}/controller-manager.conf
        --leader-elect=false --secure-port=0 --use-service-account-credentials --root-ca-file={_PKI}/ca.crt
        --service-account-private-key-file={_PKI}/sa.key --flex-volume-plugin-dir=/var/lib/kubelet/volume-plugins""",
    "kubelet": f"kubelet --config={_LAB}/kubelet.yaml --kubeconfig={_LAB}/kubelet.conf --node-ip={NODE_ADDRESS}",
    # The size of the conntrack table belongs to the whole machine.
    "kube-proxy": f"kube-proxy {_ADMIN} --cluster-cidr=10.99.0.0/16 --conntrack-max-per-core=0 --oom-score-adj=0",
    "coredns": f"coredns -conf {_LAB}/Corefile",
}


def _run(command: str) -> str:
    return run_command(command.split())


def _mount_private_files(folder: Path) -> None:
    _run("mount -t sysfs sysfs /sys")
    _run("mount -t tmpfs tmpfs /sys/fs/cgroup")
    # Mounted again, each hierarchy has the node's cgroup as its root.
    for hierarchy in read_hierarchies():
        hierarchy.mount_point.mkdir()
        _run(f"mount {hierarchy.mount_options} cgroup {hierarchy.mount_point}")
    _run("mount -t tmpfs tmpfs /run")
    run_command(["mount", "--bind", folder / "lib", "/var/lib"])
    run_command(["mount", "--bind", folder / "log", "/var/log"])
    # The registry's files outlive the node, because pushing Ray's image takes long.
    run_command(["mount", "--bind", "--mkdir", folder.with_name("registry"), "/var/lib/registry"])
    for shared in ("kernel", "vm", "fs"):
        _run(f"mount --bind -o ro /proc/sys/{shared} /proc/sys/{shared}")
    for name, value in _KUBELET_SYSCTLS.items():
        private = Path("/run", Path(name).name)
        private.write_text(f"{value}\n", encoding="utf-8")
        if Path("/proc/sys", name).exists():
            _run(f"mount --bind {private} /proc/sys/{name}")
    # Only among the node's own mounts: unshare has detached them from the machine's.
    _run("mount --make-rshared /")


def _create_network() -> None:
    """A bridge for Pods, and a route to Services. There is no default route."""
    _run("hostname node")
    _run("ip link set lo up")
    _run("ip link add cni0 address 02:00:00:00:00:01 type bridge")
    _run(f"ip address add {NODE_ADDRESS}/16 dev cni0")
    _run("ip link set cni0 up")
    _run(f"ip route add {_SERVICES} dev cni0")
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="utf-8")


def _create_credentials() -> None:
    config = f"--config={_LAB}/kubeadm.yaml"
    for certificate in ("ca", "apiserver", "apiserver-kubelet-client"):
        _run(f"kubeadm init phase certs {certificate} {config}")
    # kubeadm would look a version up online to make this key.
    _run(f"openssl genrsa -out {_PKI}/sa.key 2048")
    _run(f"kubeadm init phase kubeconfig all {config} --kubeconfig-dir={_LAB}")
    for user in (USER, RAY_USER):
        kubeconfig = Path(_LAB, f"{user}.conf")
        kubeconfig.touch(mode=0o600)
        kubeconfig.write_text(_run(f"kubeadm kubeconfig user {config} --client-name={user}"), encoding="utf-8")


def _start(processes: Processes, commands: dict[str, str]) -> None:
    for name, command in commands.items():
        processes.start(Process(name, command.split(), Path(f"/var/log/{name}.log")))


def _is_api_ready(processes: Processes) -> bool:
    processes.check()
    try:
        _run(f"kubectl {_ADMIN} get --raw /readyz")
    except LabError:
        return False
    return True


def run_node(folder: Path) -> None:
    """Run until a component ends."""
    if os.getppid() != 1 or os.getpid() > 10:
        raise LabError("this changes mounts and routes, and runs only in new namespaces; run: make lab-node")
    _mount_private_files(folder)
    _create_network()
    shutil.copytree(Path(__file__).parent / "config", _LAB)
    os.environ["HOME"] = _LAB
    _create_credentials()
    processes = Processes()
    _start(processes, _STORAGE)
    wait_until("the API server", lambda: _is_api_ready(processes), 180, pause=1.0)
    _run(
        f"kubectl {_ADMIN} create clusterrolebinding kubelet --clusterrole=system:kubelet-api-admin "
        "--user=kube-apiserver-kubelet-client"
    )
    _start(processes, _API_CLIENTS)
    while True:
        time.sleep(1.0)
        processes.check()


if __name__ == "__main__":
    try:
        run_node(Path(sys.argv[1]))
    except LabError as error:
        sys.exit(str(error))
