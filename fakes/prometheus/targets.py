"""Add a scrape target's labels to streamed OpenMetrics text."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, Literal

OnClash = Literal["rename", "keep", "replace"]

_NAME: Final = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*")
_LABEL: Final = re.compile(r'\s*([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\]|\\.)*)"\s*,?\s*')
_ESCAPES: Final = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})


@dataclass(frozen=True, slots=True)
class Target:
    """Target labels to add, and the policy for label clashes.

    ``on_clash``: ``rename`` keeps the series' label as ``exported_NAME``, as Prometheus does by default; ``keep``
    keeps only the series' label, as ``honor_labels`` and external labels do; ``replace`` overwrites it. Series whose
    names start with a prefix in ``leave`` come from another target and stay unchanged.
    """

    labels: tuple[tuple[str, str], ...]
    on_clash: OnClash = "rename"
    leave: tuple[str, ...] = ()


def target(labels: Mapping[str, str], on_clash: OnClash = "rename", leave: Iterable[str] = ()) -> Target:
    return Target(tuple(labels.items()), on_clash, tuple(leave))


OPERATOR_TARGET: Final = target(
    {"job": "kuberay-operator", "namespace": "kuberay", "pod": "kuberay-operator-0"}, "keep", ("container_", "kube_")
)
"""What a Prometheus adds to the operator's series, for recordings of the operator's own endpoint."""


def with_target(pieces: Iterable[str], added: Target) -> Iterator[str]:
    """Add the target's labels; input and output chunks are whole lines.

    Raises:
        ValueError: a line is no sample with classic names.
    """
    # The lines of a series are consecutive, so cache only the last series.
    before = after = "\n"
    for piece in pieces:
        for line in piece.splitlines(keepends=True):
            if line.startswith("#") or not line.strip():
                yield line
                continue
            if not line.startswith(before):
                before, after = _series(line), _add_labels(_series(line), added)
            yield after + line[len(before) :]


def _series(line: str) -> str:
    """Return the name, the labels and the following space."""
    name = _NAME.match(line)
    if name is None:
        raise ValueError(f"no sample: {line.rstrip()}")
    end = name.end()
    if line[end : end + 1] == "{":
        end += 1
        while (label := _LABEL.match(line, end)) is not None:
            end = label.end()
        if line[end : end + 1] != "}":
            raise ValueError(f"labels do not end: {line.rstrip()}")
        end += 1
    if line[end : end + 1] != " ":
        raise ValueError(f"no value: {line.rstrip()}")
    return line[: end + 1]


def _add_labels(series: str, added: Target) -> str:
    if series.startswith(added.leave):
        return series
    name, _, rest = series.rstrip(" }").partition("{")
    own: dict[str, str] = dict(_LABEL.findall(rest))
    new = {label: value.translate(_ESCAPES) for label, value in added.labels}
    if added.on_clash == "rename":
        for clash in [label for label in own if label in new]:
            free = f"exported_{clash}"
            while free in own or free in new:
                free = f"exported_{free}"
            own[free] = own.pop(clash)
        labels = own | new
    else:
        labels = own | new if added.on_clash == "replace" else new | own
    text = ",".join(f'{label}="{value}"' for label, value in labels.items())
    return f"{name}{{{text}}} "
