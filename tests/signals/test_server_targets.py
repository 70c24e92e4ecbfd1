"""Without start times, the counters of a target that reaches several API servers are left out."""

import random
from array import array

import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.report.summary.server_failures import describe_unchecked
from advisor.signals.samples.server_targets import SERVER_COUNTERS, name_process
from tests.signals.failing_open import LOAD, READS, WEBHOOK, make_operator, make_webhook, observe

BUSY = make_operator(pods=600, seconds=2.5)
DAY = 86400.0
LABELS = {"instance": "shared", "name": WEBHOOK, "type": "validating", "operation": "CREATE", "verb": "POST"}


def scrape_target(get_start, names=SERVER_COUNTERS):
    """Counters that rise by one a second in the life of the process that answers each read."""
    ages = array("d", (time - get_start(time) for time in READS))
    return [Series(name, LABELS, array("d", READS), ages) for name in names]


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("starts", [(-DAY, -2 * DAY, -3 * DAY), (-DAY, -DAY - 600.0), (-30 * DAY, -10.0)])
def test_servers_that_answer_at_random_give_no_figure(starts, seed):
    draw = random.Random(seed)
    observed = observe(BUSY + scrape_target(lambda _: draw.choice(starts)))
    assert observed.mixed_targets == ["shared"]
    assert not observed.list_unchecked_runs()
    assert observed.can_skip_unseen
    assert observed.signals(Window(READS[0], READS[-1])).api_server is None


@pytest.mark.parametrize("name", sorted(name for name in SERVER_COUNTERS if not name.endswith("_sum")))
def test_each_count_shows_a_single_change_to_a_younger_server(name):
    target = scrape_target(lambda time: -30 * DAY if time < LOAD.start else -DAY, [name])
    assert observe(BUSY + target).mixed_targets == ["shared"]


def test_restart_keeps_the_events_of_both_processes():
    restarted_at = LOAD.start
    observed = observe(BUSY + scrape_target(lambda time: -DAY if time <= restarted_at else restarted_at))
    assert [run.count for run in observed.list_unchecked_runs()] == [READS[-1]]


@pytest.mark.parametrize(
    ("instance", "others", "is_lower_bound"),
    [
        pytest.param("a", make_webhook(calls=9, seconds=1, failed=0, instance="b"), False, id="each a target"),
        pytest.param("a", make_webhook(calls=9, seconds=1, failed=0, instance="b", reads=READS[:7]), True, id="lost"),
        pytest.param("a", scrape_target(lambda time: -DAY * (1 + time % 120)), True, id="beside a mixed target"),
        pytest.param(name_process("apiserver", 1000.0), [], True, id="watcher"),
    ],
)
def test_count_is_a_lower_bound_where_a_server_can_be_missing(instance, others, is_lower_bound):
    full = make_webhook(calls=600, seconds=2.5, failed=180, instance=instance)
    (run,) = observe(BUSY + full + others).list_unchecked_runs()
    assert (run.count, run.is_lower_bound) == (180, is_lower_bound)
    assert ("at least 180" in describe_unchecked([run], READS[-1])) == is_lower_bound
