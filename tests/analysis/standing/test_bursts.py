"""What a burst consists of."""

from advisor.analysis.standing.bursts import Bursts
from advisor.model.advice import LoadKind
from advisor.model.incident import Category, RequestKind
from advisor.model.signal import Window
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import make_observed, make_occurrence, make_request

BURST = [(2000, 2100)]
START, REPAIR, CLEANUP = Category


def describe(requests=(), **observed):
    return Bursts(make_observed(requests=requests, **observed)).describe(make_occurrence(2000, 2100), requests)


def scale_up(pod_count, category=START):
    return make_request(kind=RequestKind.SCALE_UP, pod_count=pod_count, category=category)


def test_burst_is_of_creations_before_it_is_a_clean_up():
    assert describe() is None
    assert describe(bursts=BURST, deletions=BURST).category is START
    cleanup = describe(deletions=[(2000, 2200)])
    assert (cleanup.kind, cleanup.category, cleanup.size, cleanup.object_count) == (LoadKind.PODS, CLEANUP, 300, None)


@table(
    "counts, bursts, kind, count",
    {
        "nine are too few": ({"RayJob": 9}, 1, LoadKind.PODS, None),
        "ten": ({"RayJob": 10}, 1, LoadKind.RAYJOBS, 10),
        "100 creations each": ({"RayService": 12}, 2, LoadKind.RAYSERVICES, 12),
        "more than 100 each": ({"RayService": 11}, 2, LoadKind.PODS, None),
        "clusters of jobs": ({"RayJob": 20, "RayService": 5, "RayCluster": 40}, 1, LoadKind.RAYJOBS, 20),
        "further clusters": ({"RayJob": 20, "RayService": 5, "RayCluster": 60}, 1, LoadKind.RAYCLUSTERS, 35),
    },
)
def test_metrics_give_the_kind_whose_new_objects_explain_the_creations(counts, bursts, kind, count):
    load = describe(bursts=BURST * bursts, objects=counts)
    assert (load.kind, load.object_count, load.size) == (kind, count, 600 * bursts)


JOBS = [make_request(pod_count=4)] * 20


@table(
    "requests, content",
    {
        "100 against 99": ([scale_up(98), *JOBS], (LoadKind.RAYJOBS, START, 20)),
        "100 against 101": ([*JOBS, scale_up(100)], (LoadKind.PODS, START, 100)),
        "repairs count apart": ([*JOBS, scale_up(60), scale_up(60, REPAIR)], (LoadKind.RAYJOBS, START, 20)),
        "repairs add up": ([*JOBS, scale_up(60, REPAIR), scale_up(60, REPAIR)], (LoadKind.PODS, REPAIR, 120)),
        "deletion first": (
            [make_request(kind=RequestKind.DELETION, pod_count=500), *JOBS],
            (LoadKind.RAYJOBS, START, 20),
        ),
        "only deletions": ([make_request(kind=RequestKind.DELETION)], (LoadKind.PODS, START, None)),
    },
)
def test_requests_give_the_kind_that_brought_most_creations(requests, content):
    load = describe(requests, bursts=BURST)
    assert (load.kind, load.category, load.object_count) == content


@table(
    "count, spread, category, size",
    {
        "fifty together": (50, 19.5, START, 100),
        "too few": (49, 19.5, START, 0),
        "a fifth of the window": (50, 20, START, 0),
        "evenly": (60, 50, START, 0),
        "clean-ups": (50, 1, CLEANUP, 0),
    },
)
def test_requests_that_arrive_together_make_all_creations_a_burst(count, spread, category, size):
    arrivals = [2010] * 25 + [2010 + spread] * (count - 25)
    requests = [make_request(turns=((time, 2090), (2095, 2099)), category=category) for time in arrivals]
    assert Bursts(make_observed()).count_creations(Window(2000, 2100), requests) == size


@table(
    "times, is_stream",
    {
        "together": ([2000] * 12, False),
        "together, among a few others": ([2000] * 12 + [2040, 2060, 2090], False),
        "one long run": (range(2000, 2100), True),
        "one by one": (range(2000, 2100, 8), True),
    },
)
def test_load_is_a_stream_unless_most_of_its_objects_came_together(times, is_stream):
    assert describe([make_request(time) for time in times], bursts=BURST).is_stream is is_stream
