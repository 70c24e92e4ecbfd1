"""How far one step goes, what it needs of QPS and CPU, and the way back to a capacity."""

import math

import pytest
from msgspec.structs import replace

from advisor.advice import capacity_step, slow_writes, step
from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Purpose
from advisor.advice.loads.queues import Rates
from advisor.advice.loads.rulings import Effect
from advisor.advice.server.capacity import find_capacity
from advisor.model.advice import LoadKind
from advisor.model.inputs.policy import Policy
from advisor.model.setting_values import Sizing
from tests.advice.server_rows import tabulate_bursts
from tests.advice.trials import SKIPPED, keep, make_kept, make_models, make_queue, make_rulings, occur

NO_WRITES = replace(occur(1), writes=None)
STEADY = {"kind": LoadKind.STEADY}


ONE_SECOND = Policy(max_write_seconds=1.0)


def get_step_workers(*loads, policy=ONE_SECOND):
    return step.get_step_workers(make_models(loads)[0], policy)


def poll(workers, load=STEADY):
    """Return a load whose slow calls need that many workers."""
    return make_kept(NO_WRITES, load=load, queues=(make_queue(steady_speedup=workers, waits_for_calls=True),))


@pytest.mark.parametrize(
    ("load", "rates", "workers"),
    [
        pytest.param({"object_count": 800}, Rates(), 4, id="half of the creations are Pods, which take all the time"),
        pytest.param({}, Rates(update_seconds_mean=0.25), 8, id="updates take as long"),
        pytest.param({}, Rates(update_seconds_mean=0.2), 6, id="nearly as long"),
        pytest.param({"kind": LoadKind.PODS, "object_count": 600}, Rates(), 6, id="three of four are Pods"),
        pytest.param({"kind": LoadKind.PODS, "object_count": 1600}, Rates(), 8, id="at most all are"),
    ],
)
def test_pods_take_at_most_a_second_at_a_server_that_serves_two_writes(load, rates, workers):
    assert get_step_workers(make_kept(occur(1, 0.25), load=load, rates=rates)) == workers


def test_slowest_of_equally_wide_loads_bounds_the_step():
    assert get_step_workers(make_kept(NO_WRITES), make_kept(occur(1)), make_kept(occur(1, 0.25))) == 4


def test_writes_of_unknown_time_bound_neither_the_first_step_nor_qps():
    models, inputs = make_models([make_kept(NO_WRITES)])
    assert (step.get_step_workers(models, inputs.policy), step.get_step_qps(models, 32, inputs.policy)) == (
        10,
        math.inf,
    )


@pytest.mark.parametrize(
    ("write_seconds", "polls", "workers"),
    [
        pytest.param(0.03, poll(20.0, load={}), 32, id="the polls of a burst"),
        pytest.param(3.0, poll(20.0, load={}), 2, id="which come with its writes"),
        pytest.param(3.0, poll(20.0), 32, id="lasting polls do not"),
        pytest.param(3.0, poll(1.5), 4, id="a few of them"),
        pytest.param(3.0, poll(1.0), 2, id="those of one worker"),
        pytest.param(3.0, poll(0.5), 2, id="fewer"),
    ],
)
def test_step_has_the_workers_for_polls(write_seconds, polls, workers):
    assert get_step_workers(make_kept(occur(1, write_seconds)), polls) == workers


@pytest.mark.parametrize(("pod_seconds", "workers"), [(None, 4), (0.25, 8), (1.0, 2)])
def test_measured_time_of_a_pod_replaces_its_estimate(pod_seconds, workers):
    known = make_kept(occur(1, 0.25, pod_seconds=pod_seconds, pod_share=0.5), rates=Rates())
    assert get_step_workers(known) == workers


@pytest.mark.parametrize(
    ("write_seconds", "polls", "workers"),
    [
        pytest.param(3.0, poll(0.5), 10, id="slow writes get a whole step"),
        pytest.param(0.03, poll(20.0, load={}), 32, id="the polls of a burst with quick writes"),
        pytest.param(0.3, poll(20.0, load={}), 10, id="its slow writes might time out"),
    ],
)
def test_slow_writes_get_a_whole_first_step_by_default(write_seconds, polls, workers):
    assert get_step_workers(make_kept(occur(1, write_seconds)), polls, policy=Policy()) == workers


def use(seen=NO_WRITES, *, load=None, effects=None, **queue):
    """Return a backlog whose work used QPS 10 and 0.04 cores."""
    queues = (make_queue(seen.settings["concurrency"], **{"qps": 10.0, "cores": 0.04} | queue),)
    return make_kept(seen, load=load, queues=queues, rulings=make_rulings(**effects or {}))


@pytest.mark.parametrize(
    ("known", "chosen"),
    [
        pytest.param(use(), (10, 130, 0.5), id="ten times the work, with headroom"),
        pytest.param(use(replace(occur(2), writes=None)), (10, 65, 0.3), id="five times"),
        pytest.param(use(qps=0.0, cores=0.0), (10, 5, 0.1), id="no known use"),
        pytest.param(use(qps=90.0, cores=0.9), (10, 500, 3.0), id="more than is allowed"),
        pytest.param(use(effects={"qps": Effect.USELESS}), (10, 5, 0.5), id="QPS cannot help"),
        pytest.param(use(is_short=False), (1, 5, 0.1), id="nothing waits"),
    ],
)
def test_try_has_the_qps_and_cpu_that_its_workers_need(known, chosen):
    values = {"concurrency": [1, 4, 32], "qps": range(5, 501, 5), "cpu_cores": [tenths / 10 for tenths in range(1, 31)]}
    (model,), inputs = make_models([known])
    assert slow_writes.size_try(model, values, inputs) == Sizing(*chosen)


@pytest.mark.parametrize(
    ("occurrences", "policy", "workers"),
    [
        pytest.param([occur(1)], Policy(), 10, id="a first step"),
        pytest.param([occur(8)], Policy(), 32, id="four times the measured writes"),
        pytest.param([occur(8, parallel=7.0)], Policy(), 32, id="nearly as many"),
        pytest.param([occur(8, parallel=6.0)], Policy(), 16, id="clearly fewer"),
        pytest.param([occur(3)], Policy(cautious=True), 13, id="a cautious step is not rounded"),
        pytest.param(
            [occur(1, 0.02), occur(8, 0.025, 1)], Policy(), 32, id="slightly slower writes do not shorten the step"
        ),
        pytest.param([occur(8, 0.25)], ONE_SECOND, 16, id="Pods may take a second"),
        pytest.param([occur(8, 0.25)], Policy(cautious=True), 16, id="as for a cautious step"),
        pytest.param([occur(8, 0.25)], Policy(), 16, id="by default slow writes may double"),
        pytest.param([occur(8, 2.0)], Policy(), 16, id="however slow they are"),
        pytest.param([occur(8, 0.25)], Policy(max_write_seconds=2.0), 32, id="or as long as the policy allows"),
        pytest.param([occur(8, 2.0, delay_seconds=4.0)], ONE_SECOND, 2, id="a load in time gets no slower writes"),
        pytest.param([occur(8, 2.0)], ONE_SECOND, 12, id="a late load may always try half as many again"),
    ],
)
def test_size_of_a_step(occurrences, policy, workers):
    models, _ = make_models(keep(*occurrences), occurrences[-1].settings["concurrency"])
    assert step.get_step_workers(models, policy) == workers


@pytest.mark.parametrize(("workers", "qps"), [(4, math.inf), (10, math.inf), (11, 500)])
def test_qps_of_a_step_is_bounded_only_behind_more_workers_than_a_step_gives(workers, qps):
    models, inputs = make_models(keep(occur(1)), 1)
    assert step.get_step_qps(models, workers, inputs.policy) == qps


OVERLOAD = (occur(1, 0.25), occur(32, 2.0, 1, **SKIPPED))
TIMEOUTS = (occur(1, 0.25), occur(32, 2.0, 1, failed_count=20))
HARMLESS = occur(1, 0.01, delay_seconds=90.0), occur(32, 0.08, 1)


@pytest.mark.parametrize(
    ("occurrences", "workers", "advised", "then"),
    [
        pytest.param(OVERLOAD, 32, None, 6, id="harm"),
        pytest.param(OVERLOAD, 12, None, 6, id="twice the capacity"),
        pytest.param(OVERLOAD, 11, None, None, id="near enough"),
        pytest.param(OVERLOAD, 6, None, None, id="at it"),
        pytest.param(OVERLOAD, 5, None, None, id="a little below"),
        pytest.param(OVERLOAD, 2, None, 6, id="gone back too far"),
        pytest.param((*OVERLOAD, occur(2, 0.25, 2, delay_seconds=5.0)), 2, None, None, id="but in time there"),
        pytest.param(
            (occur(1, 0.5), occur(8, 1.0, 1, **SKIPPED)), 8, None, 6, id="harm with less than twice the capacity"
        ),
        pytest.param((occur(1, 0.5), occur(8, 1.0, 1, **SKIPPED)), 9, None, 6, id="still more than did that harm"),
        pytest.param(TIMEOUTS, 32, None, 16, id="timeouts take at most half"),
        pytest.param(TIMEOUTS, 16, None, None, id="which stay until they fail too"),
        pytest.param(OVERLOAD, 32, 16.0, 6, id="a much higher value is replaced"),
        pytest.param(OVERLOAD, 32, 8.0, 8, id="a near value stands"),
        pytest.param(OVERLOAD, 32, 12.0, 6, id="a far one does not"),
        pytest.param((*OVERLOAD, occur(12, 0.75, 2)), 12, None, None, id="these workers did no harm"),
        pytest.param(HARMLESS, 32, None, None, id="neither harm nor a gain"),
        pytest.param((occur(1, 0.01, delay_seconds=32.0), HARMLESS[1]), 32, None, None, id="quicker with fewer"),
        pytest.param(HARMLESS, 1, None, 10, id="a queue does not stand in the way back"),
    ],
)
def test_step_to_a_capacity(occurrences, workers, advised, then):
    unapplied = {} if advised is None else {"concurrency": advised}
    models, inputs = make_models(keep(*occurrences), workers, unapplied=unapplied)
    sizing = capacity_step.find_step_to_capacity(models, find_limits(inputs), inputs)
    assert (sizing and sizing.concurrency) == then


def meet_capacity(*occurrences, is_harmful=True):
    """Return a load with these trials, for which 32 workers on the second day showed that 4 reach the capacity."""
    capacity = replace(find_capacity(tabulate_bursts(*OVERLOAD).rows), workers=4.0, is_harmful=is_harmful)
    return make_kept(*occurrences, load={"capacity": capacity})


@pytest.mark.parametrize(
    ("is_harmful", "polls", "workers"),
    [(True, poll(8.0), 8), (True, poll(30.0), 16), (False, poll(30.0), 32), (True, poll(8.0, load={}), 4)],
)
def test_lasting_polls_raise_the_ceiling_of_a_capacity_to_half_of_what_did_harm(is_harmful, polls, workers):
    _, inputs = make_models([meet_capacity(occur(32), is_harmful=is_harmful), polls])
    assert find_limits(inputs).get_ceiling("concurrency", Purpose.STEP).value == workers


@pytest.mark.parametrize(
    ("known", "workers", "then"),
    [
        pytest.param(meet_capacity(occur(4)), 2, 4, id="it was late even with more"),
        pytest.param(meet_capacity(occur(1)), 2, None, id="the model of a load with fewer workers can size it"),
        pytest.param(meet_capacity(occur(32, delay_seconds=4.0)), 2, None, id="never late"),
        pytest.param(
            meet_capacity(occur(8), occur(4, day=2), occur(16, day=3)), 8, 4, id="only other workers have run since"
        ),
        pytest.param(
            meet_capacity(occur(1, delay_seconds=11.0), occur(8), is_harmful=False),
            8,
            None,
            id="a queue lowers nothing",
        ),
    ],
)
def test_trials_decide_whether_to_go_to_a_capacity(known, workers, then):
    models, inputs = make_models([known], workers)
    sizing = capacity_step.find_step_to_capacity(models, find_limits(inputs), inputs)
    assert (sizing and sizing.concurrency) == then


@pytest.mark.parametrize(("poll_share", "workers"), [(0.1, 32), (0.6, 64), (0.9, math.inf)])
def test_only_the_time_of_a_poll_itself_exceeds_a_step(poll_share, workers):
    jobs = make_queue(10.0, controller="rayjob", steady_speedup=10.0, max_rate_factor=5.0, poll_share=poll_share)
    known = make_kept(replace(occur(10), writes=None), load=STEADY, queues=(jobs,))
    assert get_step_workers(known, policy=Policy()) == workers
