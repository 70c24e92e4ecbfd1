"""Which lowered settings are remembered, and when they are asked for again."""

import pytest
from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.loads.rulings import Effect
from advisor.advice.patches import Target
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.comparing.cuts import find_harm_of_cut, follow_cut
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import DAY_SECONDS, Cut
from advisor.model.finding import FindingCode
from advisor.model.incident import DelayOrigin, LoadDelay, RequestKind
from advisor.model.inputs.change import ChangedSetting, Rollout, get_old_values
from fakes.reports import example
from tests.advice.backlogs import list_advised, make_backlog, recommend
from tests.advice.built_loads import build_advice
from tests.advice.server_rows import learn, make_pods
from tests.advice.trials import make_inputs, make_model, make_settings
from tests.diagnosis.advising import make_previous
from tests.diagnosis.builders import a_finding

SERVED = {"concurrency": 10.0, "qps": 200.0, "burst": 400.0, "cpu_cores": 1.0}
FEWER_WORKERS = ChangedSetting("concurrency", 10.0, 1.0)


def make_sweep(days_ago, count=100, *, is_late=False):
    since = example().data_until - days_ago * DAY_SECONDS
    return LoadDelay(
        origin=DelayOrigin.REQUESTS,
        kind=RequestKind.RAYJOB,
        since=since,
        until=since + 20.0,
        count=count,
        delay_seconds=60.0 if is_late else 2.0,
        is_late=is_late,
        is_complete=True,
    )


def make_report(*loads, **fields):
    return replace(example(), load_delays=loads, incidents=(), **fields)


def follow_reset(last=None, version="1.8.0", **given):
    """Return the values that are remembered after a reset from `SERVED` to the chart's defaults."""
    last = make_report(make_sweep(days_ago=1), **{"advice": build_advice(SERVED)} | (last or {}))
    target = Target(replace(make_settings(1, cores=0.1), version=version), KUBERAY)
    inputs = make_inputs((), 1, now=example().data_until, target=target, **given)
    cut = follow_cut(make_report(), ChangeHistory(last=last), (), inputs)
    return {} if cut is None else get_old_values(cut.settings)


def test_all_lowered_values_are_remembered_even_if_pods_queued():
    assert follow_reset() == follow_reset(capacity=learn(make_pods(1, 1.0), make_pods(10, 2.0))) == SERVED


def test_values_that_the_running_release_cannot_set_are_left_out():
    assert follow_reset(version="1.3.0").keys() == {"concurrency", "cpu_cores"}


def test_recommended_cut_is_the_new_baseline():
    assert follow_reset({"advice": build_advice(SERVED, concurrency=1.0)}).keys() == SERVED.keys() - {"concurrency"}


@pytest.mark.parametrize(
    "given",
    [
        pytest.param({"capacity": learn(make_pods(1, 1.0), make_pods(10, 2.0, failed_count=240))}, id="timeouts"),
        pytest.param({"episode": make_model(10.0, too_many_requests_ratio=0.3)}, id="status 429"),
        pytest.param({"last": {"findings": (a_finding(FindingCode.MEMORY_LIMITED),)}}, id="OOM kills"),
        pytest.param({"last": {"findings": (a_finding(FindingCode.NOT_LEADER),)}}, id="a lost lease"),
    ],
)
def test_values_that_have_failed_are_not_remembered(given):
    assert follow_reset(**given) == {}


@pytest.mark.parametrize(
    ("later", "is_remembered"),
    [
        pytest.param({}, False, id="a similar load was in time"),
        pytest.param({"count": 3}, True, id="only a small one was"),
        pytest.param({"is_late": True}, True, id="it was late"),
    ],
)
def test_cut_is_remembered_for_days_until_it_has_served(later, is_remembered):
    report = make_report(make_sweep(days_ago=3), make_sweep(days_ago=1, **later))
    rollout = Rollout(report.data_until - 2 * DAY_SECONDS, (FEWER_WORKERS,))
    assert (follow_cut(report, ChangeHistory(), [rollout], make_inputs((), 1)) is not None) is is_remembered


@pytest.mark.parametrize(
    ("changed", "backlog", "is_blamed"),
    [
        pytest.param(FEWER_WORKERS, {"arriving": 3.0}, True, id="workers are lacking"),
        pytest.param(FEWER_WORKERS, {"waiting_seconds": 12.0}, False, id="the queue of the restart"),
        pytest.param(ChangedSetting("qps", 200.0, 100.0), {"arriving": 3.0}, False, id="another setting is lacking"),
        pytest.param(ChangedSetting("burst", 900.0, 200.0), {"effects": {"qps": Effect.NEEDED}}, True, id="throttled"),
    ],
)
def test_cut_is_blamed_only_if_late_requests_lack_its_values(changed, backlog, is_blamed):
    cut = Cut(time=0.0, settings=(changed,), load=make_sweep(days_ago=1))
    inputs = make_inputs((), 1, backlog=make_backlog(1, **backlog))
    assert (find_harm_of_cut(cut, make_report(), None, inputs) is not None) is is_blamed


def test_needed_cpu_limit_that_cannot_be_seen_comes_back_with_the_workers():
    last = make_previous(concurrency=10.0, cpu_cores=1.0).recommendation
    harmful = HarmfulChange(last.since - 1.0, [FEWER_WORKERS], is_blamed=True)
    back = recommend(1, make_backlog(1, arriving=3.0), last, harmful=harmful)
    assert (list_advised(back), back.advice.min_cpu_cores) == ({"concurrency": 10, "cpu_cores": 1}, 1)
