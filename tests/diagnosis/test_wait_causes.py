"""Of several findings, the cause is the one that the late controller's time can contain. All windows last 100 s."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor.diagnosis.waits import covers_most, explain_wait
from advisor.knowledge.profiles import GENERIC
from advisor.model.finding import FindingCode
from advisor.model.incident import RequestCount, RequestKind
from advisor.model.inputs.work import Purpose
from advisor.model.signal import Window
from advisor.signals.operator_signals import ControllerWork
from tests.diagnosis import builders
from tests.diagnosis.incident_cases import BEFORE, DURING, ONGOING, holding, polling, with_signals, writing

WORKERS, SERVER, LIMITER = "workers-saturated", "api-server-slow", "client-throttled"
CALLS, HOT_KEY, RETRIES = "external-call-slow", "hot-key", "error-retries"


def queue(*parts, name="raycluster", api_seconds=90.0, limiter_seconds=0.0, purposes=None, **given):
    """One worker that is always busy, and uses no CPU."""
    client = builders.loaded_client(api_seconds=api_seconds, limiter_wait_seconds=limiter_seconds)
    parts = (builders.saturated(name, window=DURING, **given), *parts, client, builders.process(cpu_cores=0.0))
    work = {name: ControllerWork(seconds=purposes)} if purposes else {}
    return with_signals(builders.case(*parts, window=DURING), work=work)


def explain(case, *codes, before=None, subject="", kind=RequestKind.RAYJOB, delay_seconds=20.0):
    causes = [replace(builders.a_finding(FindingCode(code)), subject=subject) for code in codes]
    incident = replace(ONGOING, delay_seconds=delay_seconds, kinds=(RequestCount(kind, 9),) if kind else ())
    return explain_wait(incident, builders.make_diagnosis(*causes, of=case), before, causes)


def choose(case, *codes, **given):
    finding = explain(case, *codes, **given).finding
    return finding and finding.code


@pytest.mark.parametrize(
    ("ends", "is_most"), [((130.0, 175.0), False), ((130.0, 175.5), True), ((111.0, 151.0), False)]
)
def test_times_cover_most_of_an_incident_from_more_than_half(ends, is_most):
    assert covers_most([Window(0.0, ends[0]), Window(150.0, ends[1])], ONGOING.window) == is_most


@pytest.mark.parametrize(
    ("code", "purpose"),
    [
        (HOT_KEY, Purpose.HOT_KEY),
        (RETRIES, Purpose.RETRIES),
        ("write-conflicts", Purpose.RETRIES),
        ("resync-load", Purpose.RESYNCS),
    ],
)
@pytest.mark.parametrize(("seconds", "is_cause"), [(80.0, True), (50.0, True), (49.0, False)])
def test_purpose_comes_first_only_if_it_certainly_had_half_of_the_time(code, purpose, seconds, is_cause):
    assert choose(queue(purposes={purpose: seconds}), SERVER, code) == (code if is_cause else SERVER)


@pytest.mark.parametrize(
    ("purposes", "subject", "cause"),
    [
        (None, "team/big", HOT_KEY),
        (None, "raycluster", HOT_KEY),
        (None, "rayjob", SERVER),
        ({Purpose.HOT_KEY: 10.0}, "", HOT_KEY),
        ({Purpose.HOT_KEY: 10.0, Purpose.CHANGES: 50.0}, "", HOT_KEY),
        ({Purpose.HOT_KEY: 10.0, Purpose.CHANGES: 51.0}, "", SERVER),
    ],
)
def test_leading_purpose_stays_if_it_may_have_had_half_of_this_controllers_time(purposes, subject, cause):
    case = queue(builders.controller("rayjob", window=DURING), purposes=purposes)
    assert choose(case, HOT_KEY, SERVER, subject=subject) == cause


def test_hot_key_of_the_rayclusters_does_not_explain_the_queue_of_the_rayjobs():
    case = queue(builders.controller(window=DURING), name="rayjob")
    assert choose(case, HOT_KEY, CALLS, subject="raycluster") == CALLS


@pytest.mark.parametrize(
    ("code", "given", "is_possible"),
    [
        (LIMITER, {"limiter_seconds": 10.0}, True),
        (LIMITER, {"limiter_seconds": 60.0}, True),
        (LIMITER, {"limiter_seconds": 9.0}, False),
        (SERVER, {"api_seconds": 30.0, "limiter_seconds": 50.0}, True),
        (SERVER, {"api_seconds": 30.0, "limiter_seconds": 51.0}, False),
        (SERVER, {"api_seconds": 30.0, "name": "rayjob"}, False),
        (CALLS, {"name": "rayjob"}, True),
        (CALLS, {}, False),
        ("cpu-limited", {}, True),
    ],
)
def test_finding_is_no_cause_if_its_part_of_the_time_is_too_small(code, given, is_possible):
    assert choose(queue(**given), code) == (code if is_possible else None)


@pytest.mark.parametrize(("calling_seconds", "cause"), [(49.0, SERVER), (50.0, CALLS), (80.0, CALLS)])
def test_slow_server_yields_if_calls_may_have_had_half_of_the_time(calling_seconds, cause):
    work = ControllerWork(seconds={Purpose.POLLS: calling_seconds}, reconciles=1e6)
    assert choose(with_signals(queue(name="rayjob"), work={"rayjob": work}), SERVER, CALLS) == cause


@pytest.mark.parametrize("circumstance", ["resync-load", "setting-not-applied", "priority-starvation"])
def test_circumstance_is_the_cause_only_without_another(circumstance):
    assert choose(queue(), circumstance, SERVER) == SERVER
    assert choose(queue(), circumstance) == circumstance


def timed(name, *, ended=0.0, **given):
    """A controller whose reconciles that ended had waited for some seconds."""
    figures = {"queue_wait_seconds_mean": ended, "work_seconds_mean": 1.0, "longest_running_seconds": 50.0}
    return builders.controller(name, window=DURING, **figures | given)


@pytest.mark.parametrize(
    ("kind", "seconds", "late"),
    [
        (RequestKind.RAYJOB, (9.5, 6.5, 99.0), "rayjob"),
        (RequestKind.RAYJOB, (10.5, 6.5, 99.0), "raycluster"),
        (RequestKind.RAYSERVICE, (9.5, 99.0, 6.5), "rayservice"),
        (RequestKind.RAYSERVICE, (10.5, 99.0, 6.5), "raycluster"),
        (RequestKind.RAYCLUSTER, (1.0, 99.0, 99.0), "raycluster"),
        (RequestKind.DELETION, (1.0, 2.0, 99.0), "rayservice"),
        (None, (1.0, 99.0, 2.0), "rayjob"),
    ],
)
def test_late_controller_is_the_slowest_that_the_requests_pass_with_all_their_passes(kind, seconds, late):
    names = ("raycluster", "rayjob", "rayservice")
    case = builders.case(*(timed(name, ended=own) for name, own in zip(names, seconds, strict=True)), window=DURING)
    assert explain(case, kind=kind).worker_time.controller == late


def test_commonest_kind_of_the_late_requests_decides_which_controllers_they_pass():
    case = builders.case(timed("raycluster", ended=9.0), timed("rayjob", ended=99.0), window=DURING)
    incident = replace(ONGOING, kinds=(RequestCount(RequestKind.SCALE_UP, 9), RequestCount(RequestKind.RAYJOB, 1)))
    assert explain_wait(incident, builders.make_diagnosis(of=case), None, ()).worker_time.controller == "raycluster"


def test_any_controller_of_another_operator_can_be_late():
    case = builders.case(timed("widget", ended=9.0), window=DURING)
    assert explain(case, SERVER, WORKERS).worker_time is None
    assert choose(case, SERVER, WORKERS) == SERVER
    assert explain(with_signals(case, profile=GENERIC)).worker_time.controller == "widget"


@pytest.mark.parametrize(
    ("name", "given", "bound_seconds"),
    [
        ("raycluster", {"oldest_wait_seconds_peak": 15.0, "longest_running_seconds": 5.0}, 40.0),
        ("rayjob", {"oldest_wait_seconds_peak": 15.0, "longest_running_seconds": None}, 45.0),
        ("widget", {"oldest_wait_seconds_peak": None, "longest_running_seconds": 5.0}, 5.0),
        ("widget", {"queue_wait_seconds_mean": 6.0, "work_seconds_mean": 3.0}, 9.0),
        ("raycluster", {"queue_wait_seconds_mean": None, "work_seconds_mean": 3.0}, 6.0),
        ("raycluster", {"waiting_key_seconds": 700.0, "reconciles": 15.0, "depth_end": 5.0}, 80.0),
        ("raycluster", {"waiting_key_seconds": None, "reconciles": None, "depth_end": 4.0}, 50.0),
        ("raycluster", {"waiting_key_seconds": 50.0, "reconciles": 0.0}, 300.0),
        ("raycluster", {"waiting_key_seconds": 700.0, "reconciles": 20.0, "depth_end": None}, 80.0),
        ("raycluster", {"queue_wait_seconds_mean": 6.0, "work_seconds_mean": None}, 12.0),
    ],
)
def test_queue_explains_a_delay_only_if_its_longest_waits_give_a_quarter_of_it(name, given, bound_seconds):
    short = {"queue_wait_seconds_mean": 0.0, "work_seconds_mean": None, "oldest_wait_seconds_peak": 0.0}
    case = queue(name=name, **short | {"reconciles": 1e6} | given)
    case = with_signals(case, profile=GENERIC) if name == "widget" else case
    assert explain(case, delay_seconds=4 * bound_seconds).worker_time is not None
    assert explain(case, delay_seconds=4 * bound_seconds + 0.5).worker_time is None


@pytest.mark.parametrize("other", [RETRIES, "queue-limiter-bound"])
def test_delay_outside_of_the_queue_has_a_cause_outside_of_the_workers(other):
    assert choose(queue(), WORKERS, SERVER, other, delay_seconds=900.0) == other


def test_outage_or_an_idle_controller_has_no_account():
    case = queue()
    outage = dataclasses.replace(case, episode=replace(case.episode, is_outage=True))
    for unaccounted in (outage, queue(busy_worker_seconds=0.0)):
        found = explain(unaccounted, LIMITER, WORKERS)
        assert (found.finding.code, found.worker_time) == (LIMITER, None)


@pytest.mark.parametrize(
    ("codes", "delay_seconds", "cause"),
    [
        ((SERVER, RETRIES), 28.0, SERVER),
        ((SERVER,), 20.0, SERVER),
        ((SERVER, RETRIES), 28.5, RETRIES),
        ((SERVER,), 28.5, RETRIES),
        ((RETRIES, SERVER), 20.0, RETRIES),
        ((), 20.0, None),
    ],
)
def test_failing_writes_are_the_cause_unless_the_queue_explains_half_of_the_delay(codes, delay_seconds, cause):
    case = with_signals(queue(work_seconds_mean=1.0), failing_writes=(DURING,))
    found = explain(case, *codes, delay_seconds=delay_seconds)
    assert (found.finding and found.finding.code, "5xx" in found.account) == (cause, cause == RETRIES)
    assert cause is None or (found.finding.title == f"title of {cause}") == (cause in codes)


def test_slow_server_yields_to_too_few_workers_if_long_reconciles_hold_them_all():
    assert choose(holding(), SERVER, WORKERS) == WORKERS
    assert choose(holding(longest_running_seconds=40.0), SERVER, WORKERS) == SERVER


def test_work_of_the_holders_is_described_only_for_a_cause_that_makes_keys_wait():
    assert "310 of 500" in explain(holding(), WORKERS).account
    assert "310 of 500" not in explain(holding(), "operator-fails").account


@pytest.mark.parametrize("subject", ["other", "raycluster", "rayservice"])
def test_shortage_of_workers_is_described_for_the_late_controller(subject):
    found = explain(queue(), WORKERS, subject=subject).finding
    assert (found.subject, bool(found.evidence)) == ("raycluster", subject != "raycluster")
    idle = queue(backlog_mean=0.0, backlog_peak=0.0)
    assert choose(idle, WORKERS, subject=subject) == (WORKERS if subject == "raycluster" else None)


@pytest.mark.parametrize(
    ("count", "workers", "retry_seconds", "do_fill"),
    [
        (106, 1.0, 0.0, True),
        (105, 1.0, 0.0, False),
        (212, 2.0, 0.0, True),
        (211, 2.0, 0.0, False),
        (600, 1.0, 89.0, True),
        (600, 1.0, 90.0, False),
        (600, 1.0, 200.0, False),
    ],
)
def test_polls_fill_the_workers_from_their_target_unless_other_work_had_half(count, workers, retry_seconds, do_fill):
    case = polling(count=count, workers=workers)
    work = case.signals.work["rayjob"]
    seconds = {Purpose.POLLS: 80.0, Purpose.UNKNOWN: 10.0, Purpose.RETRIES: retry_seconds}
    case = with_signals(case, work={"rayjob": replace(work, seconds=seconds)})
    assert explain(case).account.startswith("The polls") == do_fill


@pytest.mark.parametrize(
    ("keys", "given", "cause"),
    [
        ([], {"poll_seconds": 0.1}, CALLS),
        ([], {"poll_seconds": 0.08}, WORKERS),
        ([], {"longest_running_seconds": 1.0}, CALLS),
        ([], {"count": 5}, CALLS),
        ([("rayjob", 25.0, 250), ("rayjob", 25.0, 10)], {}, CALLS),
        ([("rayjob", 25.0, 251), ("rayjob", 25.0, 10)], {}, WORKERS),
        ([("rayjob", 49.0, 10)], {"longest_running_seconds": 9.0}, WORKERS),
        ([("rayjob", 99.0, 10)], {"workers": 2.0}, WORKERS),
        ([("raycluster", 90.0, 10), ("rayservice", 90.0, 10)], {}, WORKERS),
    ],
)
def test_many_polls_are_the_dashboards_fault_only_if_they_are_slow_or_some_hang(keys, given, cause):
    loads = (replace(builders.key(reconciles=count, busy_seconds=busy), controller=name) for name, busy, count in keys)
    assert choose(polling(*loads, **given), CALLS, WORKERS, subject="rayjob") == cause


def writes(window, seconds, per_second, running_count=0):
    client = builders.loaded_client(write_api_seconds_mean=seconds, write_requests_per_second=per_second)
    case = builders.case(builders.saturated(window=window), client, window=window)
    return with_signals(case, work={"raycluster": ControllerWork(running_peak=running_count)})


@pytest.mark.parametrize(
    ("then", "now", "cause"),
    [
        ((0.125, 2.0), (0.5, 7.5), SERVER),
        ((0.125, 2.0), (0.5, 8.0), WORKERS),
        ((0.125, 2.0), (0.5, 20.0), WORKERS),
        ((0.125, 2.0), (0.25, 0.5), SERVER),
        ((0.125, 2.0), (0.0625, 0.5), WORKERS),
        ((0.125, 2.0), (0.125, 1.0), WORKERS),
        ((0.125, 2.0, 10), (0.5, 2.0, 39), SERVER),
        ((0.125, 2.0, 10), (0.5, 2.0, 40), WORKERS),
        ((0.0, 2.0), (0.5, 2.0), WORKERS),
        ((0.125, 0.0), (0.5, 2.0), WORKERS),
    ],
)
def test_server_is_the_cause_if_its_writes_have_slowed_more_than_the_load_has_grown(then, now, cause):
    assert choose(writes(DURING, *now), WORKERS, SERVER, before=writes(BEFORE, *then)) == cause


def test_slower_server_needs_its_finding_and_a_time_to_compare_with():
    case, before = writes(DURING, 0.5, 2.0), writes(BEFORE, 0.02, 2.0)
    assert choose(case, WORKERS, SERVER) == choose(case, WORKERS, before=before) == WORKERS
    assert choose(case, WORKERS, SERVER, before=with_signals(before, work={})) == SERVER
    assert choose(case, "cpu-limited", SERVER, before=before) == "cpu-limited"


@pytest.mark.parametrize(("post_seconds", "cause"), [(4.8, WORKERS), (5.1, SERVER)])
def test_more_creations_among_the_writes_count_as_load(post_seconds, cause):
    # Writes have become three times as many. At the old times of each verb, they would take 1.65 times as long.
    before = builders.case(writing(0.5, 1.0), window=BEFORE)
    case = builders.case(builders.saturated(window=DURING), writing(2.5, post_seconds), window=DURING)
    assert choose(case, WORKERS, SERVER, before=before) == cause


def with_verb(client, verb, per_second):
    added = replace(client.verbs[0], verb=verb, requests_per_second=builders.signal("requests_per_second", per_second))
    return replace(client, verbs=(*client.verbs, added))


@pytest.mark.parametrize(
    ("verb", "per_second", "cause"), [("GET", 50.0, WORKERS), ("DELETE", None, WORKERS), ("DELETE", 50.0, SERVER)]
)
def test_only_measured_writes_give_the_time_that_was_to_be_expected(verb, per_second, cause):
    # A verb that is new has the old mean time, which is below that of the creations.
    before = builders.case(writing(0.5, 1.0), window=BEFORE)
    client = with_verb(writing(2.5, 4.8), verb, per_second)
    case = builders.case(builders.saturated(window=DURING), client, window=DURING)
    assert choose(case, WORKERS, SERVER, before=before) == cause
