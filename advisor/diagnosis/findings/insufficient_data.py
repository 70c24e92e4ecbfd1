"""Too little was observed, or several causes fit the figures."""

from collections.abc import Sequence

from advisor.diagnosis.candidates import (
    Candidate,
    best_questions,
)
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Role, Rule, evidence, finding, warning_at_least
from advisor.model.finding import Evidence, Finding, FindingCode

_PAGE = Page(
    code=FindingCode.INSUFFICIENT_DATA,
    title="Too little was observed",
    decisions=(Decision("Too little data", "collect more", concurrency="no number", limiter="no number"),),
    meaning=(
        "There are too few samples, or the figures fit several causes that ask for different settings. The report "
        "names the likeliest ones and the figure that would decide between them."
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


def _examine(case: Case) -> Finding | None:
    few = case.too_few_scrapes
    blind = not case.signals.controllers and not case.is_standby
    if not few and not blind:
        return None
    reason = (
        f"{case.scrapes} scrapes in all; rates need at least {case.thresholds.fewest_scrapes}"
        if not blind
        else "no controller and no work queue series was found"
    )
    return finding(
        case,
        _PAGE,
        refuses=True,
        summary="Too little was observed for a diagnosis, and none is given.",
        shown=(Evidence(text=reason),),
        next_steps=(
            "record a few minutes at a scrape interval of 15 s or less while users wait",
            "give the operator's log and the object timeline as well: they name objects and Pods",
        ),
    )


def undecided(case: Case, candidates: Sequence[Candidate]) -> Finding:
    """Return the finding for figures that fit several causes, with the two likeliest."""
    waits = case.longest_waiting
    likeliest = " or ".join(candidate.code.value for candidate in candidates[:2]) or "a cause that no figure here shows"
    return finding(
        case,
        _PAGE,
        title="More than one cause is possible",
        severity=warning_at_least(case.harm),
        refuses=True,
        summary=f"The figures do not decide why. Most likely: {likeliest}.",
        shown=(
            *(Evidence(text=f"{candidate.code.value}: {candidate.reason}") for candidate in candidates[:_MAX_SHOWN]),
            *((evidence("queue wait, mean", waits.queue_wait_seconds_mean),) if waits is not None else ()),
        ),
        next_steps=tuple(
            f"find out {question.figure}: {question.how}" for question in best_questions(candidates, case)
        ),
    )


RULE = Rule(_PAGE, _examine, role=Role.ABOUT_DATA, needs_attention=False)
