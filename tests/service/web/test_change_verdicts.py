"""A change of settings leads the report of the problem that it began, and ends in a verdict and a notice."""

import json
import logging
from collections.abc import Sequence
from functools import cache

import pytest
import yaml
from msgspec.structs import replace

from advisor.advice.changes import find_factors
from advisor.advice.decision import advise
from advisor.advice.loads.findings import Findings
from advisor.advice.loads.load import Load
from advisor.advice.patches import Target
from advisor.analysis.comparing.blame import Installation
from advisor.analysis.comparing.change_history import find_harm
from advisor.analysis.comparing.setting_changes import list_changed
from advisor.analysis.fleet import summarise_report
from advisor.knowledge.profiles import KUBERAY
from advisor.knowledge.versions import is_other_release
from advisor.model.advice import keep_setting
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import LoadDelay
from advisor.model.inputs.placement import Placement
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome
from advisor.report.summary import make_summary
from advisor.report.summary.headline import make_headline
from advisor.service.notifying.slack import make_slack_body
from advisor.service.state.change_log import find_last_with_settings
from advisor.service.state.change_wording import explain_verdict
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.notices import Notice, NoticeKind, Notifier, NotifyRules
from advisor.service.state.service_state import decode_report
from advisor.simulator.parameters import QueueKind
from fakes.reports import example
from tests.advice.diagnosed_loads import burst
from tests.analysis.report_examples import make_load, make_loaded_example, shift_report
from tests.diagnosis import builders
from tests.diagnosis.advising import make_inputs
from tests.messages import Mentions
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.pages import page
from tests.service.web.setting_changes import BEGIN, RULES, Watched, advised, before, quiet
from tests.service.web.simulated_changes import NAME, Run, period, watch


@cache
def lower_and_go_back(queue: QueueKind) -> Run:
    seconds = 240.0 if queue is QueueKind.PRIORITY else 420.0
    loads = ((8, 120.0), (1, 180.0), (8, seconds))
    return watch(*(period(2.5, seconds, concurrency=workers, queue=queue) for workers, seconds in loads))


@pytest.mark.parametrize("queue", [QueueKind.PRIORITY, pytest.param(QueueKind.CLASSIC, marks=pytest.mark.release)])
@pytest.mark.long
def test_bad_change_and_going_back_each_end_in_their_notice(queue: QueueKind) -> None:
    run = lower_and_go_back(queue)
    # With the classic queue, the growing backlog decides the verdict before requests are known to miss the objective.
    notices = run.notices if queue is QueueKind.PRIORITY else [run.notices[1], run.notices[0], *run.notices[2:]]
    assert [(notice.kind, notice.outcome) for notice in notices] == [
        (NoticeKind.NEW, None),
        (NoticeKind.CHANGE, Outcome.WORSE),
        (NoticeKind.RESOLVED, None),
        (NoticeKind.CHANGE, Outcome.BETTER),
    ]
    new, worse, _, better = notices
    assert new.summary.startswith("Concurrency changed from 8 to 1")
    assert new.summary == Mentions("was OK ... workers are busy")
    assert yaml.safe_load(new.patch) == yaml.safe_load(worse.patch) == {"reconcileConcurrency": 8}
    assert (better.patch, better.severity) == ("", Severity.INFO)
    assert worse.link.endswith(f"/changes/{NAME}")
    assert "\nreconcileConcurrency: 8\n" in json.loads(make_slack_body([worse]))["text"]
    advice = next(report.advice for report in run.reports if report.change)
    assert {name: knob.value for name, knob in advice.knobs() if knob.moves} == {"concurrency": 8.0}
    assert (
        'timestamp_seconds{after="8",before="1",operator="prod",setting="concurrency"}'
        in run.world.client().get("/metrics").text
    )
    assert page(run.world, f"/changes/{NAME}").text == Mentions("1 → 8 ... better ... 8 → 1 ... worse")


class Operator(Watched):
    """Reports ten minutes apart, and the notices that they cause."""

    def __post_init__(self) -> None:
        self.notices: list[Notice] = []
        self.sink = StoreSink(self.store, Notifier(NotifyRules()), self.notices.extend)
        self.now = BEGIN

    def then(self, report: Report, seconds: float = 600.0, loads: Sequence[Load] = ()) -> Report:
        """Pass a report whose load began a minute ago, after a rollout if its settings are new; return it as stored."""
        self.now += seconds
        last = find_last_with_settings(self.store, self.operator)
        if last is not None and list_changed(last.verdict, summarise_report(report)):
            self.roll_out(self.now - 90.0)
        self.sees(self.now, self.advise(shift_report(report, self.now - 60.0), loads))
        row = self.store.latest(self.operator)
        assert row is not None
        return decode_report(self.store.document(row.id) or b"")

    def advise(self, report: Report, loads: Sequence[Load]) -> Report:
        """Take the steps of an analysis that follow the diagnosis, if there is harm or a load to advise on."""
        history = self.sink.changes.recall(self.operator, self.now)
        installation = self.sink.changes.installations.get(self.operator, Installation())
        report, harmful = find_harm(report, history, installation.rolled_out_at)
        if harmful is None and not loads:
            return report
        values = {name.replace("_", "_limit_"): knob.current for name, knob in report.advice.knobs()}
        target = Target(builders.settings(**values), KUBERAY, installation.args, installation.placement)
        loads = loads or [Findings.for_planned_load(target.settings).episode]
        decided = advise(make_inputs(loads, is_late=True, target=target, harmful=harmful, changes=history.measured))
        report = replace(report, advice=decided.advice, predictions=decided.predictions)
        return replace(report, verdict=make_headline(report))

    def roll_out(self, time: float) -> None:
        installations = self.sink.changes.installations
        installations[self.operator] = installations.get(self.operator, Installation())._replace(rolled_out_at=time)

    @property
    def verdicts(self) -> list[Outcome | None]:
        return [notice.outcome for notice in self.notices if notice.kind is NoticeKind.CHANGE]


def running(
    code: FindingCode,
    *,
    version: str = "1.7.0",
    loads: Sequence[LoadDelay] | None = None,
    **settings: float,
) -> Report:
    """A report with an ongoing finding and these settings.

    Without `loads` it has one burst, which is late unless the operator is healthy.
    """
    is_healthy = code is FindingCode.HEALTHY
    severity = Severity.INFO if is_healthy else Severity.CRITICAL
    if loads is None:
        loads = [make_load(3.0 if is_healthy else 30.0)]
    known = {name: value for name, value in settings.items() if name in ("concurrency", "qps")}
    report = make_loaded_example(
        *loads, code=code, severity=severity, version=version, known=known, state=None, timeline=None
    )
    knobs = {name: keep_setting(settings.get(name, knob.current), "") for name, knob in report.advice.knobs()}
    return replace(report, findings=(replace(report.findings[0], until=None),), advice=replace(report.advice, **knobs))


OK, BUSY = FindingCode.HEALTHY, FindingCode.WORKERS_SATURATED


@pytest.mark.parametrize(
    ("setting", "old", "new", "code", "is_cause"),
    [
        ("concurrency", 8.0, 1.0, BUSY, True),
        ("concurrency", 1.0, 8.0, BUSY, False),
        ("concurrency", 8.0, 4.0, FindingCode.API_SERVER_SLOW, False),
        ("concurrency", 8.0, 64.0, FindingCode.API_SERVER_SLOW, False),
        ("concurrency", 8.0, 64.0, FindingCode.MEMORY_LIMITED, True),
        ("concurrency", 8.0, 64.0, FindingCode.CONTENTION, True),
        ("concurrency", 8.0, 64.0, FindingCode.NOT_LEADER, True),
        ("concurrency", 8.0, 1.0, FindingCode.BOTTLENECK_ELSEWHERE, False),
        ("qps", -1.0, 50.0, FindingCode.CLIENT_THROTTLED, True),
        ("qps", 50.0, -1.0, FindingCode.CLIENT_THROTTLED, False),
        ("cpu_cores", 1.0, 0.1, FindingCode.CPU_LIMITED, True),
        ("memory_bytes", 2.0**30, 2.0**28, FindingCode.MEMORY_LIMITED, True),
    ],
)
@pytest.mark.long_except("qps--1.0-50.0-client-throttled-True")
def test_change_leads_only_a_problem_that_it_can_cause(
    setting: str, old: float, new: float, code: FindingCode, is_cause: bool
) -> None:
    operator = Operator()
    operator.then(running(OK, **{setting: old}))
    report = operator.then(running(code, **{setting: new}))
    assert (report.change is not None) == is_cause
    moves = {name: knob.value for name, knob in report.advice.knobs() if knob.moves}
    assert moves == ({setting: old} if is_cause else {})


def test_added_workers_are_not_undone_for_a_slow_api_server_whose_writes_fail() -> None:
    slow = running(FindingCode.API_SERVER_SLOW, concurrency=10.0)
    failing = replace(next(iter(slow.figures.values())), value=0.3)
    operator = Operator()
    operator.then(running(OK, concurrency=1.0))
    report = operator.then(replace(slow, figures=slow.figures | {"client.server_error_ratio": failing}))
    assert (report.change, report.advice.changes_settings) == (None, False)


def test_added_workers_are_not_undone_for_the_longer_delay_of_a_webhook_that_hangs() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=1.0))
    reports = [operator.then(running(FindingCode.ERROR_RETRIES, concurrency=10.0)) for _ in range(3)]
    assert operator.verdicts == [Outcome.WORSE]
    assert not any(report.advice.changes_settings for report in reports)


def test_problem_from_before_a_change_did_not_begin_with_it() -> None:
    operator = Operator()
    operator.then(running(BUSY, concurrency=8.0))
    assert operator.then(running(BUSY, concurrency=4.0)).change is None


def test_change_leads_while_its_problem_lasts_but_no_later_one() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=8.0))
    assert all(operator.then(running(BUSY, concurrency=1.0)).change for _ in range(4))
    assert operator.verdicts == [Outcome.WORSE]
    operator.then(running(OK, concurrency=1.0))
    assert operator.then(running(BUSY, concurrency=1.0)).change is None


def test_raised_setting_that_held_is_not_blamed_for_a_slow_api_server() -> None:
    operator = Operator()
    for workers in (1.0, 8.0, 8.0):
        operator.then(running(OK, concurrency=workers), 300.0)
    assert operator.then(running(FindingCode.API_SERVER_SLOW, concurrency=8.0), 200.0).change is None


def test_patch_back_fits_how_the_operator_is_installed() -> None:
    operator = Operator()
    placement = Placement("ray-system", "operator", "manager", installer="manifests")
    operator.sink.changes.installations["one"] = Installation(("--reconcile-concurrency=1",), placement)
    operator.then(running(OK, concurrency=8.0))
    operator.then(running(BUSY, concurrency=1.0))
    assert operator.notices[0].patch == Mentions("kubectl --namespace ray-system patch ... --reconcile-concurrency=8")


def test_release_is_a_change_with_its_own_way_back() -> None:
    operator = Operator()
    operator.then(running(OK, version="1.10"))
    summary = make_summary(operator.then(running(FindingCode.ERROR_RETRIES, version="1.11.0")))
    assert summary.headline.startswith("The release changed from 1.10 to 1.11.0")
    assert summary.next_step == Mentions("release 1.10 again")
    answer = operator.world().client().get("/api/v1/operators/one/changes").json
    assert_matches_schema("/api/v1/operators/{name}/changes", answer)
    assert answer["changes"][0]["release"] == {"before": "1.10", "after": "1.11.0"}


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("1.6.1", "1.6.2", True),
        ("1.6", "1.7+", True),
        ("1.6", "v1.6.1", False),
        ("1.7+", "1.8.0", False),
        ("latest", "1.7+", False),
    ],
)
def test_more_exact_version_is_no_other_release(first: str, second: str, expected: bool) -> None:
    assert is_other_release(first, second) == is_other_release(second, first) == expected


def test_change_that_another_one_follows_too_soon_is_not_comparable() -> None:
    operator = Operator()
    for workers, count in ((1.0, 100), (2.0, 20), (4.0, 20)):
        operator.then(running(OK, concurrency=workers, loads=[make_load(3.0, count=count)]))
    assert operator.verdicts == [Outcome.NOT_COMPARABLE, Outcome.NO_CLEAR_CHANGE]
    assert operator.notices[0].summary == Mentions("1 -> 2 ... not comparable ... Another change followed")


def without_concurrency(report: Report) -> Report:
    return replace(report, advice=replace(report.advice, concurrency=keep_setting(None, "")))


def test_change_is_seen_although_concurrency_is_never_known() -> None:
    operator = Operator()
    operator.then(without_concurrency(running(OK, qps=100.0)))
    assert operator.then(without_concurrency(running(FindingCode.CLIENT_THROTTLED, qps=5.0))).change is not None


def test_lower_memory_limit_is_seen_although_the_operator_exports_nothing() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=8.0, memory_bytes=2.0**30))
    assert operator.then(without_concurrency(running(FindingCode.MEMORY_LIMITED, memory_bytes=2.0**23))).change


@pytest.mark.parametrize("code", [FindingCode.NOT_LEADER, FindingCode.BOTTLENECK_ELSEWHERE])
def test_change_is_seen_across_the_reports_of_a_pod_that_waits_for_the_lease(code: FindingCode) -> None:
    standby = without_concurrency(running(code))
    operator = Operator()
    for report in (running(OK, concurrency=8.0), standby, standby):
        operator.then(report, 30.0)
    assert SampleHistory(operator.store).get_settings("one").values["concurrency"] == 8.0
    assert operator.then(running(BUSY, concurrency=1.0)).verdict.startswith("Concurrency changed from 8 to 1")


def test_new_problem_is_not_blamed_on_a_change_after_which_requests_wait_less() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=2.0, loads=[make_load(29.0)]))
    report = operator.then(running(FindingCode.API_SERVER_SLOW, concurrency=16.0, loads=[make_load(11.0)]))
    assert report.change is None
    assert operator.verdicts == [Outcome.BETTER]


def test_larger_load_than_any_before_is_not_blamed_on_a_change() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=8.0, loads=[make_load(3.0, count=20)]))
    assert operator.then(running(BUSY, concurrency=4.0)).change is None
    assert operator.verdicts == []


def test_operator_that_a_change_has_stopped_is_worse_without_any_load() -> None:
    crashed = running(FindingCode.MEMORY_LIMITED, memory_bytes=2.0**23, loads=())
    operator = Operator()
    operator.then(running(OK, memory_bytes=2.0**30))
    operator.then(replace(crashed, findings=(replace(crashed.findings[0], is_stated=True),)))
    assert operator.verdicts == [Outcome.WORSE]


def test_fix_during_a_backlog_that_no_report_had_shown_is_judged_by_the_next_round() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=1.0, loads=()))
    cut_off = make_load(40.0, since=900.0, is_complete=False)
    operator.then(running(OK, concurrency=8.0, loads=[cut_off]))
    assert operator.verdicts == []
    operator.then(running(OK, concurrency=8.0))
    assert operator.verdicts == [Outcome.BETTER]
    assert operator.notices[-1].summary == Mentions("at least 40 s before ... 3 s after")


def test_load_that_is_first_seen_with_the_next_change_still_decides() -> None:
    operator = Operator()
    operator.then(running(BUSY, concurrency=1.0))
    operator.then(running(OK, concurrency=8.0, loads=()))
    operator.then(running(OK, concurrency=16.0, loads=[make_load(3.0, since=800.0)]))
    assert operator.verdicts == [Outcome.BETTER]
    assert [change.outcome for change in operator.changes()] == [None, Outcome.BETTER]


def test_verdict_on_a_load_that_still_waits_gets_its_final_delay_without_a_second_notice() -> None:
    operator = Operator()
    operator.then(running(OK, concurrency=8.0))
    operator.then(running(BUSY, concurrency=1.0, loads=[make_load(15.0, is_complete=False)]))
    operator.then(running(BUSY, concurrency=1.0, loads=[make_load(50.0, since=401.0)]))
    assert operator.verdicts == [Outcome.WORSE]
    assert explain_verdict(operator.changes()[0]) == Mentions("3 s before ... 50 s after")


@pytest.mark.parametrize("between", [{"concurrency": 1.0, "qps": 300.0}, {"concurrency": 8.0, "qps": 100.0}])
def test_rollout_whose_stated_arguments_change_at_another_time_is_one_change(between: dict[str, float]) -> None:
    operator = Operator()
    operator.then(running(BUSY, concurrency=1.0, qps=100.0))
    operator.roll_out(operator.now + 10.0)
    for seconds, settings in ((30.0, between), (60.0, {"concurrency": 8.0, "qps": 300.0})):
        operator.sees(operator.now + seconds, shift_report(running(OK, loads=(), **settings), operator.now))
    operator.then(running(OK, concurrency=8.0, qps=300.0))
    (change,) = operator.changes()
    assert {(row.setting, row.after) for row in change.changed} == {("concurrency", 8.0), ("qps", 300.0)}
    assert operator.verdicts == [Outcome.BETTER]


def test_log_has_changes_of_state_and_verdicts(caplog: pytest.LogCaptureFixture) -> None:
    operator = Operator()
    with caplog.at_level(logging.INFO):
        for code, workers in ((OK, 8.0), (OK, 8.0), (BUSY, 1.0), (BUSY, 1.0)):
            operator.then(running(code, concurrency=workers))
    assert caplog.messages == [Mentions(text) for text in ("is OK", "8 -> 1", "is critical", "8 -> 1: worse")]


class TestLearning:
    @staticmethod
    def raise_in_vain() -> Operator:
        operator = Operator()
        for workers, seconds in ((8.0, 15.0), (32.0, 40.0), (8.0, 15.0)):
            operator.then(running(BUSY, concurrency=workers, loads=[make_load(seconds)]))
        assert operator.verdicts == [Outcome.WORSE, Outcome.BETTER]
        assert not operator.notices[-2].patch  # no recommendation has asked to go back, and a verdict does not
        return operator

    @pytest.mark.parametrize(("wanted", "expected"), [(32.0, 8.0), (24.0, 8.0), (64.0, 8.0), (12.0, 12.0)])
    @pytest.mark.long_except("24.0-8.0")
    def test_settings_that_did_worse_are_not_advised_again(self, wanted: float, expected: float) -> None:
        report = self.raise_in_vain().then(running(BUSY, concurrency=8.0), loads=[burst(wanted, workers=8.0)])
        assert report.advice.concurrency.value == expected
        if expected != wanted:
            assert (report.advice.patches, report.predictions) == ((), ())
            assert make_summary(report).next_step == Mentions("8 -> 32 did worse here")

    def test_old_changes_are_forgotten(self) -> None:
        report = self.raise_in_vain().then(
            running(BUSY, concurrency=8.0), RULES.memory_seconds, [burst(32.0, workers=8.0)]
        )
        assert report.advice.concurrency.value == 32.0

    def test_measured_error_moves_the_next_forecast_towards_it(self) -> None:
        def get_wait(report: Report) -> float:
            return next(found.then for found in report.predictions if found.quantity == "queue_wait_seconds_mean")

        operator, predicted = Operator(), get_wait(example())
        assert get_wait(operator.then(before())) == predicted
        for _ in range(2):
            operator.then(advised(0.0, wait_seconds=2.0 * predicted))
        measured = operator.sink.changes.recall(operator.operator, operator.now).measured
        assert 1.2 < find_factors(example().predictions, measured)["queue_wait_seconds_mean"] < 2.0


def test_advice_to_go_back_outlasts_the_incident_until_the_load_is_in_time_again() -> None:
    operator = Operator()
    operator.then(running(FindingCode.HEALTHY, qps=100))
    operator.then(running(FindingCode.API_SERVER_SLOW, qps=300))
    calm = [operator.then(running(FindingCode.HEALTHY, qps=300, loads=())) for _ in range(3)]
    assert [(report.change, report.advice.qps.value) for report in calm] == [(None, 100)] * 3
    assert not operator.then(running(FindingCode.HEALTHY, qps=300)).advice.changes_settings


def test_fold_of_a_change_has_the_loads_of_its_verdict() -> None:
    after = advised(BEGIN + 1100.0)
    fewer_pods = replace(after.figures["demand.pods_created"], value=123.0)
    watched = Watched()
    watched.sees(BEGIN, before())
    watched.sees(BEGIN + 300.0, quiet(BEGIN + 270.0))
    figures = after.figures | {"demand.pods_created": fewer_pods}
    del figures["demand.clusters_created"]
    watched.sees(BEGIN + 1200.0, replace(after, figures=figures))
    (change,) = watched.changes()
    assert change.outcome is Outcome.BETTER
    assert any(measure.alike is False for measure in change.measured.comparison.load)
    shown = page(watched.world(), "/changes/one")
    loads = [row[2] for row in shown.rows if row[0] in ("before", "after")]
    assert len(loads) == 2
    assert all(load in explain_verdict(change) for load in loads)
    assert "123" not in shown.text
    assert "too different" not in shown.text
    assert "counted only" not in shown.text
