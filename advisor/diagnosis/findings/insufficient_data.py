"""Says that no diagnosis can be given, because too little was observed or because several causes fit the figures.

Different causes can show the same figures and need opposite changes. So the advisor does not guess: every form of this
finding refuses to recommend settings, and tells the user what is missing.

The rule itself finds data that is too thin. For example, rates need at least `thresholds.fewest_scrapes` scrapes.

`undecided` is for data that is sufficient but proves no cause. Suppose that a facts file says only that objects wait
30 s in the queue of a single worker. Too few workers may be the cause, but so may the rate limiter or a slow API
server. The finding then has the title "More than one cause is possible". It lists the likeliest causes, and asks for
the figures that would best tell them apart.
"""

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

_MAX_CAUSES_IN_EVIDENCE = 3
_MAX_CAUSES_IN_SUMMARY = 2


def _examine(case: Case) -> Finding | None:
    """Return the finding if too little was observed for any diagnosis; otherwise None.

    That is so if the operator itself cannot be seen, if there is no figure of any controller, or if there are fewer
    than `thresholds.fewest_scrapes` scrapes in the whole observation. The finding gives the first of these reasons that
    applies. The number of scrapes counts only for samples of the metrics, and not for a facts file, saved scrapes or a
    log.

    A standby replica has no controllers by design, so their absence does not count for a standby, but too few scrapes
    do. The finding is always information, and refuses any recommendation.
    """
    if case.is_operator_hidden:
        return _describe_hidden_operator(case)
    lacks_controllers = not case.signals.controllers and not case.is_standby
    has_samples = case.scrapes is not None
    if lacks_controllers and not has_samples:
        reason = "the input has no figure of any controller"
    elif lacks_controllers:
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


def _describe_hidden_operator(case: Case) -> Finding:
    """Return the finding for a cluster whose Ray objects can be seen, but not the operator's Pod, metrics or log."""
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
    """Return the finding for figures that prove no cause. It asks the user for the figures that would decide.

    `possible` holds all causes that are not ruled out, the likeliest first. `supported` holds those of them that a
    figure, a setting or a delay points to. Only the first `_MAX_CAUSES_IN_EVIDENCE` causes from `supported` can be
    named, and the summary names at most `_MAX_CAUSES_IN_SUMMARY`.

    If a figure shows a delay or points to a problem, the finding names the likeliest causes, and is at least a warning
    if the problem may do harm (`_may_problem_do_harm`). The title is "More than one cause is possible" if `supported`
    has several causes, and otherwise "The cause is not proven". But if a figure points to unexplained restarts and none
    shows a delay, the title is about the restarts.

    If no figure shows a delay or points to a problem, the finding is information with the title "No figure shows a
    problem", and names only causes that the operator's settings point to.
    """
    signs_of_problems = [candidate for candidate in supported if _is_problem_with_figure(candidate)]
    may_have_problem = case.shows_delay or bool(signs_of_problems)
    listed_causes = list(supported[:_MAX_CAUSES_IN_EVIDENCE])
    if may_have_problem:
        title = "More than one cause is possible" if len(supported) > 1 else "The cause is not proven"
        summary = _describe_likeliest(listed_causes)
    else:
        listed_causes = [candidate for candidate in listed_causes if candidate.support is Support.SETTING]
        title = "No figure shows a problem"
        summary = "No figure shows a delay or a failure, but too little is known to rule one out."
        if listed_causes:
            summary += f" If the operator is slow, its settings point to {_name_likeliest(listed_causes)}."

    has_unexplained_restarts = any(sign.code is FindingCode.OPERATOR_FAILS for sign in signs_of_problems)
    if has_unexplained_restarts and not case.shows_delay:
        title = "The operator restarts, and the data does not say why"

    is_worth_a_warning = may_have_problem and _may_problem_do_harm(case, signs_of_problems)
    questions = best_questions(supported, case) or best_questions(possible, case)
    unknown_figures = "; ".join(question.text for question in questions)
    unknown_lines = [Evidence(text=f"not known: {unknown_figures}")] if questions else []
    cause_lines = [Evidence(text=f"{candidate.code.value}: {candidate.reason}") for candidate in listed_causes]
    return finding(
        case,
        _PAGE,
        title=title,
        severity=warning_at_least(case.harm) if is_worth_a_warning else Severity.INFO,
        refuses=True,
        summary=summary,
        shown=(*cause_lines, *_list_known_figures(case), *unknown_lines),
        next_steps=tuple(f"find out {question.text} ({question.figure}): {question.how}" for question in questions),
    )


def describe_unexplained_delay(case: Case, supported: Sequence[Candidate], possible: Sequence[Candidate]) -> Finding:
    """Return the finding for a time in which jobs or clusters were late, but the figures prove no cause.

    The arguments are those of `undecided`. The delay is a fact here, so the title is "The cause is not proven" even if
    no figure of the operator shows a problem, and the summary never offers "healthy" as an explanation. The summary
    names the first `_MAX_CAUSES_IN_SUMMARY` causes of `supported`; if "healthy" is one of them, the next cause does not
    take its place. If the operator itself cannot be seen, the finding says that instead.
    """
    if case.is_operator_hidden:
        return _describe_hidden_operator(case)
    likeliest = supported[:_MAX_CAUSES_IN_SUMMARY]
    problems = [candidate for candidate in likeliest if candidate.code is not FindingCode.HEALTHY]
    return msgspec.structs.replace(
        undecided(case, supported, possible), title="The cause is not proven", summary=_describe_likeliest(problems)
    )


def _is_problem_with_figure(candidate: Candidate) -> bool:
    """Whether a measured figure, and not just a setting, points to a possible cause other than "healthy"."""
    return candidate.support is Support.FIGURE and candidate.code is not FindingCode.HEALTHY


def _may_problem_do_harm(case: Case, signs_of_problems: Sequence[Candidate]) -> bool:
    """Whether a problem whose cause is not proven deserves a warning.

    The answer is True unless samples of the metrics show that objects wait only briefly: a moment of backlog then does
    no harm. But even with short waits, the answer is True if the operator restarted at least `MANY_RESTARTS` times in
    the whole observation, or if a figure points to failing reconciles, because the queue wait shows neither of these.
    """
    do_samples_show_short_waits = case.scrapes is not None and case.waiting_is_short
    if not do_samples_show_short_waits:
        return True
    may_reconciles_fail = any(sign.code is FindingCode.ERROR_RETRIES for sign in signs_of_problems)
    return case.keeps_restarting or may_reconciles_fail


def _name_likeliest(candidates: Sequence[Candidate]) -> str:
    """Return the codes of the first `_MAX_CAUSES_IN_SUMMARY` causes, as in "cpu-limited or hot-key"; "" for none."""
    return " or ".join(candidate.code.value for candidate in candidates[:_MAX_CAUSES_IN_SUMMARY])


def _describe_likeliest(candidates: Sequence[Candidate]) -> str:
    if not candidates:
        return "None of the operator's figures points to a cause."
    return f"The figures do not decide why. Most likely: {_name_likeliest(candidates)}."


def _list_known_figures(case: Case) -> tuple[Evidence, ...]:
    """Return the basic figures of the controller that most probably has a problem, such as its queue wait.

    Unknown figures are left out. The result is empty if there is no such controller.
    """
    controller = get_main_controller(case)
    if controller is None:
        return ()
    name = controller.controller
    figures = (
        evidence(f"queue wait of {name}, mean", controller.queue_wait_seconds_mean),
        evidence("longest wait in the client's limiter", case.signals.log.throttle_wait_seconds_peak),
        evidence(f"objects of {name} waiting, mean", controller.depth_mean),
        evidence(f"reconcile workers of {name} busy", controller.utilisation),
        evidence(f"time of one {name} reconcile, mean", controller.work_seconds_mean),
        evidence(f"failed reconciles of {name}", controller.error_ratio),
    )
    return tuple(figure for figure in figures if figure.value is not None)


RULE = Rule(_PAGE, _examine, role=Role.ABOUT_DATA, needs_attention=False)
