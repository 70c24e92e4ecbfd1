"""Which controller the questions are about, and the estimates on which possible causes rest."""

from advisor.diagnosis import candidates
from tests.diagnosis.rules.tables import sparse_case, sparse_controller, table


@table(
    "clusters, jobs",
    {
        "largest sum of long waits": (
            {"queue_wait_seconds_mean": 9.0, "waiting_key_seconds": 9.0},
            {"waiting_key_seconds": 10.0},
        ),
        "more severe wait": ({}, {"queue_wait_seconds_mean": 2.0}),
        "unknown wait": ({"queue_wait_seconds_mean": 0.1, "waiting_key_seconds": 9.0, "utilisation": 0.9}, {}),
        "larger busy share": ({"busy_workers_mean": 9.0}, {"utilisation": 0.1}),
        "more busy workers": (
            {"max_concurrent_reconciles": 1.0},
            {"busy_workers_mean": 0.1, "max_concurrent_reconciles": 2.0},
        ),
        "one worker assumed": ({"max_concurrent_reconciles": 2.0}, {}),
        "more reconciles": ({}, {"counted_reconciles": 1.0, "max_concurrent_reconciles": 1.0}),
        "not idle": ({"reconciles_per_second": 0.0}, {"reconciles_per_second": 1.0, "queue_wait_seconds_mean": 0.1}),
        "all idle": ({"reconciles_per_second": 0.0}, {"reconciles_per_second": 0.0, "utilisation": 0.1}),
    },
)
def test_main_controller_is_the_most_suspicious(clusters, jobs):
    case = sparse_case(sparse_controller("rayjob", **jobs), **clusters)
    assert candidates.name_figures(case, "utilisation") == ("controllers.rayjob.utilisation",)


@table(
    "figures, seconds",
    {
        "known requests": ({"work_seconds_mean": 2.0, "api_calls_per_reconcile": 4.0}, 0.5),
        "five assumed": ({"work_seconds_mean": 2.0}, 0.4),
        "unknown duration": ({}, 0.0),
        "no controller": ({"controllers": ()}, 0.0),
    },
)
def test_request_takes_at_most_its_part_of_a_reconcile(figures, seconds):
    assert candidates.estimate_request_seconds(sparse_case(**figures)) == seconds


@table(
    "weight, support",
    {
        "remote": (candidates.REMOTE, candidates.Support.NONE),
        "slight": (0.2, candidates.Support.NONE),
        "above slight": (0.21, candidates.Support.FIGURE),
    },
)
def test_figure_supports_a_weight_above_slight(weight, support):
    assert candidates.get_support(weight) is support
