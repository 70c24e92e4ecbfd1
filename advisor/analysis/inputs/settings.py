"""Applies the settings of an analysis to a loaded input, and notes those that cannot take effect."""

from dataclasses import replace

from advisor.analysis.inputs.loading import LoadedInput, add_notes
from advisor.analysis.options import Options
from advisor.model.inputs.source_data import ReadNote
from advisor.model.inputs.work import HotKeyLimits
from advisor.signals.facts.facts_signals import FactsObservation


def apply_settings(loaded: LoadedInput, options: Options) -> LoadedInput:
    """Return the input as measured with these settings; loading has used the defaults."""
    limits = HotKeyLimits(*(getattr(options.thresholds, name) for name in HotKeyLimits._fields))
    if limits == HotKeyLimits() or isinstance(loaded.observed, FactsObservation):
        return loaded
    if (observed := loaded.observed.with_hot_key_limits(limits)) is not None:
        return replace(loaded, observed=observed)
    differences = ", ".join(
        f"thresholds.{name} = {default:g} instead of {value:g}"
        for name, default, value in zip(limits._fields, HotKeyLimits(), limits, strict=True)
        if value != default
    )
    message = (
        f"has looked for hot keys with {differences}, so your value can only silence the finding; "
        "to look with it, analyse the operator without the watcher"
    )
    return add_notes(loaded, [ReadNote(where="watcher", message=message)])
