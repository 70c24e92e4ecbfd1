"""Finds a controller that gets less done with its present reconcile workers than it did with fewer.

Workers can compete for something that gets slower when it is shared, such as a disk or a lock. The metrics of a single
setting cannot show that. So this finding needs a facts file in which the user states the throughput that they measured
with different numbers of workers.

Suppose that `thresholds.slower_with_more_ratio` is 10%, that 4 workers finished 0.3 objects a second, and that the
present 20 workers finish 0.1. The present throughput is more than 10% below the best one, so the finding is made, and
the rule proposes to go back to 4 workers. From 0.27 objects a second on, there would be no finding: the throughput has
then only stopped growing. Measurements with more workers than there are now are ignored (`causes.best_workers`).
"""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LONG_RECONCILE_SECONDS, SLIGHT, Candidate
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.model.advice import Direction, KnobAdvice
from advisor.model.finding import Evidence, Finding, FindingCode
from advisor.model.formatting import format_value
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName
from advisor.model.signals import ControllerSignals

_PAGE = Page(
    code=FindingCode.CONTENTION,
    title="More reconcile workers get less done",
    decisions=(Decision("Fewer workers were faster", "find the shared resource", concurrency="lower"),),
    meaning=(
        "Throughput has gone down as workers were added: they compete for something that gets slower when shared - a "
        "disk, a lock, an API server, a remote service."
    ),
    condition="Measured points of throughput by workers show that fewer workers got significantly more done.",
    refuted_by="A throughput that stays level or rises with the workers: level is a limit, not contention.",
    what_to_do="Go back to the number of workers that got most done, then find what they compete for.",
    what_not_to_do="Do not raise concurrency, however many keys wait.",
    rests_on=(
        "A user of Flux measured it: with 4 workers an object took 10 to 15 s, with 20 workers 3 to 4 min "
        '(fluxcd/kustomize-controller, report "kustomize-controller concurrency reduces performance").'
    ),
    thresholds=("slower_with_more_ratio",),
)


def _examine(case: Case) -> Finding | None:
    """Return the finding for the first controller that got more done with fewer workers; None if there is none.

    The present throughput must be more than `thresholds.slower_with_more_ratio` below the best one. The finding is at
    least a warning, even if no object waits.
    """
    contended = _list_contended_controllers(case)
    if not contended:
        return None
    controller, best_workers = contended[0]
    points = sorted(controller.scaling, key=lambda point: point.workers)
    measurements = ", ".join(f"{point.workers:g} reconcile workers {point.items_per_second:g}/s" for point in points)
    return finding(
        case,
        _PAGE,
        severity=warning_at_least(case.harm),
        summary=f"{controller.controller} got most done with {best_workers:g} reconcile workers, and less now.",
        shown=(
            Evidence(text=f"measured: {measurements}", origin="measured points"),
            evidence("reconcile workers", controller.max_concurrent_reconciles),
            evidence("time of one reconcile, mean", controller.work_seconds_mean),
        ),
        checks=(check("Is the throughput level rather than falling?", f"most at {best_workers:g} reconcile workers"),),
        next_steps=("find what the reconcile workers compete for: disk, locks, a remote service",),
        subject=controller.controller,
        lost_seconds=case.worker_bound_seconds,
    )


def _list_contended_controllers(case: Case) -> list[tuple[ControllerSignals, float]]:
    """Return each controller that got more done with fewer reconcile workers than it has now; empty if there is none.

    The present throughput must be more than `thresholds.slower_with_more_ratio` below the highest measured throughput.
    Each controller is paired with the number of workers that gave that highest throughput, or with the smaller of two
    equally good numbers. Measurements with more workers than there are now are ignored.
    """
    contended = []
    for controller in case.signals.controllers:
        best_workers = causes.best_workers(controller, case.thresholds)
        if best_workers is not None:
            contended.append((controller, best_workers))
    return contended


def _suspect(case: Case) -> Candidate | None:
    """Return contention as slightly possible if several workers of a controller take `LONG_RECONCILE_SECONDS` each.

    That controller's reconciles must take at least `LONG_RECONCILE_SECONDS` on average, and an unknown number of
    workers counts as one. The first such controller is named. Without such a controller, the result is None. It is also
    None if the time of calls to other services is known, since such calls can explain long reconciles. A controller
    whose throughput was measured with different numbers of workers is passed over, because those measurements already
    prove contention or rule it out.
    """
    if case.signals.external.call_seconds_mean.known:
        return None
    for controller in case.signals.controllers:
        workers = controller.max_concurrent_reconciles.or_else(1.0)
        are_reconciles_long = controller.work_seconds_mean.at_least(LONG_RECONCILE_SECONDS)
        was_throughput_measured = bool(controller.scaling)
        if workers > 1.0 and are_reconciles_long and not was_throughput_measured:
            reconcile_time = format_value(controller.work_seconds_mean.or_else(0.0), "seconds")
            reason = f"{workers:.0f} reconcile workers may slow each other down: a reconcile takes {reconcile_time}"
            return Candidate(_PAGE.code, SLIGHT, reason, (f"controllers.{controller.controller}.scaling",))
    return None


def _lower_workers(case: Case, current_workers: float | None, _policy: Policy) -> KnobAdvice:
    """Recommend the number of workers with the highest measured throughput. Call this only if the finding was made.

    If several controllers got more done with fewer workers, the number is that of the first of them. Measurements with
    more workers than that controller has now are ignored.
    """
    _controller, best_workers = _list_contended_controllers(case)[0]
    reason = f"{best_workers:g} reconcile workers got more done than the present number"
    return KnobAdvice(direction=Direction.LOWER, current=current_workers, value=best_workers, reason=reason)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="more reconcile workers got less done",
    excludes=(FindingCode.WORKERS_SATURATED,),
    suspect=_suspect,
    causal_order=60,
    fixed_by=SettingName.CONCURRENCY,
    forbids_more_workers=True,
    lower_workers=_lower_workers,
    is_about_waits=True,
)
