"""Which unknown figures are asked for, in which order, and how the user is told to get them."""

from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.questions import best_questions
from advisor.model.finding import FindingCode
from advisor.signals.operator_signals import SavedMetrics
from tests.diagnosis.rules.tables import sparse_case, table

CPU, SLOW, HOT = FindingCode.CPU_LIMITED, FindingCode.API_SERVER_SLOW, FindingCode.HOT_KEY
CORES, CALLS = "process.cpu_cores", "external.call_seconds_mean"
REQUEST, WAIT = "client.request_seconds_mean", "client.limiter_wait_seconds_mean"
DELAY = {"drain_seconds": 9.0}
WHOLE = ("workqueue_depth", "active_workers", "concurrent_reconciles", "reconcile_total", "rest_client_requests_total")


def suspect(code, weight, *figures):
    return Candidate(code, weight, "", figures)


EXAMPLE = [suspect(CPU, 0.5, CORES, CALLS), suspect(SLOW, 0.2, REQUEST), suspect(HOT, 0.1, WAIT)]
UNEVEN = [suspect(CPU, 0.8, CORES, CALLS), suspect(SLOW, 0.2, REQUEST), suspect(HOT, 0.1, REQUEST)]


@table(
    "candidates, figures, expected",
    {
        "three of four": (EXAMPLE, DELAY, [CORES, CALLS, REQUEST]),
        "first is known": (EXAMPLE, DELAY | {"cpu_cores": 0.5}, [CALLS, REQUEST, WAIT]),
        "calls are known": (EXAMPLE, DELAY | {"call_seconds_mean": 0.5}, [CORES, REQUEST, WAIT]),
        "second is closest": (UNEVEN[:2], DELAY | {"request_seconds_mean": 0.1}, [CALLS, CORES]),
        "weights add up": (
            [suspect(CPU, 0.6, CORES), suspect(SLOW, 0.25, WAIT), suspect(HOT, 0.25, WAIT), suspect(HOT, 0.05, CORES)],
            DELAY,
            [WAIT, CORES],
        ),
        "likeliest first without a delay": (UNEVEN[:2], {"request_seconds_mean": 0.1}, [CORES, CALLS]),
        "no candidates": ([], {}, []),
    },
)
def test_figures_closest_to_half_of_the_weight_are_asked_for(candidates, figures, expected):
    assert [question.figure for question in best_questions(candidates, sparse_case(**figures))] == expected


def test_question_tells_its_causes_from_the_likeliest_other():
    questions = best_questions(EXAMPLE, sparse_case(**DELAY))
    assert [question.tells_apart for question in questions] == [(CPU, SLOW), (CPU, SLOW), (SLOW, CPU)]


@table(
    "figure, names, start",
    {
        "no saved metrics": (WAIT, None, "sum("),
        "filtered": (WAIT, WHOLE[1:], "for pause"),
        "exposed": ("client.requests_per_second", WHOLE, "for pause"),
        "not exposed": (WAIT, WHOLE, "'Waited"),
        "no query": (CALLS, WHOLE[1:], "its log"),
    },
)
def test_way_to_a_figure_fits_the_saved_metrics(figure, names, start):
    case = sparse_case(saved_metrics=names and SavedMetrics(names=names))
    (question,) = best_questions([suspect(CPU, 0.5, figure)], case)
    assert (question.how.startswith(start), question.is_scrape) == (True, start == "for pause")


def test_figure_that_is_not_exposed_gives_way_to_the_next():
    case = sparse_case(saved_metrics=SavedMetrics(names=WHOLE))
    assert [question.figure for question in best_questions([suspect(CPU, 0.5, REQUEST, CALLS)], case)] == [CALLS]
