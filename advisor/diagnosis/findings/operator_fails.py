"""The operator does not run, or cannot work."""

from advisor.diagnosis.rule import Decision, Page, Rule
from advisor.model.finding import FindingCode

_PAGE = Page(
    code=FindingCode.OPERATOR_FAILS,
    title="The operator does not run, or cannot work",
    decisions=(Decision("The operator crashes, or lacks a right or a CRD", "follow its reason"),),
    meaning=(
        "Its Pod does not start, its container exits again and again, or it cannot read what it has to watch. "
        "Meanwhile no Ray object is created, scaled or deleted, although the metrics may look idle and healthy."
    ),
    condition=(
        "The status of the operator's Pod or its log states a reason that lasts to the end of the data. A kill for "
        "memory is `memory-limited`."
    ),
    refuted_by="A container that has run for two minutes since its last exit, without the error in its log.",
    what_to_do="Follow the reason in the report: it quotes the message and names the next step.",
    what_not_to_do="Do not tune settings: figures of a process that keeps restarting say nothing about its load.",
    rests_on=(
        "Controllers start only when their caches are filled, and the process ends if that takes two minutes "
        "(kubernetes-sigs/controller-runtime, `pkg/internal/controller/controller.go`)."
    ),
)

RULE = Rule(_PAGE)
