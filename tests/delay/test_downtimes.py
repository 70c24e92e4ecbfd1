"""Which silences of the operator are downtimes."""

from advisor.delay.downtimes import Downtimes
from tests.delay.tables import cases


def fall_silent(*times):
    downtimes = Downtimes()
    for time in times:
        downtimes.add_silence(time)
    return downtimes


@cases(
    ("times", "since", "found"),
    {
        "a restart": ((100, 159.5), 0, ()),
        "a minute": ((100, 160), 0, ((100, 160),)),
        "grows": ((100, 160, 400), 400, ((100, 400),)),
        "ended before": ((100, 400), 400.5, ()),
    },
)
def test_silence_of_a_minute_is_one_downtime_from_its_first_scrape(times, since, found):
    assert fall_silent(*times).list_since(since) == found


@cases(
    ("worked_at", "has_no_pod", "found"),
    {
        "just before it stopped": (104, False, ((100, 300),)),
        "only metrics are out of reach": (104.5, False, ()),
        "stopped later": (130, True, ((200, 300),)),
        "stopped from the begin": (50, True, ((100, 300),)),
    },
)
def test_work_in_a_silence_refutes_a_downtime_until_the_pod_is_gone(worked_at, has_no_pod, found):
    downtimes = fall_silent(100)
    downtimes.add_work(worked_at)
    downtimes.add_silence(200, has_no_pod=has_no_pod)
    downtimes.add_silence(300)
    assert downtimes.list_since(0) == found


def test_answer_divides_downtimes_and_the_latest_hundred_are_kept():
    downtimes = Downtimes()
    for start in range(0, 101_000, 1000):
        for seconds in (0, 60, 70):
            downtimes.add_silence(start + seconds)
        downtimes.add_work(start + 80)
        downtimes.add_silence(start + 90)
        downtimes.add_answer()
    assert downtimes.list_since(0) == tuple((start, start + 70) for start in range(1000, 101_000, 1000))
