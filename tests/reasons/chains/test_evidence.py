"""Each claim needs evidence, and less evidence never gives another cause."""

import json
import random
from functools import cache

import pytest

from fakes.kubernetes.objects import NOW, Cluster, container, ended, pod, running
from tests.reasons.chains import evidence_cases, link_cases
from tests.reasons.chains.evidence_cases import CASES, LOW_DISK
from tests.reasons.chains.link_cases import summarise
from tests.reasons.chains.objects import cluster, serve_namespace
from tests.sources.pastes.pasting import read

ALL = {name: case[1:] for name, case in link_cases.CASES.items()} | {name: case[2:] for name, case in CASES.items()}
READABLE = ("events", "pods", "workloads", "rayclusters")


@pytest.fixture(scope="module")
def explain(tmp_path_factory):
    """Return the chain of a case when all its objects can be read."""

    @cache
    def explain_case(name):
        with serve_namespace(tmp_path_factory.mktemp("evidence")) as namespace:
            return namespace.explain(*ALL[name])

    return explain_case


def list_words(chain):
    cause = chain.cause
    return " ".join((cause.summary, cause.message, cause.fix, cause.next_step)) if cause else ""


@pytest.mark.parametrize("name", CASES)
def test_answer_is_what_the_objects_state(name, explain):
    expected, words, *_ = CASES[name]
    chain = explain(name)
    assert summarise(chain) == expected
    assert words in list_words(chain)


@pytest.mark.parametrize(
    ("objects", "forbidden", "is_usual"),
    [
        ((cluster(), pod(container(running(20)), age=30)), (), True),
        ((cluster(), pod(container(running(20)), age=30)), ("events",), False),
        (CASES["restarted once"][2:], (), False),
    ],
)
def test_wait_is_usual_only_if_nothing_shows_or_hides_a_fault(objects, forbidden, is_usual, namespace):
    fix = namespace.forbid(*forbidden).explain(*objects).cause.fix
    assert ("is usual" in fix, "states a reason" in fix) == (is_usual, is_usual)


@pytest.mark.parametrize("name", ALL)
@pytest.mark.long
def test_less_evidence_gives_the_same_cause_or_a_less_certain_answer(name, explain, namespace):
    whole = explain(name)
    namespace.put(*ALL[name])
    kinds = [kind for kind in READABLE if kind != f"{whole.kind.lower()}s"]
    draws = random.Random(name)
    for forbidden in ([draws.choice(kinds)], draws.sample(kinds, 2)):
        (part,) = namespace.forbid(*forbidden).read(f"{whole.kind}/{whole.name}").chains
        assert part.state != "ready" or whole.state == "ready" or part.links != whole.links, forbidden
        if part.cause is None:
            continue
        link, reason = (whole.cause.link, whole.cause.reason) if whole.cause else (None, None)
        assert part.cause.link != "operator" or link == "operator", forbidden
        assert part.cause.reason in (None, reason) or WITHOUT_EVENTS.get(name) == part.cause.reason, forbidden


WITHOUT_EVENTS = {"killed by its liveness probe": "container-crashes"}
"""The container does exit; only an Event says that the kubelet ends it."""


@pytest.mark.parametrize("name", ALL)
@pytest.mark.long_except("head never ready")
def test_paste_of_the_objects_agrees_with_why(name, explain):
    cause = explain(name).cause
    objects = list(ALL[name])
    random.Random(name).shuffle(objects)
    reasons = read(json.dumps({"kind": "List", "items": objects})).reasons
    if cause is not None and cause.reason is not None:
        assert reasons[0].kind == cause.reason
        assert reasons[0].message == cause.message


def replace_head(live, name, age):
    """Add a head Pod that starts, is evicted ``age`` seconds ago, and is deleted."""
    status = {"phase": "Failed", "reason": "Evicted", "message": LOW_DISK}
    live.put(pod(container(running(age + 9)), name=name, age=age + 10), age + 10)
    evicted = pod(container(ended(age, 137)), name=name, age=age + 10, status=status)
    live.put(evicted, age).delete("Pod", name, age - 1)


@pytest.mark.parametrize(("ages", "is_ongoing"), [((44, 31, 18, 5), True), ((5,), False), ((526, 513, 500), False)])
@pytest.mark.parametrize("name", ["demo-head-{:05}", "demo-head"])
def test_replaced_heads_are_one_ongoing_reason_until_they_pause(name, ages, is_ongoing):
    live = Cluster(cluster(), age=600)
    for number, age in enumerate(ages):
        replace_head(live, name.format(number), age)
    (reason,) = live.put(evidence_cases.NEW_HEAD, 3).reasons
    assert (reason.kind, reason.is_ongoing, reason.object_count) == ("evicted", is_ongoing, 1)
    assert live.track().count_blocked(NOW).total() == is_ongoing


@pytest.mark.parametrize(("heads", "expected"), [("a", []), ("aa", []), ("abc", ["container-crashes"])])
def test_logged_deletions_of_several_heads_are_a_reason(heads, expected):
    live = Cluster()
    for number, letter in enumerate(heads):
        error = f"The head Pod demo-head-{letter * 5} status is Failed which is a terminal state."
        live.reconcile(50 - 13 * number, error=error).reconcile(49 - 13 * number)
    assert [reason.kind for reason in live.reasons] == expected
