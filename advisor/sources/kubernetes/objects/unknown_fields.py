"""Finds the spec fields of a newer KubeRay, which may explain what would otherwise look like the operator's fault."""

from collections.abc import Iterator
from itertools import repeat
from typing import Final

import msgspec

from advisor.reasons.components import raycluster, rayjob, rayservice

_Fields = dict[str, msgspec.Raw]
_KNOWN: Final = {
    "RayCluster": raycluster.SPEC_FIELDS,
    "RayJob": rayjob.SPEC_FIELDS,
    "RayService": rayservice.SPEC_FIELDS,
}
_ERRORS: Final = (msgspec.DecodeError, UnicodeDecodeError)


class _Object(msgspec.Struct):
    spec: _Fields | None = None


class _Page(msgspec.Struct):
    items: list[_Object] | None = None


_OBJECT: Final = msgspec.json.Decoder(_Object)
_PAGE: Final = msgspec.json.Decoder(_Page)
_GROUPS: Final[msgspec.json.Decoder[list[_Fields] | None]] = msgspec.json.Decoder(list[_Fields] | None)


def find_in_object(kind: str, body: bytes | msgspec.Raw) -> tuple[str, ...]:
    """Return the paths of an object's unknown spec fields; none for other kinds than Ray's."""
    try:
        return _find(kind, _OBJECT.decode(body)) if kind in _KNOWN else ()
    except _ERRORS:
        return ()


def find_in_page(kind: str, body: bytes) -> Iterator[tuple[str, ...]]:
    """Yield the same for each object of a list, and nothing but empty results after its end."""
    try:
        yield from [_find(kind, item) for item in _PAGE.decode(body).items or ()] if kind in _KNOWN else ()
    except _ERRORS:
        pass
    yield from repeat(())


def _find(kind: str, item: _Object) -> tuple[str, ...]:
    spec = item.spec or {}
    groups = _GROUPS.decode(spec["workerGroupSpecs"]) if "workerGroupSpecs" in spec else None
    in_groups = {name for group in groups or () for name in group} - raycluster.GROUP_FIELDS
    paths = (*(spec.keys() - _KNOWN[kind]), *(f"workerGroupSpecs.{name}" for name in in_groups))
    return tuple(f"spec.{path}" for path in sorted(paths))
