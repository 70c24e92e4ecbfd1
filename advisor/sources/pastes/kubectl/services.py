"""Reads a head's Service, its Endpoints and its EndpointSlices: from rows, descriptions and documents.

kubectl prints a lack of endpoints as <none>, as <unset>, or as nothing after the field's name.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from advisor.model.reason import ObjectId
from advisor.sources.pastes.kubectl.manifests import as_dict, as_list, as_text
from advisor.sources.pastes.text import NAME

HEAD_SERVICE_SUFFIX: Final = "-head-svc"
_GENERATED_NAME: Final = re.compile(rf"({NAME}{HEAD_SERVICE_SUFFIX})(?:-[a-z0-9]{{5}})?")
"""An EndpointSlice has its Service's name and five more characters."""
_FIELD: Final = re.compile(r"\s*(?:- )?([A-Z][A-Za-z]+):(.*)")
_ADDRESS: Final = re.compile(r"\d\.\d{1,3}\.\d{1,3}\.\d|[0-9a-f]:[0-9a-f]{0,4}:")
_LABEL: Final = re.compile(r"(?<![\w./-])([\w./-]+)=([\w.-]*)")
_EMPTY: Final = frozenset({"", "<none>", "<unset>"})


class HeadService(NamedTuple):
    """One view of a Service for a head."""

    namespace: str
    name: str
    has_endpoints: bool | None  # whether it leads to any Pod, ready or not; None if the view does not say
    selector: Mapping[str, str]


def read_row(line: str, header: str, namespace: str) -> list[HeadService]:
    """Return the head's Service that a row is about, if any."""
    row = dict(zip(header.split(), line.split(), strict=False))
    if "CLUSTER-IP" not in row and "ENDPOINTS" not in row:
        return []
    name = row.get("NAME", "").rpartition("/")[2]
    has_endpoints = _has_address([row["ENDPOINTS"]]) if "ENDPOINTS" in row else None
    selector = dict(_LABEL.findall(row.get("SELECTOR", "")))
    return _select_head(HeadService(row.get("NAMESPACE", namespace), name, has_endpoints, selector))


def read_description(lines: Sequence[str], default: ObjectId) -> list[HeadService]:
    """Return the head's Service that a description, or a part of one, is about, if any."""
    fields = [(field[1], field[2].strip()) for field in map(_FIELD.fullmatch, lines) if field]
    first = dict(reversed(fields))
    if "Kind" in first or not first.keys() & {"Endpoints", "Subsets"}:  # a RayCluster's status has Endpoints too
        return []
    addresses = [value for name, value in fields if name in ("Endpoints", "Subsets", "Addresses", "NotReadyAddresses")]
    selector = dict(_LABEL.findall(first.get("Selector", "")))
    namespace, name = first.get("Namespace", default.namespace), first.get("Name", default.name)
    return _select_head(HeadService(namespace, name, _has_address(addresses), selector))


def read_tree(tree: Any, namespace: str, *, is_whole: bool) -> Iterator[HeadService]:
    """Yield the heads' Services of a document; only a whole one shows that endpoints are missing."""
    for manifest in as_list(as_dict(tree).get("items")) or [as_dict(tree)]:
        kind, metadata = manifest.get("kind"), as_dict(manifest.get("metadata"))
        if kind not in ("Service", "Endpoints", "EndpointSlice"):
            continue
        has_endpoints = None
        if manifest.get("subsets") or manifest.get("endpoints"):
            has_endpoints = True
        elif is_whole and kind != "Service":
            has_endpoints = False
        name = as_dict(metadata.get("labels")).get("kubernetes.io/service-name") or metadata.get("name")
        stated = as_dict(as_dict(manifest.get("spec")).get("selector"))
        selector = {key: as_text(value) for key, value in stated.items()}
        own_namespace = as_text(metadata.get("namespace")) or namespace
        yield from _select_head(HeadService(own_namespace, as_text(name), has_endpoints, selector))


def _has_address(values: Sequence[str]) -> bool | None:
    """Whether any value has an IP address; None if the sender may have replaced one by other text."""
    if any(map(_ADDRESS.search, values)):
        return True
    return False if _EMPTY.issuperset(values) else None


def _select_head(service: HeadService) -> list[HeadService]:
    if generated := _GENERATED_NAME.fullmatch(service.name):
        return [service._replace(name=generated[1])]
    selects_head = service.selector.get("ray.io/node-type") == "head"
    return [service] if selects_head and re.fullmatch(NAME, service.name) else []
