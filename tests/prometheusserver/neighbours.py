"""What an ordinary cluster's Prometheus holds beside KubeRay, under the same metric names."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fakes.prometheus.targets import target, with_target

_CONTAINER_SERIES: Final = ("container_", "kube_")
_PROCESS_SERIES: Final = ("process_", "go_", "up{")
_CLIENT_GO_SERIES: Final = ("workqueue_", "rest_client_", *_PROCESS_SERIES)
_KUEUE_CONTROLLERS: Final = tuple(
    f"{kind}_controller" for kind in ("workload", "clusterqueue", "localqueue", "resourceflavor", "admissioncheck")
)
"""Some of its own controllers (kubernetes-sigs/kueue, pkg/controller/core)."""


def copy_as_neighbours(lines: Sequence[str], namespace: str) -> Iterator[str]:
    """Yield an operator's samples again as those of Kueue, the API server and CoreDNS, with the end of the file.

    Kueue shares the operator's namespace, and has controllers for Ray's kinds beside its own.
    """
    samples = [line for line in lines if not line.startswith("#")]
    own = [line for line in samples if not line.startswith(_CONTAINER_SERIES)]
    queued = [line.replace("raycluster", name) for name in _KUEUE_CONTROLLERS for line in own if '"raycluster"' in line]
    kueue = (line.replace("ray-operator-leader", "c1f6bfd2.kueue.x-k8s.io") for line in (*own, *queued))
    yield from _relabel(kueue, "kueue-controller-manager", namespace)
    queues = (line.replace('"ray', '"crd-') for line in own if line.startswith(_CLIENT_GO_SERIES))
    yield from _relabel(queues, "apiserver", "default")
    yield from _relabel((line for line in own if line.startswith(_PROCESS_SERIES)), "coredns", "kube-system")
    containers = (line for line in samples if line.startswith(_CONTAINER_SERIES))
    yield from with_target(containers, target({"pod": "kueue-controller-manager-0", "container": "manager"}, "replace"))
    yield "# EOF\n"


def _relabel(samples: Iterable[str], job: str, namespace: str) -> Iterator[str]:
    labels = {"job": job, "namespace": namespace, "pod": f"{job}-0", "instance": f"{job}:8080"}
    return with_target(samples, target(labels, "replace"))
