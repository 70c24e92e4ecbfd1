"""Which running objects starve, with controller-runtime's order of priorities played by a small model."""

import random
from array import array
from dataclasses import dataclass

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.delay.blame import OperatorActivity
from advisor.delay.recorded import RecordedRequests
from advisor.model.formatting import format_age
from advisor.model.harm import STARVED, Harm, count_harms, merge_harms
from advisor.model.incident import Incident
from advisor.model.inputs.source_data import LogRecord, Series, SeriesStore, Setup, Subject
from advisor.reasons.matching import find_fault
from advisor.report.summary.harm_wording import describe_harms
from tests.delay.changes import pod, ray

LOW = -100
SCRAPE_SECONDS = 10
NEVER = float("inf")


@dataclass
class Queued:
    """An object of the model. It is polled until ``ends_at``, unless its reconcile fails or it has finished."""

    name: str
    priority: int
    ready_at: float = 0.0
    state: str = "Running"
    ends_at: float = NEVER
    error: str = ""
    other_manager: str = ""


def make_old(count):
    return [Queued(f"old-{number}", LOW) for number in range(count)]


def make_finished(count):
    return [Queued(f"finished-{number}", LOW, state="Complete") for number in range(count)]


def make_new(count, *, since=30.0, until=NEVER):
    return [Queued(f"new-{number}", 0, ready_at=since, ends_at=until) for number in range(count)]


def run_worker(objects, kind, seconds, poll_seconds):
    """Return the log and the metrics of one worker that always takes the oldest key of the highest priority."""
    queued = [one for one in objects if not one.other_manager]
    log, scrapes = [], []
    now, handed_out, waited = 0.0, 0, 0.0
    while now <= seconds:
        ready = sorted((one for one in queued if one.ready_at <= now), key=lambda one: (-one.priority, one.ready_at))
        if now >= len(scrapes) * SCRAPE_SECONDS:
            low_count = sum(one.priority == LOW for one in ready[1:])
            scrapes.append((now, low_count, len(ready[1:]) - low_count, handed_out, waited, bool(ready)))
        if ready:
            taken = ready[0]
            handed_out += 1
            waited += now - taken.ready_at
            key = {"controller": kind.lower(), "namespace": "team", "name": taken.name, "reconcile_id": str(now)}
            log.append(LogRecord(time=now, subject=Subject.ERROR if taken.error else Subject.END, **key))
            is_polled = taken.state == "Running" and now < taken.ends_at and not taken.error
            taken.ready_at = now + poll_seconds + (3.0 if kind == "RayJob" else 2.0) if is_polled else NEVER
        now += poll_seconds
    return log, make_store(scrapes, kind)


def make_store(scrapes, kind):
    times, *columns = (array("d", column) for column in zip(*scrapes, strict=True))
    names = [
        ("workqueue_depth", {"priority": str(LOW)}),
        ("workqueue_depth", {"priority": "0"}),
        ("workqueue_queue_duration_seconds_count", {}),
        ("workqueue_queue_duration_seconds_sum", {}),
        ("controller_runtime_active_workers", {}),
    ]
    pairs = zip(names, columns, strict=True)
    return SeriesStore(
        [Series(name, {"controller": kind.lower()} | labels, times, values) for (name, labels), values in pairs]
    )


def find_harms(objects, *, seconds=400, kind="RayJob", poll_seconds=0.5, is_logged=lambda _record: True):
    """By default, seven running RayJobs fill the worker."""
    changes = [pod(0, "head", "EXISTING")]
    for one in objects:
        changes.append(ray(kind, one.name, one.ready_at, "EXISTING", state=one.state, other_manager=one.other_manager))
        if one.ends_at < seconds:
            changes.append(ray(kind, one.name, one.ends_at, state="Complete"))
    log, store = run_worker(objects, kind, seconds, poll_seconds)
    activity = OperatorActivity(find_fault)
    for record in filter(is_logged, log):
        activity.log.add(record)
    recorded = RecordedRequests(activity, store, Setup())
    for change in sorted(changes, key=lambda change: change.t):
        recorded.add(change)
    recorded.finish(seconds)
    return recorded.take_harms()


@pytest.mark.parametrize("kind", ["RayJob", "RayService"])
def test_older_objects_starve_from_their_last_turn_on(kind):
    harms = find_harms([*make_old(3), *make_new(12)], kind=kind)

    assert sorted(harm.subject for harm in harms) == [f"{kind} team/old-{number}" for number in range(3)]
    assert all(26 <= harm.since <= 40 and harm.until == 400 for harm in harms)


@pytest.mark.parametrize(("burst_seconds", "count"), [(45, 0), (75, 3)])
def test_objects_starve_after_a_minute_and_until_their_next_turn(burst_seconds, count):
    harms = find_harms([*make_old(3), *make_new(12, until=30 + burst_seconds)])

    assert [harm.seconds for harm in harms] == count * [pytest.approx(burst_seconds, abs=SCRAPE_SECONDS)]


@pytest.mark.parametrize(("seconds", "count"), [(100, 0), (130, 3)])
def test_first_starving_objects_are_reported_together(seconds, count):
    assert len(find_harms([*make_old(3), *make_new(12)], seconds=seconds)) == count


def test_object_that_stops_running_stops_starving():
    (harm,) = find_harms([Queued("old", LOW, ends_at=205), *make_new(12)])

    assert harm.until == 200


@pytest.mark.parametrize("has_log", [True, False])
def test_finished_jobs_do_not_starve_however_long_they_wait(has_log):
    assert not find_harms([*make_finished(100), *make_new(12)], is_logged=lambda _record: has_log)


@pytest.mark.long
def test_restart_with_1500_finished_jobs_starves_nobody_although_its_list_takes_minutes():
    assert not find_harms([*make_finished(1500), *make_old(5), *make_new(2)], poll_seconds=0.125)


def test_long_queue_of_one_priority_is_no_starvation():
    assert not find_harms([*make_finished(100), *make_new(200)])


@pytest.mark.parametrize("reason", [{"error": "timeout"}, {"other_manager": "kueue.x-k8s.io/multikueue"}])
def test_job_that_is_not_queued_does_not_starve(reason):
    assert not find_harms([Queued("old", LOW, **reason), *make_finished(100), *make_new(12)])


def test_lost_log_does_not_keep_objects_starving_beside_finished_jobs_that_still_queue():
    objects = [*make_old(3), *make_new(12, since=30, until=200), *make_finished(600)]
    for finished in objects[-600:]:
        finished.ready_at = 40.0

    harms = find_harms(objects, is_logged=lambda record: record.time < 150)

    assert [(harm.until, harm.is_ongoing) for harm in harms] == 3 * [(150, False)]


def test_jobs_that_a_sampled_log_lacks_do_not_starve():
    objects = [*make_finished(100), *make_new(12)]

    assert not find_harms(objects, is_logged=lambda record: record.name not in ("new-1", "new-2"))


@pytest.mark.parametrize(("seconds", "count"), [(260, 0), (280, 1)])
def test_metrics_alone_need_four_minutes(seconds, count):
    assert len(find_harms([*make_old(3), *make_new(12)], seconds=seconds, is_logged=lambda _record: False)) == count


@pytest.mark.parametrize("seed", range(8))
def test_metrics_count_the_starved_jobs_among_finished_ones_and_never_too_many(seed):
    draw = random.Random(seed).randint
    old_count = draw(4, 30)
    objects = [*make_old(old_count), *make_finished(draw(0, 100)), *make_new(draw(10, 40))]

    (harm,) = find_harms(objects, is_logged=lambda _record: False)

    assert not harm.name
    assert old_count - 1 <= harm.count <= old_count


def starve(subject, since, until, count=1):
    return Harm(kind=STARVED, subject=subject, since=since, until=until, count=count)


def test_object_that_starves_twice_counts_once():
    (counted,) = count_harms([starve("RayJob a/x", 0, 70), starve("RayJob a/y", 0, 70), starve("RayJob a/x", 80, 200)])

    assert (counted.count, counted.remaining_count) == (2, 1)


def test_later_starvation_does_not_hide_a_worse_one():
    (counted,) = count_harms(
        [starve("RayJob a/x", 0, 600), starve("RayJob a/y", 0, 90), starve("RayJob a/x", 630, 700)]
    )
    incident = Incident(since=0, until=700, last_late=700, delay_seconds=90, longest_seconds=600, harms=(counted,))

    assert [harm.name for harm in counted.examples] == ["x", "y"]
    assert format_age(600) in describe_harms(incident)[0].impact


def test_smaller_count_of_a_later_time_does_not_hide_a_larger_one():
    (counted,) = count_harms([starve("RayJob", 0, 300, count=20), starve("RayJob", 330, 600, count=2)])

    assert counted.count == 20


@given(st.lists(st.tuples(st.sampled_from("ab"), st.integers(1, 50)), min_size=1, max_size=8), st.integers(0, 8))
def test_each_object_keeps_its_last_and_its_longest_time_however_they_are_reported(turns, known_count):
    harms = [
        starve(f"RayJob team/{name}", 100 * index, 100 * index + seconds) for index, (name, seconds) in enumerate(turns)
    ]

    merged = merge_harms([*merge_harms(harms[:known_count]), *harms[max(0, known_count - 2) :]])

    assert sorted(harm.subject for harm in merged) == sorted({harm.subject for harm in harms})
    for harm in merged:
        own = [other for other in harms if other.subject == harm.subject]
        assert (harm.since, harm.until) == (own[-1].since, own[-1].until)
        assert harm.longest_seconds == max(other.seconds for other in own)


@pytest.mark.parametrize(("estimated_count", "count"), [(1, 2), (5, 5)])
def test_objects_that_are_both_named_and_estimated_count_once(estimated_count, count):
    named = [starve("RayJob a/x", 0, 70), starve("RayJob a/y", 0, 70)]

    (counted,) = count_harms([*named, starve("RayJob", 0, 300, estimated_count)])

    assert counted.count == count


def test_long_starvation_keeps_its_begin_when_that_has_left_the_queried_time():
    merged = merge_harms([starve("RayJob", 0, 1500, count=9), starve("RayJob", 60, 1560, count=7)])

    assert merged == [starve("RayJob", 0, 1560, count=9)]
