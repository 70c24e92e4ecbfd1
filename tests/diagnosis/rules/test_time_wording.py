"""The numbers in the sentences about a controller's worker time."""

from advisor.diagnosis.time_wording import describe_polls, describe_room, describe_time
from advisor.model.worker_time import PollLoad, TimeShare, WorkerTime
from tests.diagnosis.rules.tables import table


def polls(count, workers=10.0, other_workers=1.0, controller="rayjob"):
    """Build polls of which 64 need one worker."""
    return PollLoad(
        controller=controller,
        running_count=count,
        poll_seconds=0.125,
        pause_seconds=7.875,
        workers=workers,
        other_workers=other_workers,
    )


@table(
    "purpose, place, workers, fact",
    {
        "purpose": (("retries", 0.5), ("cpu", 0.49), 1.0, "50% of its busy time on retries."),
        "both": (("polls", 0.879), ("cpu", 1.0), 2.0, "87% of their busy time on polls, and at least 99% in CPU"),
        "changes": (
            ("changes", 0.9),
            ("cpu", 0.6),
            4.0,
            "4 reconcile workers spent at least 60% of their busy time in CPU",
        ),
        "unexplained": (("unknown", 0.9), ("rest", 0.9), 4.0, None),
    },
)
def test_time_names_what_certainly_took_half(purpose, place, workers, fact):
    shares = {"purposes": (TimeShare(*purpose, 1.0),), "places": (TimeShare(*place, 1.0),)}
    text = describe_time(WorkerTime(controller="rayjob", workers=workers, busy_workers=1.0, **shares))
    assert fact in text if fact else not text


@table(
    "load, facts",
    {
        "one service": (polls(1, 1.0, controller="rayservice"), ("1 RayService needed", "was 1")),
        "one job": (polls(1, 2.0), ("1 running RayJob needed", "were 2")),
        "many jobs": (polls(128), ("128 running RayJobs", "2.0 reconcile")),
    },
)
def test_polls_are_counted_with_their_kind(load, facts):
    assert all(fact in describe_polls(load) for fact in facts)


@table(
    "load, fact",
    {
        "seven free workers": (polls(128), "about 450 more"),
        "a tenth of the workers": (polls(64), "about 510 more"),
        "less than a tenth": (polls(63), None),
        "one more": (polls(575), "about 1 more"),
        "full": (polls(576), "no room"),
        "overfull": (polls(700), "no room"),
    },
)
def test_room_is_what_the_free_workers_can_poll(load, fact):
    text = describe_room([polls(1), load])
    assert fact in text if fact else not text
