"""The demo's story, and the service's findings for each of its faults."""

import importlib
import re
import socket
import webbrowser
from dataclasses import replace

import pytest
from click.testing import CliRunner

from advisor.analysis.inputs.simulated_operator import scrape_operator
from advisor.cli.commands import cli
from advisor.cli.serving.live_demo import LiveDemo
from advisor.cli.serving.past_service import PastService, get_advised_settings, make_main_operator
from advisor.model.finding import FindingCode
from advisor.model.report import Report
from advisor.service.demo.demo_operator import (
    EXISTING_CLUSTERS,
    DemoOperator,
    WatchIntervals,
    make_quiet_operator,
    replay_history,
)
from advisor.service.demo.story import (
    CHAPTERS,
    CLOSING_CHAPTER,
    MAIN,
    PERIODS,
    START,
    Chapter,
    SeenFinding,
    Story,
    judge,
)
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.state.service_state import decode_report
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.metrics import operator_families
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser
from advisor.sources.metrics.openmetrics_writer import exposition_text
from tests.service.demo.story_checks import check_stuck_clusters_lead

demo = importlib.import_module("advisor.cli.serving.demo")
BEGIN = 1_790_000_000.0
INTERVALS = WatchIntervals()
STORY = Story()
# Offsets of the analyses, in seconds; in a live run their timing is unpredictable.
PHASES = (6.0, 0.0, 12.0)


class PhaseObserver:
    """The demo's observer, with extra analyses at other phases.

    Only the demo's own analyses are stored and have their advice applied.
    """

    def __init__(self, store: Store) -> None:
        self.seen: dict[float, list[SeenFinding]] = {phase: [] for phase in PHASES}
        self._sink = StoreSink(store, Notifier(NotifyRules()), lambda _: None)
        self._service = PastService(
            store,
            self._sink,
            INTERVALS,
            lambda *args: self._see(PHASES[0], *args),
            is_due=lambda operator: STORY.is_decisive(operator.seconds, INTERVALS.analysis_seconds),
            is_simulated=lambda operator: STORY.precedes_advice(operator.seconds),
            standings=StandingStore(store),
        )
        self._beside = {phase: self._make_beside(phase) for phase in PHASES[1:]}
        self.actor: DemoOperator | None = None

    def keep(self, operator: DemoOperator, time: float, exposition: Exposition | None) -> None:
        """Store a scrape, and run the extra analyses that are due."""
        self._service.keep(operator, time, exposition)
        for phase, service in self._beside.items():
            since = time - BEGIN - phase
            is_due = since > INTERVALS.analysis_seconds and since % INTERVALS.analysis_seconds == 0.0
            if self.actor is not None and is_due and STORY.is_decisive(time - BEGIN, INTERVALS.analysis_seconds):
                service.analyse(self.actor, time)

    def analyse(self, actor: DemoOperator, time: float) -> None:
        self._service.analyse(actor, time)

    def _make_beside(self, phase: float) -> PastService:
        """It has its own history, since the demo's record ends an incident only at the demo's phase."""
        store = Store.open(None, now=BEGIN)
        sink = StoreSink(store, Notifier(NotifyRules()), lambda _: None)
        return PastService(store, sink, INTERVALS, lambda *args: self._see(phase, *args))

    def _see(self, phase: float, _operator: str, time: float, report: Report) -> None:
        self.seen[phase].append(SeenFinding.from_report(time - BEGIN, report))


@pytest.fixture(scope="module")
def replayed_story() -> tuple[PhaseObserver, Store]:
    """Replay the whole story once. In `make test-long`, the replay of test_same_facts.py stands for it."""
    store = Store.open(None, now=BEGIN)
    watching = PhaseObserver(store)
    actor = watching.actor = make_main_operator(STORY, BEGIN, store, INTERVALS)
    actor.serve()
    try:
        replay_history(actor, watching, INTERVALS, BEGIN, BEGIN + STORY.seconds)
    finally:
        actor.end()
    return watching, store


@pytest.mark.release
@pytest.mark.parametrize("phase", PHASES)
def test_each_fault_is_found_within_two_analyses(replayed_story: tuple[PhaseObserver, Store], phase: float) -> None:
    judged = judge(STORY, replayed_story[0].seen[phase])
    assert [(judgement.chapter.name, judgement.found) for judgement in judged if not judgement.is_right] == []
    assert [judgement.chapter.name for judgement in judged if judgement.after_seconds is None] == []
    times = {judgement.chapter.name: judgement.after_seconds for judgement in judged if judgement.chapter.is_fault}
    assert {name: seconds for name, seconds in times.items() if seconds > PERIODS * INTERVALS.analysis_seconds} == {}


@pytest.mark.release
def test_demo_applies_the_advice_and_service_records_changes(replayed_story: tuple[PhaseObserver, Store]) -> None:
    store = replayed_story[1]
    changes = [(change.setting, change.before, change.after) for change in reversed(store.changes(MAIN))]
    # The first and third changes follow advice; the second is the injected fault.
    assert changes[0][:2] == ("concurrency", 1.0)
    assert ("qps", 100.0, 5.0) in changes
    assert ("burst", 200.0, 10.0) in changes
    advised = [
        report.verdict for report in store.reports(MAIN) if report.verdict.finding is FindingCode.CLIENT_THROTTLED
    ]
    raised = next(after for setting, before, after in changes if setting == "qps" and before == 5.0)
    assert raised in {advice.qps.value for advice in advised}


@pytest.mark.release
def test_last_report_leads_with_the_stuck_clusters(replayed_story: tuple[PhaseObserver, Store]) -> None:
    """test_demo.py sees the first report of that chapter. By its end, no earlier fault may have come back."""
    store = replayed_story[1]
    check_stuck_clusters_lead(decode_report(store.document(store.latest(MAIN).id)))


@pytest.mark.release
@pytest.mark.timeout(900)
def test_second_round_asks_for_the_lost_workers_within_90_seconds_and_keeps_asking() -> None:
    """The story begins again with one worker, after ten have met a slow API server."""
    reports: dict[float, Report] = {}
    reset = BEGIN + STORY.seconds
    with Store.open(None, now=BEGIN) as store:
        service = PastService(
            store,
            StoreSink(store, Notifier(NotifyRules()), lambda _: None),
            INTERVALS,
            lambda _, time, report: reports.update({time: report}),
            is_due=lambda actor: (
                actor.seconds > STORY.seconds or STORY.is_decisive(actor.seconds, INTERVALS.analysis_seconds)
            ),
            is_simulated=lambda actor: STORY.precedes_advice(actor.seconds),
            standings=StandingStore(store),
        )
        actor = make_main_operator(STORY, BEGIN, store, INTERVALS)
        actor.serve()
        try:
            end = reset + STORY.get_begin(STORY.get_number("more workers"))
            replay_history(actor, service, INTERVALS, BEGIN, end)
        finally:
            actor.end()
    last_in_time = max(time for time in reports if time <= reset + 90.0)
    assert min(report.advice.concurrency.value for time, report in reports.items() if time >= last_in_time) >= 10


def test_story_has_six_faults_between_healthy_chapters() -> None:
    assert [chapter.expected for chapter in CHAPTERS if chapter.is_fault] == [
        FindingCode.WORKERS_SATURATED,
        FindingCode.CLIENT_THROTTLED,
        FindingCode.HOT_KEY,
        FindingCode.API_SERVER_SLOW,
        FindingCode.OPERATOR_FAILS,
        FindingCode.ERROR_RETRIES,
    ]
    assert CHAPTERS[0].expected is CHAPTERS[-2].expected is FindingCode.HEALTHY
    assert EXISTING_CLUSTERS == 100
    assert CLOSING_CHAPTER in {chapter.name for chapter in CHAPTERS}


def test_chapters_follow_each_other_and_repeat() -> None:
    first, second = (
        Chapter(name="a", title="", seconds=10.0, expected=FindingCode.HEALTHY, clusters_per_second=1.0),
        CHAPTERS[1],
    )
    story = Story((first, second))
    assert story.seconds == 10.0 + second.seconds
    assert story.at(-5.0) == story.at(0.0) == (0, first)
    assert story.at(10.0) == (1, second)
    assert story.at(2 * story.seconds + 10.0) == (5, second)
    assert story.get_number(second.name) == 1


def test_story_says_what_is_happening_also_in_the_calm_time_and_the_next_round() -> None:
    load = replace(CHAPTERS[0], title="A load.", calm_title="It is over.", seconds=30.0, calm_seconds=10.0)
    story = Story((load, replace(load, title="Another.", calm_title="")))
    assert story.describe(19.0) == story.describe(story.seconds) == "chapter 1 of 2: A load."
    assert story.describe(20.0) == "chapter 1 of 2: It is over."
    assert story.describe(59.0) == "chapter 2 of 2: Another."


def test_faults_are_judged_by_first_two_analyses_and_health_by_last() -> None:
    fault = replace(CHAPTERS[1], seconds=60.0, pause_seconds=5.0)
    well = replace(CHAPTERS[0], seconds=40.0)
    story = Story((fault, well))
    right, wrong = fault.expected, FindingCode.HEALTHY
    named = judge(
        story,
        [
            SeenFinding(4.0, wrong),
            SeenFinding(20.0, wrong),
            SeenFinding(35.0, right),
            SeenFinding(70.0, right),
            SeenFinding(99.0, wrong),
        ],
    )
    assert [(judgement.found, judgement.after_seconds, judgement.is_right) for judgement in named] == [
        (right, 30.0, True),
        (wrong, 39.0, True),
    ]
    late = judge(
        story,
        [
            SeenFinding(20.0, wrong),
            SeenFinding(35.0, wrong),
            SeenFinding(50.0, right),
            SeenFinding(70.0, wrong),
            SeenFinding(99.0, right),
        ],
    )
    assert [(judgement.after_seconds, judgement.is_right) for judgement in late] == [(45.0, False), (10.0, False)]
    assert [(judgement.found, judgement.is_right) for judgement in judge(story, [])] == [(None, False), (None, False)]


def test_replayed_samples_equal_scraped_samples() -> None:
    operator = make_quiet_operator(BEGIN)
    operator.live(30_000_000_000)
    parser = ExpositionParser(SELECTION, "127.0.0.1:9")
    parser.feed(exposition_text(list(operator_families(operator)), openmetrics=False).encode())
    scraped, replayed_story = parser.finish(), scrape_operator(operator, SELECTION, "127.0.0.1:9")
    assert sorted(replayed_story.samples) == sorted(scraped.samples)
    assert replayed_story.types == scraped.types
    assert len(replayed_story.samples) > 100


def test_no_advised_settings_without_report_or_store() -> None:
    store = Store.open(None, now=BEGIN)
    assert get_advised_settings(store, MAIN) is None
    store.close()
    assert get_advised_settings(store, MAIN) is None


def test_analysis_without_scrapes_is_stored_as_failure() -> None:
    with Store.open(None, now=BEGIN) as store:
        actor = DemoOperator(MAIN, make_quiet_operator(BEGIN))
        actor.serve()
        try:
            sink = StoreSink(store, Notifier(NotifyRules()), lambda _: None)
            PastService(store, sink, INTERVALS).analyse(actor, BEGIN)
        finally:
            actor.end()
        (status,) = store.statuses()
        assert status.failure is not None
        assert "fewer than two scrapes" in status.failure.failure.error


def test_default_port_in_use_falls_back_to_any_port(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        monkeypatch.setattr(demo, "_PORT", taken.getsockname()[1])
        assert demo._free_port() == 0
    assert demo._free_port() == demo._PORT


@pytest.mark.parametrize("is_there", [True, False])
@pytest.mark.long
def test_browser_opens_only_on_request_and_absence_is_reported(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], *, is_there: bool
) -> None:
    opened: list[str] = []

    def show(url: str) -> bool:
        opened.append(url)
        return is_there

    monkeypatch.setattr(webbrowser, "open", show)
    live = LiveDemo(0)
    try:
        demo._introduce(live, opens=False)
        assert opened == []
        demo._introduce(live, opens=True)
        assert opened == [f"{live.address}operators/{MAIN}"]
    finally:
        live.end()
    assert ("no browser was found" in capsys.readouterr().err) is not is_there


def wrong_story() -> Story:
    """A story that expects a finding that does not occur."""
    return Story((replace(CHAPTERS[0], seconds=30.0, expected=FindingCode.HOT_KEY, settings=START),))


def short_story() -> Story:
    """A story of one healthy chapter."""
    return Story((replace(CHAPTERS[0], seconds=45.0),))


class TestCheck:
    @pytest.mark.long
    def test_expected_findings_exit_0(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("advisor.service.demo.story.Story", short_story)
        result = CliRunner().invoke(cli, ["demo", "--check"], standalone_mode=False)
        assert result.return_value == 0
        assert result.output.splitlines()[1].split() == ["idle", "healthy", "healthy", "21", "s", "right"]

    @pytest.mark.long
    def test_unexpected_finding_exits_1(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr("advisor.service.demo.story.Story", wrong_story)
        result = CliRunner().invoke(cli, ["demo", "--check"], standalone_mode=False)
        assert result.return_value == 1
        assert result.output.splitlines()[1].split() == ["idle", "hot-key", "healthy", "WRONG"]

    @pytest.mark.parametrize("option", [("--open",), ("--for", "3s"), ("--listen-port", "0")])
    def test_serving_options_are_rejected(self, option: tuple[str, ...]) -> None:
        result = CliRunner().invoke(cli, ["demo", "--check", *option])
        assert result.exit_code == 2
        assert re.search(f"{option[0]} .* --check", result.output)


def test_quiet_operator_keeps_no_log_or_object_lines() -> None:
    """Writing them would take half of the operator's run time."""
    operator = make_quiet_operator(BEGIN)
    operator.live(60_000_000_000)
    assert operator.watcher.log.lines == operator.watcher.objects.lines == []
    assert operator.watcher.objects.clusters
