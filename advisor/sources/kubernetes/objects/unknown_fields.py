"""Finds the spec fields of a newer KubeRay, which may explain what would otherwise look like the operator's fault."""

from typing import Final

import msgspec

from advisor.reasons.components import raycluster, rayjob, rayservice
from advisor.sources.text.json_text import decode_json

_Fields = dict[str, msgspec.Raw]
_KNOWN: Final = {
    "RayCluster": raycluster.SPEC_FIELDS,
    "RayJob": rayjob.SPEC_FIELDS,
    "RayService": rayservice.SPEC_FIELDS,
}


class _Object(msgspec.Struct):
    spec: _Fields | None = None


def find_unknown_fields(kind: str, body: bytes | msgspec.Raw) -> tuple[str, ...]:
    """Return the paths of an object's unknown spec fields; none for other kinds than Ray's."""
    obj = decode_json(body, _Object) if kind in _KNOWN else None
    if obj is None or obj.spec is None:
        return ()
    groups = decode_json(obj.spec.get("workerGroupSpecs", b"[]"), list[_Fields])
    in_groups = {name for group in groups or () for name in group} - raycluster.GROUP_FIELDS
    paths = (*(obj.spec.keys() - _KNOWN[kind]), *(f"workerGroupSpecs.{name}" for name in in_groups))
    return tuple(f"spec.{path}" for path in sorted(paths))
