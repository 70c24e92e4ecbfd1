"""The limits by which failed reconciles and conflicts count as a load of their own."""

from advisor.diagnosis.causes import failures
from tests.diagnosis.rules.tables import sparse_case, sparse_controller, table


def failing(count, reconciles=100.0):
    """Return the figures of so many failed reconciles in 100 s."""
    return {"errors_per_second": count / 100.0, "reconciles": reconciles}


@table(
    "figures, expected",
    {
        "unknown": ({}, None),
        "a fifth": (failing(20), True),
        "less than a fifth": (failing(19), False),
        "five failures": (failing(5, 10.0), True),
        "four failures": (failing(4, 10.0), False),
        "unknown number": ({"error_ratio": 0.3}, True),
        "may be conflicts": (failing(49) | {"conflict_ratio": 0.1}, None),
        "half are too many for conflicts": (failing(50) | {"conflict_ratio": 0.1}, True),
        "more than half": (failing(60) | {"conflict_ratio": 0.1}, True),
        "few conflicts": (failing(49) | {"conflict_ratio": 0.09}, True),
        "conflicts subtracted": (failing(30) | {"conflict_ratio": 0.5, "conflicts_per_second": 0.25}, False),
        "five counted failures": ({"scrapes": None, "error_ratio": 0.25, "counted_reconciles": 20.0}, True),
        "fewer counted failures": ({"scrapes": None, "error_ratio": 0.25, "counted_reconciles": 19.0}, False),
    },
)
def test_errors_dominate_from_a_fifth_and_five_failures(figures, expected):
    assert failures.errors_dominate(sparse_case(sparse_controller("rayjob"), **figures)) is expected


@table(
    "figures, expected",
    {
        "unrelated": ({}, False),
        "waiting controller fails too": ({"errors_per_second": 0.2}, True),
        "waiting controller fails seldom": ({"errors_per_second": 0.19}, False),
        "refused requests": ({"refused_ratio": 0.2}, True),
        "server errors": ({"server_error_ratio": 0.3}, True),
        "unknown share": ({"refused_ratio": None}, True),
        "short wait": ({"queue_wait_seconds_mean": 0.5}, True),
        "facts": ({"scrapes": None}, True),
    },
)
def test_failures_of_another_controller_dominate_unless_shown_to_be_unrelated_to_the_wait(figures, expected):
    waiting = {"waiting_key_seconds": 500.0, "queue_wait_seconds_mean": 5.0, "reconciles_per_second": 1.0}
    healthy = failing(0) | {"refused_ratio": 0.0, "server_error_ratio": 0.0}
    services = sparse_controller("rayservice", error_ratio=1.0, **failing(100))
    assert failures.errors_dominate(sparse_case(services, **(waiting | healthy | figures))) is expected


@table(
    "conflicts, reconciles, writes_per_second, expected",
    {
        "a fifth": (20.0, 100.0, 0.1, True),
        "more than a fifth": (30.0, 100.0, 0.1, True),
        "less than a fifth": (19.0, 100.0, 0.1, False),
        "five": (5.0, 10.0, 0.0, True),
        "four": (4.0, 10.0, 0.0, False),
        "own writes": (20.0, 100.0, 1.0, False),
    },
)
def test_conflicts_with_another_writer_dominate_from_five_and_a_fifth(
    conflicts, reconciles, writes_per_second, expected
):
    case = sparse_case(conflicts=conflicts, write_requests_per_second=writes_per_second, **failing(0, reconciles))
    assert failures.retries_dominate(case) is expected


@table(
    "figures, expected",
    {
        "a quarter together": ({"refused_ratio": 0.125, "server_error_ratio": 0.125}, True),
        "more than a quarter": ({"refused_ratio": 0.1, "server_error_ratio": 0.3}, True),
        "codes beat reconciles": (failing(90) | {"refused_ratio": 0.12, "server_error_ratio": 0.12}, False),
        "one code unknown": ({"refused_ratio": 0.9}, False),
        "most reconciles": (failing(51), True),
        "half of the reconciles": (failing(50), False),
        "fewer than half": (failing(30), False),
        "too few failures": (failing(4, 4.0), False),
    },
)
def test_writes_mostly_fail_from_a_quarter_of_requests_or_most_reconciles(figures, expected):
    assert failures.writes_mostly_fail(sparse_case(**figures)) is expected


@table(
    "reconciles, writes_per_second, expected",
    {
        "two for each": (100.0, 0.5, True),
        "fewer": (99.0, 0.5, False),
        "two without writes": (2.0, 0.0, True),
        "one without writes": (1.0, 0.0, False),
        "unknown writes": (100.0, None, False),
    },
)
def test_writer_is_foreign_from_two_reconciles_for_each_write(reconciles, writes_per_second, expected):
    case = sparse_case(reconciles=reconciles, write_requests_per_second=writes_per_second)
    assert failures.has_foreign_writer(case) is expected
