"""The recommendation in words. The present operator has two workers."""

from msgspec.structs import replace

from advisor.model.advice import (
    RecommendationState,
    Status,
    Upgrade,
)
from advisor.report.summary import (
    recommendation_wording,
)
from tests.advice.built_loads import build_advice, build_capacity
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import make_hard, make_occurrence
from tests.report.summary.built_reports import (
    ADVICE,
    check_facts,
    make_recommendation,
)

SERVED, LATE = (make_hard(make_occurrence(workers=2, delay=delay)) for delay in (1, 40))
LATE_BEFORE = make_hard(make_occurrence(workers=1))
DOUBTFUL = make_occurrence(workers=2, delay=None, is_doubtful=True)
RAISED = build_advice(concurrency=10.0)
UNSEEN_CPU = {"needed": {"cpu_cores": 3.0}, "assumes": ("cpu_cores",)}
NEEDED = {"advice": RAISED, "needed": {"concurrency": 10.0}, "loads": (LATE,)}
STAYS_LATE = (
    replace(LATE, meets_objective=False, then_seconds=33.0),
    replace(LATE, meets_objective=True, then_seconds=99.0),
)


@table(
    "status, fields, facts",
    {
        "proven": (Status.SUFFICES, {"loads": (SERVED,)}, ["the hardest load.", "!expected"]),
        "expected": (
            Status.SUFFICES,
            {"loads": (SERVED, LATE_BEFORE), "condition": "if so", "assumes": ("qps",)},
            ["expected", "2 hardest loads if so, unless QPS ("],
        ),
        "held": (
            Status.SUFFICES,
            {"state": RecommendationState.HELD, "needed": {"concurrency": 10.0}, "awaits_backlog": True},
            ["10", "forbids"],
        ),
        "awaits": (Status.SUFFICES, {"awaits_backlog": True}, ["it can stay"]),
        "meets": (Status.CHANGE, NEEDED | {"meets_objective": True}, ["2 -> 10", "That meets"]),
        "misses": (Status.CHANGE, NEEDED | {"meets_objective": False, "loads": STAYS_LATE}, ["not expected", "33 s"]),
        "misses without a forecast": (Status.CHANGE, NEEDED | {"meets_objective": False}, ["not expected", "!about"]),
        "misses without a delay": (
            Status.CHANGE,
            NEEDED | {"meets_objective": False, "loads": (replace(LATE, meets_objective=False),)},
            ["!about"],
        ),
        "unproven": (Status.CHANGE, NEEDED | {"condition": "if so"}, ["unproven", "if so"]),
        "no promise": (Status.CHANGE, NEEDED, ["!objective"]),
        "first step": (
            Status.CHANGE,
            NEEDED | {"is_provisional": True, "meets_objective": True},
            ["a step", "!objective"],
        ),
        "offer": (Status.CHANGE, {"advice": RAISED, "meets_objective": True}, ["You may"]),
        "upgrade": (
            Status.CHANGE,
            {"advice": replace(ADVICE, upgrade=Upgrade(release="1.5", reason="why"))},
            ["KubeRay 1.5"],
        ),
        "release": (Status.CHANGE, {}, ["earlier release"]),
        "may miss": (Status.NEAREST, {"loads": (LATE_BEFORE,)}, ["may still miss"]),
        "was late": (Status.NEAREST, {"loads": (LATE,)}, ["no others", "it can stay"]),
        "at capacity": (
            Status.NEAREST,
            {"capacity": build_capacity(4), "advice": replace(ADVICE, next_limit="A limit.")},
            ["A limit", "!it can stay"],
        ),
        "late now": (
            Status.NEAREST,
            {"loads": STAYS_LATE, "state": RecommendationState.LATE},
            ["nothing shows", "33 s"],
        ),
        "pending": (Status.PENDING, {"advice": build_advice(qps=None)}, ["it has to change"]),
        "unknown reason": (Status.UNKNOWN, {"meets_objective": False}, ["leaves open"]),
        "unknown and late": (Status.UNKNOWN, {"state": RecommendationState.LATE}, ["late now"]),
        "no load": (Status.UNKNOWN, {}, ["no load"]),
        "disturbed": (
            Status.UNKNOWN,
            {"loads": (make_hard(DOUBTFUL, DOUBTFUL, replace(DOUBTFUL, is_disturbed=True)),)},
            ["slower writes"],
        ),
        "close": (Status.UNKNOWN, {"loads": (SERVED,)}, ["came close"]),
        "late with an unseen limit": (Status.NEAREST, UNSEEN_CPU | {"loads": (LATE,)}, ["3 cores"]),
        "doubtful with it": (
            Status.NEAREST,
            UNSEEN_CPU | {"loads": (make_hard(make_occurrence(), DOUBTFUL),)},
            ["3 cores"],
        ),
        "not tried with it": (Status.NEAREST, UNSEEN_CPU | {"loads": (LATE_BEFORE, make_hard(DOUBTFUL))}, ["!Check"]),
        "limit is seen": (Status.NEAREST, UNSEEN_CPU | {"loads": (LATE,), "assumes": ()}, ["!Check"]),
        "limit is not needed": (Status.NEAREST, UNSEEN_CPU | {"loads": (LATE,), "needed": {}}, ["!Check"]),
    },
)
def test_status_says_what_to_set_and_how_sure_that_is(status, fields, facts):
    check_facts(recommendation_wording.describe_status(make_recommendation(status, **fields)), facts)


@table(
    "fields, is_offer",
    {
        "meets the objective": ({"meets_objective": True}, True),
        "no change": ({"meets_objective": True, "status": Status.SUFFICES}, False),
        "needed": ({"meets_objective": True, "needed": {"qps": 5.0}}, False),
        "memory": ({"meets_objective": True, "advice": build_advice(memory_bytes=2e9)}, False),
        "no load": ({}, False),
        "all served": ({"loads": (SERVED,)}, True),
        "one unproven": ({"loads": (SERVED, LATE_BEFORE)}, False),
    },
)
def test_change_is_an_offer_if_no_load_needs_it(fields, is_offer):
    assert recommendation_wording.is_offer(make_recommendation(**{"status": Status.CHANGE} | fields)) is is_offer


@table(
    "fields, facts",
    {
        "unknown": ({}, []),
        "objective missed": ({"headroom": 3.0, "meets_objective": False}, []),
        "below one": ({"headroom": 0.5}, ["no room"]),
        "one": ({"headroom": 1.0}, ["no room", "present"]),
        "above one": ({"headroom": 1.5, "status": Status.CHANGE}, ["times", "These", "!unless"]),
        "assumed": ({"headroom": 3.0, "assumes": ("cpu_cores", "qps")}, ["QPS or the CPU limit"]),
    },
)
def test_headroom_is_promised_only_above_a_factor_of_one(fields, facts):
    check_facts(
        recommendation_wording.describe_headroom(make_recommendation(**{"meets_objective": True} | fields)), facts
    )
