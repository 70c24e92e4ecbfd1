"""Chooses the patches that fit how an operator is installed."""

from collections.abc import Sequence

from msgspec.structs import replace

from advisor.model.advice import Advice, Patch
from advisor.model.inputs.placement import Installer


def mark_preferred(patches: Sequence[Patch], advice: Advice, installer: Installer | None) -> tuple[Patch, ...]:
    """Mark the patches that together set every advised value. An unknown installer is taken for Helm, the usual one."""
    changes = sum(knob.moves for _, knob in advice.knobs())
    values = sum(patch.text.count(": ") for patch in patches if patch.kind == "helm-values")
    kinds = {patch.kind for patch in patches}
    if installer in (None, "helm") and values >= changes:
        chosen = {"helm-values"}
    elif installer == "kustomize":
        chosen = kinds - {"helm-values", "deployment-args", "deployment-resources"}
    else:
        chosen = kinds - {"helm-values", "kustomize"}
    return tuple(replace(patch, is_preferred=patch.kind in chosen) for patch in patches)
