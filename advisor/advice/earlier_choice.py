"""Uses the choice of the last analysis again, because a new choice costs seconds of simulation.

Each choice stores its *basis*, a digest of the inputs that it follows from (`make_basis`). The service analyses every
few minutes, but a nightly sweep comes once a day. So of a day's analyses, all but a few have the same basis, and
simulate nothing. During a backlog, each analysis has a new basis. Without kept loads, the basis is not compared.

An incident starts a *quick* analysis, which is not allowed to simulate, so that its notice is not held up. A quick
analysis has only formulas. Unless it sees a backlog or timeouts of Pods, those must not overrule what the simulator
said of the same settings. `reuse_choice` and `add_earlier_forecasts` have the details.
"""

from hashlib import sha256

import msgspec
from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose
from advisor.advice.loads.kept import is_late_with, is_served_with
from advisor.advice.results.choice import Choice
from advisor.advice.values import get_values, list_moves
from advisor.model.setting_table import SettingName


def reuse_choice(earlier: Choice, basis: str, inputs: AdviceInputs) -> Choice | None:
    """Return the earlier choice if it still holds for the inputs of this ``basis``; None if a new choice is needed.

    The earlier choice holds in three cases, of which the first that applies counts:

    1. There are kept loads, and the basis is the same. The choice is returned unchanged.
    2. There are kept loads, and the operator's concurrency cannot be seen. The choice is returned without its basis and
       without its curve of delays.
    3. The analysis is quick and has found neither a backlog nor timeouts of Pods, and the earlier choice was to keep
       the concurrency, QPS and CPU limit that the operator still has. The choice is returned without its curve.
    """
    if inputs.loads and earlier.basis == basis:
        return earlier
    if inputs.loads and not inputs.present.is_known(SettingName.CONCURRENCY):
        # The operator's new Pod shows no settings while it waits for the lease, so nothing can be chosen now. The empty
        # basis makes the next analysis that sees the settings choose again.
        return replace(earlier, basis="", curve=None)
    kept_present_settings = not list_moves(earlier.advice) and earlier.advice.sizing == inputs.present.sizing
    if _is_quick_without_news(inputs) and kept_present_settings:
        return replace(earlier, curve=None)
    return None


def add_earlier_forecasts(choice: Choice, earlier: Choice, inputs: AdviceInputs) -> Choice:
    """Return a new choice, with the simulated forecasts of the earlier choice if those are for the present settings.

    Suppose that the simulator predicted a delay of 4 s for ten workers, and the user has just applied them. A quick
    analysis cannot simulate, so it would lose that forecast. It takes the 4 s over as the delay with the present
    settings. That happens only in a quick analysis that has found neither a backlog nor timeouts of Pods, and only if
    the new choice changes no setting and the operator has exactly the values of the earlier choice. The result then
    also has the earlier headroom, and no curve of delays. In any other case the new choice is returned unchanged.
    """
    if not _is_quick_without_news(inputs) or list_moves(choice.advice) or not _is_applied(earlier, inputs):
        return choice
    delays = {name: replace(delay, now_seconds=delay.seconds) for name, delay in earlier.delays.items()}
    return replace(choice, delays=choice.delays | delays, headroom=earlier.headroom, curve=None)


def _is_quick_without_news(inputs: AdviceInputs) -> bool:
    """Whether the analysis is quick (it must not simulate), and has found neither a backlog nor timeouts of Pods.

    A kept load that has only just begun counts as a backlog here.
    """
    has_backlog = inputs.backlog is not None or any(kept.model.has_just_begun for kept in inputs.loads)
    capacity = inputs.capacity
    is_overloading = capacity is not None and capacity.is_harmful and inputs.present.workers >= capacity.tried_workers
    return inputs.is_quick and not has_backlog and not is_overloading


def _is_applied(choice: Choice, inputs: AdviceInputs) -> bool:
    """Whether the operator has exactly the values of a choice. A setting that cannot be seen is not compared.

    Only the concurrency, QPS, Burst and the CPU limit are compared. A value above the chosen one gives False.
    """
    chosen_values = choice.advice.present_values | get_values(list_moves(choice.advice))
    return inputs.present.is_same(chosen_values)


def make_basis(inputs: AdviceInputs, limits: Limits) -> str:
    """Return a digest of the inputs that a choice follows from.

    The digest leaves out what changes with each analysis, such as the time of the analysis. The exception is the time
    of a present backlog, so each analysis of a backlog has a new digest. The digest also leaves out whether the
    analysis is quick, and the values that the last recommendation needed.
    """
    present = inputs.present
    results = [
        (kept.name, kept.load.worst.is_late, is_late_with(kept.load, present), is_served_with(kept.load, present))
        for kept in inputs.loads
    ]
    models = [(kept.modelled.until, kept.model.has_just_begun, kept.load.capacity_rose_at) for kept in inputs.loads]
    ceilings = {name: ceiling.value for name, ceiling in limits.list_ceilings(Purpose.STEP).items()}
    changes = [(change.time, change.comparison.outcome, change.comparison.predictions) for change in inputs.changes]
    can_offer = inputs.findings.allows_offer and not any(kept.load.worst.is_late for kept in inputs.loads)
    basis = (
        results,
        models,
        inputs.capacity,
        None if inputs.backlog is None else inputs.backlog.load.window,
        inputs.findings.is_behind,
        can_offer,
        present,
        inputs.target.settings.version,
        ceilings,
        changes,
        inputs.objective,
        inputs.policy,
    )
    return sha256(msgspec.json.encode(basis, order="deterministic")).hexdigest()[:16]
