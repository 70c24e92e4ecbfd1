"""From metrics alone: the warning before a liveness probe on /metrics kills the operator, its kills, and their end."""

from contextlib import closing

import pytest

from advisor.analysis import load_source
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.comparing.setting_changes import ChangeRules, measure_change
from advisor.analysis.pipeline import Past, follow_operator
from advisor.diagnosis.probes import DELETE_FINISHED_JOBS, is_about_probe
from advisor.model.inputs.source_data import Setup
from advisor.model.results.comparison import Outcome
from advisor.report.summary import make_summary
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.store.store import Store
from advisor.signals.metrics.container import LIMITS
from advisor.signals.samples.series_names import LAST_EXIT, RESTARTS, SCRAPE_DURATION
from fakes.reports import UNSIMULATED
from tests.signals.builders import series, store
from tests.signals.scraped_queues import TIMES, queue

START = 1_790_000_000
DAY = 86400
END = TIMES[-1]
LAST_KILLS = (END - 200, END - 140, END - 80, END - 20)


class Operator:
    """A source with twenty minutes of one day, in which no request comes. Times are seconds within those minutes."""

    kind, log_lines, notes = "prometheus", 0, ()
    log = changes = tuple

    def __init__(
        self,
        *,
        day=0,
        jobs=1500,
        answer_seconds=0.7,
        limit_cores=0.1,
        used_cores=0.04,
        kills=(),
        exit_reason="Completed",
        has_restart_counter=True,
        probe_seconds=None,
        started=-DAY,
        scrape_count=None,
    ):
        container = {"container": "kuberay-operator", "namespace": "ray", "pod": f"operator-{limit_cores}"}
        self._start = START + day * DAY
        self._probe_seconds = probe_seconds
        self._scrapes = slice(scrape_count)
        counts = {time: sum(kill <= time for kill in kills) for time in TIMES}
        starts = {time: self._start + (started, *kills)[count] for time, count in counts.items()}
        cpu_seconds = {time: used_cores * (self._start + time - start) for time, start in starts.items()}
        self._found = [
            *queue("raycluster"),
            series("process_start_time_seconds", {}, starts),
            series("process_cpu_seconds_total", {}, cpu_seconds),
            series("kuberay_job_info", {}, dict.fromkeys(TIMES, jobs)),
            series(SCRAPE_DURATION, {}, dict.fromkeys(TIMES, answer_seconds)),
            series(LIMITS, container | {"resource": "cpu"}, dict.fromkeys(TIMES, limit_cores)),
        ]
        if has_restart_counter:
            self._found.append(series(RESTARTS, container, counts))
            self._found.append(series(LAST_EXIT, container | {"reason": exit_reason}, dict.fromkeys(TIMES, 1)))

    def setup(self):
        return Setup(version="1.8.0", metrics_probe_seconds=self._probe_seconds)

    def series(self, _selection):
        times = [self._start + time for time in TIMES[self._scrapes]]
        return store(*(series(one.name, one.labels, dict(zip(times, one.values, strict=False))) for one in self._found))


def analyse(previous=None, **situation):
    loaded = load_source(Operator(**situation))
    history = ChangeHistory(recommendation=previous and previous.recommendation)
    report, _ = follow_operator(loaded, UNSIMULATED, Past(loaded, None, history))
    return report


def get_asked_cores(report):
    cpu = report.advice.cpu_cores
    return cpu.value if cpu.moves else None


@pytest.mark.parametrize("scrape_count", [None, 2], ids=["twenty minutes", "two scrapes"])
def test_quiet_operator_near_its_timeout_leads_with_a_warning_and_the_patch(scrape_count):
    report = analyse(scrape_count=scrape_count, probe_seconds=1.0)
    first = report.findings[0]
    assert (first.code, make_summary(report).label, report.incidents) == ("cpu-limited", "WARNING", ())
    assert "1,500 RayJobs" in first.summary
    assert "0.5 cores" in make_summary(report).next_step
    assert any("cpu: 500m" in patch.text for patch in report.advice.patches)
    assert (report.recommendation.state, report.preparation) == ("advised", None)


def test_timeout_is_called_assumed_only_where_the_probe_was_not_read():
    assert "assumed" in analyse().verdict
    assert "assumed" not in analyse(probe_seconds=1.0).verdict


@pytest.mark.parametrize(
    "situation",
    [
        pytest.param({"answer_seconds": 0.3}, id="a quick answer"),
        pytest.param({"jobs": 30}, id="a slow network"),
        pytest.param({"used_cores": 0.095}, id="a burst that uses all CPU"),
        pytest.param({"probe_seconds": 5.0}, id="a longer timeout"),
        pytest.param({"probe_seconds": 0.0}, id="no probe on /metrics"),
    ],
)
def test_no_warning(situation):
    report = analyse(**situation)
    assert not any(map(is_about_probe, report.findings))
    assert report.recommendation.slow_probe is None


def test_operator_with_a_whole_core_is_told_to_delete_jobs_instead():
    report = analyse(jobs=15_000, limit_cores=1.0)
    assert (report.findings[0].code, get_asked_cores(report)) == ("operator-fails", None)
    assert DELETE_FINISHED_JOBS in report.findings[0].next_steps


@pytest.mark.parametrize("has_restart_counter", [True, False])
def test_kills_are_an_incident_with_the_probe_as_its_cause(has_restart_counter):
    report = analyse(jobs=3000, answer_seconds=1.4, kills=LAST_KILLS, has_restart_counter=has_restart_counter)
    (incident,) = report.incidents
    assert (incident.has_lasting_kills, incident.is_recovering, incident.cause) == (True, False, "cpu-limited")
    assert "3,000 RayJobs" in report.findings[0].summary
    assert "0.1 cores" in report.findings[0].summary
    assert get_asked_cores(report) == 0.5


@pytest.mark.parametrize(
    ("exit_reason", "cause"), [("OOMKilled", "memory-limited"), ("Completed", "operator-fails")], ids=str
)
def test_kills_of_an_operator_with_few_jobs_are_not_blamed_on_its_cpu(exit_reason, cause):
    report = analyse(jobs=30, answer_seconds=0.01, kills=LAST_KILLS, exit_reason=exit_reason)
    assert (report.ongoing_incident.cause, get_asked_cores(report)) == (cause, None)


@pytest.mark.parametrize(
    "situation",
    [
        pytest.param({"kills": [END - 20]}, id="one restart"),
        pytest.param({"kills": [100, END - 20]}, id="two that are far apart"),
        pytest.param({"kills": [END - 80, END - 20], "has_restart_counter": False}, id="two starts may be rollouts"),
    ],
)
def test_no_incident(situation):
    assert analyse(answer_seconds=0.3, **situation).incidents == ()


@pytest.mark.parametrize(
    ("later", "cores"),
    [
        pytest.param({"day": 6}, 0.5, id="six quiet days"),
        pytest.param({"day": 8}, None, id="eight quiet days"),
        pytest.param({"day": 1, "limit_cores": 0.5}, None, id="the limit has risen"),
        pytest.param({"day": 1, "limit_cores": 0.5, "jobs": 12_000, "kills": LAST_KILLS}, 1.0, id="killed again"),
    ],
)
def test_recommendation_outlasts_the_kills(later, cores):
    killed = analyse(jobs=3000, kills=LAST_KILLS)
    assert get_asked_cores(analyse(killed, answer_seconds=0.2, **later)) == cores


def test_warning_is_withdrawn_once_the_jobs_are_deleted():
    assert get_asked_cores(analyse(analyse(), day=1, jobs=30, answer_seconds=0.01)) is None


def test_warning_and_kills_each_get_one_notice_with_the_patch():
    days = [{"answer_seconds": 0.2}, {}, {}, {"kills": LAST_KILLS}, {"kills": LAST_KILLS}, {}]
    notices, report = [], None
    with closing(Store.open(None, now=START)) as history:
        sink = StoreSink(history, Notifier(NotifyRules(), {}), notices.extend)
        for day, situation in enumerate(days):
            report = analyse(report, day=day, **situation)
            sink.report("operator", report.source.window.end, report)
    assert ["500m" in notice.patch for notice in notices if notice.kind == "recommendation"] == [True, True]


def test_kills_that_have_ended_are_remembered_for_longer_than_the_risk_that_follows_them():
    after_kills = analyse(jobs=3000, kills=(100, 160, 220))
    assert after_kills.ongoing_incident is None
    assert get_asked_cores(analyse(after_kills, day=6, answer_seconds=0.2)) == 0.5


@pytest.mark.parametrize(
    ("after", "is_better"),
    [
        pytest.param({}, True, id="it runs"),
        pytest.param({"kills": LAST_KILLS}, False, id="it is still killed"),
        pytest.param({"started": -10, "scrape_count": 3}, False, id="it has only just started"),
    ],
)
def test_change_that_ends_the_kills_is_better_without_any_load(after, is_better):
    killed = analyse(jobs=3000, kills=LAST_KILLS)
    changed = analyse(day=1, jobs=3000, answer_seconds=0.3, limit_cores=0.5, **after)
    comparison = compare_reports(killed, changed, UNSIMULATED.comparison)
    measured = measure_change(killed, changed, START + DAY, ChangeRules())
    assert (comparison.outcome is Outcome.BETTER) is is_better
    assert (measured is not None and DELETE_FINISHED_JOBS in measured.notes) is is_better
    assert (DELETE_FINISHED_JOBS in comparison.notes) is is_better
