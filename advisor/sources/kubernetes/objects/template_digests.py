"""Digests of a RayCluster's Pod templates, which show whether a refused Pod is like one that was admitted."""

import hashlib
from functools import lru_cache
from typing import Final

import msgspec

from advisor.sources.text.json_text import decode_json

_DIGEST_BYTES: Final = 4
"""Enough to distinguish the templates of one namespace."""


class _Group(msgspec.Struct):
    template: msgspec.Raw = msgspec.Raw()


class _Spec(msgspec.Struct, rename="camel"):
    head_group_spec: _Group
    worker_group_specs: list[_Group] | None = None


class _Cluster(msgspec.Struct):
    spec: _Spec


def digest_templates(body: bytes | msgspec.Raw) -> tuple[str, ...]:
    """Return a digest for each group, the head's first. The API server sorts keys, so the text can be compared."""
    if (cluster := decode_json(body, _Cluster)) is None:
        return ()
    groups = (cluster.spec.head_group_spec, *(cluster.spec.worker_group_specs or ()))
    return _share(tuple(hashlib.blake2b(group.template, digest_size=_DIGEST_BYTES).hexdigest() for group in groups))


@lru_cache(maxsize=1024)
def _share(digests: tuple[str, ...]) -> tuple[str, ...]:
    return digests
