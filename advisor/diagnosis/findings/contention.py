"""More workers get less done."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LONG_RECONCILE_SECONDS, SLIGHT, Candidate
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.model.advice import Direction, KnobAdvice
from advisor.model.finding import Evidence, Finding, FindingCode
from advisor.model.formatting import format_value
from advisor.model.inputs.policy import Policy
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


def _list_best_workers(case: Case) -> list[tuple[ControllerSignals, float]]:
    """Return each controller that got more done with fewer workers, and their best number."""
    return [
        (controller, best)
        for controller in case.signals.controllers
        if (best := causes.best_workers(controller, case.thresholds)) is not None
    ]


def _examine(case: Case) -> Finding | None:
    found = _list_best_workers(case)
    if not found:
        return None
    controller, best = found[0]
    points = ", ".join(
        f"{point.workers:g} reconcile workers {point.items_per_second:g}/s"
        for point in sorted(controller.scaling, key=lambda point: point.workers)
    )
    return finding(
        case,
        _PAGE,
        severity=warning_at_least(case.harm),
        summary=f"{controller.controller} got most done with {best:g} reconcile workers, and less now.",
        shown=(
            Evidence(text=f"measured: {points}", origin="measured points"),
            evidence("reconcile workers", controller.max_concurrent_reconciles),
            evidence("time of one reconcile, mean", controller.work_seconds_mean),
        ),
        checks=(check("Is the throughput level rather than falling?", f"most at {best:g} reconcile workers"),),
        next_steps=("find what the reconcile workers compete for: disk, locks, a remote service",),
        subject=controller.controller,
        lost_seconds=case.worker_bound_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    if case.signals.external.call_seconds_mean.known:
        return None
    for controller in case.signals.controllers:
        workers = controller.max_concurrent_reconciles.or_else(1.0)
        are_reconciles_long = controller.work_seconds_mean.at_least(LONG_RECONCILE_SECONDS)
        # Measured points would have proven or excluded it.
        if workers > 1.0 and are_reconciles_long and not controller.scaling:
            work = format_value(controller.work_seconds_mean.or_else(0.0), "seconds")
            reason = f"{workers:.0f} reconcile workers may slow each other down: a reconcile takes {work}"
            return Candidate(_PAGE.code, SLIGHT, reason, (f"controllers.{controller.controller}.scaling",))
    return None


def _lower_workers(case: Case, current: float | None, _: Policy) -> KnobAdvice:
    """Advise the number of workers with the highest measured throughput."""
    best = _list_best_workers(case)[0][1]
    reason = f"{best:g} reconcile workers got more done than the present number"
    return KnobAdvice(direction=Direction.LOWER, current=current, value=best, reason=reason)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="more reconcile workers got less done",
    excludes=(FindingCode.WORKERS_SATURATED,),
    suspect=_suspect,
    causal_order=60,
    fixed_by="concurrency",
    forbids_more_workers=True,
    lower_workers=_lower_workers,
    is_about_waits=True,
)
