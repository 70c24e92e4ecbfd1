"""The Ray objects among the samples in KubeRay's Go module."""

import itertools
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any, Final

from lab.binaries import KubeRayRelease, find_operator_source
from lab.manifests import read_all
from lab.ray_objects import PLURALS
from lab.turns.case import SAMPLES, Case
from lab.workload import Workload

_NEEDED_PLURALS: Final = {"ServiceAccount": "serviceaccounts", "Secret": "secrets"}
"""The other objects of a sample that the operator reads."""


def read_samples(release: KubeRayRelease) -> Iterator[Case]:
    """Yield a case for each object, which is created in the first round and deleted in the second."""
    folder, numbers = find_operator_source(release) / "config" / "samples", itertools.count()
    for path in sorted(folder.rglob("*.yaml")):
        manifests = read_all(path.read_text(encoding="utf-8"))
        needed = [manifest for manifest in manifests if manifest.get("kind") in _NEEDED_PLURALS]
        for manifest in manifests:
            if manifest.get("kind") in PLURALS:
                rounds = (partial(_create, manifest, needed), Workload.delete)
                yield Case(manifest["kind"], SAMPLES, f"sample-{next(numbers)}", (), rounds, path.name)


def _create(manifest: dict[str, Any], needed: Sequence[dict[str, Any]], workload: Workload) -> None:
    for other in needed:
        body = other | {"metadata": {"name": other["metadata"]["name"]}}
        workload.api.post(f"{workload.namespace_path}/{_NEEDED_PLURALS[other['kind']]}", body, may_exist=True)
    metadata = manifest["metadata"] | {"name": workload.name, "namespace": workload.namespace}
    workload.api.create_ray(manifest | {"apiVersion": "ray.io/v1", "metadata": metadata})
