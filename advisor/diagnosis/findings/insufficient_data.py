"""Too little was observed, or several causes fit the figures."""

from collections.abc import Sequence

import msgspec

from advisor.diagnosis.candidates import Candidate, Support, get_main_controller
from advisor.diagnosis.case import Case
from advisor.diagnosis.questions import best_questions
from advisor.diagnosis.rule import Decision, Page, Role, Rule, evidence, finding, warning_at_least
from advisor.model.finding import Evidence, Finding, FindingCode, Severity

_PAGE = Page(
    code=FindingCode.INSUFFICIENT_DATA,
    title="Too little was observed",
    decisions=(Decision("Too little data", "collect more", concurrency="no number", limiter="no number"),),
    meaning=(
        "There are too few samples, or the figures fit several causes that ask for different settings. The report "
        "names those that a figure points to, and the figure that would decide between them. If no figure shows a "
        "delay or a failure, it says what is known and what is not, and is no warning: the state is unknown."
    ),
    condition=(
        "Fewer scrapes than rates need; no controller and no sign of a standby; or causes that are neither proven nor "
        "excluded, and together too likely for a claim."
    ),
    refuted_by="The figure that the report names, or a few minutes of samples from a busy time.",
    what_to_do="Find out the figure that the report names first, give it as a fact, and analyse again.",
    what_not_to_do="Do not change settings on a guess.",
    rests_on="Several causes show the same figures and need opposite changes, so a guess can make an operator slower.",
    thresholds=("fewest_scrapes",),
)


_MAX_SHOWN = 3
_MAX_NAMED = 2


def _examine(case: Case) -> Finding | None:
    if case.is_operator_hidden:
        return _describe_hidden(case)
    has_no_controller = not case.signals.controllers and not case.is_standby
    if has_no_controller and case.scrapes is None:
        reason = "the input has no figure of any controller"
    elif has_no_controller:
        reason = "no controller and no work queue series was found"
    elif case.too_few_scrapes:
        reason = f"{case.scrapes} scrapes in all; rates need at least {case.thresholds.fewest_scrapes}"
    else:
        return None
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO,
        refuses=True,
        summary="Too little was observed for a diagnosis, and none is given.",
        shown=(Evidence(text=reason),),
        next_steps=(
            "record a few minutes at a scrape interval of 15 s or less while users wait",
            "give the operator's log and the object timeline as well: they name objects and Pods",
        ),
    )


def _describe_hidden(case: Case) -> Finding:
    return finding(
        case,
        _PAGE,
        title="The operator cannot be seen, so only its delay is measured",
        severity=Severity.INFO,
        refuses=True,
        summary="Without the operator's Pod, metrics and log, its settings, its spare capacity and the cause of a "
        "delay cannot be known.",
        next_steps=(
            (
                "if you run the operator, `kuberay-advisor check` prints the values that find it. If a cloud provider "
                "does, take the times of late requests to its support"
            ),
        ),
    )


def undecided(case: Case, supported: Sequence[Candidate], possible: Sequence[Candidate]) -> Finding:
    """Return the finding for figures that prove no cause; only those that a figure points to are ranked."""
    questions = best_questions(supported, case) or best_questions(possible, case)
    signs = [
        candidate
        for candidate in supported
        if candidate.support is Support.FIGURE and candidate.code is not FindingCode.HEALTHY
    ]
    is_harmed = case.shows_delay or bool(signs)
    shown = list(supported[:_MAX_SHOWN])
    if is_harmed:
        title = "More than one cause is possible" if len(supported) > 1 else "The cause is not proven"
        summary = _describe_likeliest(shown)
    else:
        shown = [candidate for candidate in shown if candidate.support is Support.SETTING]
        title = "No figure shows a problem"
        summary = "No figure shows a delay or a failure, but too little is known to rule one out."
        if shown:
            summary += f" If the operator is slow, its settings point to {_name_likeliest(shown)}."
    if not case.shows_delay and any(sign.code is FindingCode.OPERATOR_FAILS for sign in signs):
        title = "The operator restarts, and the data does not say why"
    return finding(
        case,
        _PAGE,
        title=title,
        severity=warning_at_least(case.harm) if is_harmed and _shows_trouble(case, signs) else Severity.INFO,
        refuses=True,
        summary=summary,
        shown=(
            *(Evidence(text=f"{candidate.code.value}: {candidate.reason}") for candidate in shown),
            *_list_known(case),
            Evidence(text=f"not known: {'; '.join(question.text for question in questions) or 'anything else'}"),
        ),
        next_steps=tuple(f"find out {question.text} ({question.figure}): {question.how}" for question in questions),
    )


def _name_likeliest(candidates: Sequence[Candidate]) -> str:
    return " or ".join(candidate.code.value for candidate in candidates[:_MAX_NAMED])


def _describe_likeliest(candidates: Sequence[Candidate]) -> str:
    names = _name_likeliest(candidates) or "a cause that no figure here shows"
    return f"The figures do not decide why. Most likely: {names}."


def _shows_trouble(case: Case, signs: Sequence[Candidate]) -> bool:
    """Whether there is more than a doubt. Samples show how long keys wait, and a moment of backlog is no trouble."""
    if case.scrapes is None or not case.waiting_is_short:
        return True
    return case.keeps_restarting or any(sign.code is FindingCode.ERROR_RETRIES for sign in signs)


def leave_open(case: Case, supported: Sequence[Candidate], possible: Sequence[Candidate]) -> Finding:
    """Return the finding for an incident whose cause the figures do not prove."""
    if case.is_operator_hidden:
        return _describe_hidden(case)
    problems = [candidate for candidate in supported[:_MAX_NAMED] if candidate.code is not FindingCode.HEALTHY]
    return msgspec.structs.replace(
        undecided(case, supported, possible), title="The cause is not proven", summary=_describe_likeliest(problems)
    )


def _list_known(case: Case) -> tuple[Evidence, ...]:
    """Return what is known of the controller in question."""
    main = get_main_controller(case)
    if main is None:
        return ()
    known = (
        evidence(f"queue wait of {main.controller}, mean", main.queue_wait_seconds_mean),
        evidence(f"objects of {main.controller} waiting, mean", main.depth_mean),
        evidence(f"reconcile workers of {main.controller} busy", main.utilisation),
        evidence(f"time of one {main.controller} reconcile, mean", main.work_seconds_mean),
        evidence(f"failed reconciles of {main.controller}", main.error_ratio),
    )
    return tuple(figure for figure in known if figure.value is not None)


RULE = Rule(_PAGE, _examine, role=Role.ABOUT_DATA, needs_attention=False)
