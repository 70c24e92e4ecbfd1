"""After each report of the demo's story, pages, API, metrics and notices state the same facts.

The same replay shows whether the demo's stored history is still what the service concludes.
"""

import html
import re
from dataclasses import dataclass, replace
from typing import Any, Final

import httpx
import pytest
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from advisor.cli.serving.live_demo import OPENING_SECONDS, DemoService, LiveDemo
from advisor.cli.serving.past_service import FixedClock
from advisor.model.formatting import format_age, format_instant, format_setting
from advisor.service.demo.story import CHAPTERS, MAIN, START, Story
from fakes.http.servers import serve_in_thread
from fakes.http.webhook_server import Hook, statuses
from fakes.waiting import HANG_SECONDS, until
from lab.shift.orders import read_pages
from scripts.demo_history import HistoryWriter
from tests.messages import Mentions
from tests.report.verdict.contradictions import check_moments
from tests.report.verdict.moments import format_notice
from tests.report.verdict.staleness import GRACE_SECONDS, TrueTimes, check_truth
from tests.service.web.pages import ParsedPage

pytestmark = [pytest.mark.long, pytest.mark.untraced]
_START: Final = 1_790_000_040.0
"""A whole minute, but another one than that of the stored history."""
_TITLES: Final = {"concurrency": "concurrency", "qps": "QPS", "burst": "burst"}
_FLAGS: Final = {"concurrency": "--reconcile-concurrency", "qps": "--qps", "burst": "--burst"}
_EFFECTS: Final = {"better": "helped", "worse": "did harm", None: "awaits"}


@dataclass(frozen=True)
class Moment:
    """What all channels say about the main operator at one time; `notices` are all that were sent so far."""

    pages: dict[str, str]
    api: dict[str, Any]
    samples: list[Sample]
    notices: list[dict[str, Any]]
    texts: dict[str, str]  # the pages as Markdown, and the answer to an agent
    seconds: float  # of the story

    @property
    def incidents(self) -> list[dict[str, Any]]:
        return self.api["incidents"]["incidents"]

    def read(self, page: str, section: str = "") -> ParsedPage:
        """Return a section of a page, or its header."""
        pattern = f'<section id="{section}".*?</section>' if section else "<header.*?</header>"
        return ParsedPage(re.search(pattern, self.pages[page], re.DOTALL)[0])

    def get_figure(self, page: str, tile: str) -> str:
        return html.unescape(re.search(f'id="{tile}".*?class="figure[^>]*>([^<]*)', self.pages[page], re.DOTALL)[1])

    def get_series(self, name: str, label: str) -> dict[str, float]:
        own = (sample for sample in self.samples if sample.name == f"kuberay_advisor_{name}")
        return {sample.labels[label]: sample.value for sample in own}


def _look(client: httpx.Client, hook: Hook, seconds: float) -> Moment:
    until(lambda: re.search(r"notices_pending\S+ 0\.0", client.get("/metrics").text))
    parts = ("", "incidents", "recommendation", "changes", "keys", "priorities")
    api = {part: client.get(f"/api/v1/operators/{MAIN}/{part}".rstrip("/")).json() for part in parts}
    paths = {"list": "/", "incidents": f"/incidents?operator={MAIN}", "overview": f"/operators/{MAIN}?window=1h"}
    paths |= {page: f"/{page}/{MAIN}" for page in ("advisory", "queues")}
    paths |= {f"incident {known['id']}": f"/incidents/{known['id']}" for known in api["incidents"]["incidents"]}
    families = text_string_to_metric_families(client.get("/metrics").text)
    return Moment(
        {name: client.get(path).raise_for_status().text for name, path in paths.items()},
        api,
        [sample for family in families for sample in family.samples],
        [notice for _, _, body in hook.received for notice in body["notices"]],
        read_pages(client, MAIN),
        seconds,
    )


def _list_conclusions(demo: DemoService) -> dict:
    """Return what a service has concluded about each operator, without the figures that rounding may change."""
    store, conclusions = demo.advisor.store, {}
    for name in store.operators():
        conclusions[name, "reports"] = [
            (row.time, row.verdict.finding, [knob.value for _, knob in row.verdict.knobs()])
            for row in store.reports(name)
        ]
        conclusions[name, "headline"] = store.latest(name).verdict.verdict
        incidents = [recorded.incident for recorded in store.record.list_incidents(name)]
        conclusions[name, "incidents"] = [
            (
                round(incident.since),
                incident.request_count,
                [phase.cause for phase in incident.phases],
                [(harms.kind, harms.count) for harms in incident.harms],
            )
            for incident in incidents
        ]
        conclusions[name, "changes"] = [(change.setting, change.before, change.after) for change in store.changes(name)]
    return conclusions


@pytest.fixture(scope="module")
def replay(tmp_path_factory: pytest.TempPathFactory) -> tuple[list[Moment], dict]:
    """Replay the demo up to its opening; return the moments of its main operator, and the conclusions."""
    hook, seen = Hook(statuses(200)), list[Moment]()
    url_file = tmp_path_factory.mktemp("demo") / "webhook"
    url_file.write_text(hook.url)

    def look(operator: str) -> None:
        if operator == MAIN:
            seen.append(_look(client, hook, writer.demo.seconds))

    writer = HistoryWriter(_START, {"notify.webhook_url_file": str(url_file)}, look)
    with (
        serve_in_thread(hook, hook.released),
        httpx.Client(base_url=writer.demo.address, trust_env=False, timeout=HANG_SECONDS) as client,
    ):
        try:
            writer.demo.advisor.start_serving()
            writer.replay(OPENING_SECONDS)
            return seen, _list_conclusions(writer.demo)
        finally:
            writer.demo.end()


@pytest.fixture(scope="module")
def moments(replay) -> list[Moment]:
    return replay[0]


def test_stored_history_is_what_the_service_concludes_today(replay) -> None:
    demo = LiveDemo(0, FixedClock(_START + OPENING_SECONDS))
    try:
        demo.open()
        assert _list_conclusions(demo) == replay[1], "run `make demo-history`"
    finally:
        demo.end()


def test_state_and_its_headline(moments: list[Moment]) -> None:
    for moment in moments:
        state, ongoing = moment.api[""]["platform_state"], moment.api[""]["incident"]
        header, row = moment.read("overview"), moment.read("list", "operators").rows[1]
        badge, _, headline = header.text.partition("\n")[0].partition(" ")
        assert badge.lower() == row[1].lower() == state
        assert moment.get_series("platform_state", "state")[state] == 1.0
        assert row[2].startswith(headline.removesuffix(", but was late earlier").partition(". The last change")[0])
        assert ("keeps up" in headline) == (state == "ok")
        begins = moment.get_series("incident_start_timestamp_seconds", "cause")
        assert begins == ({} if ongoing is None else {ongoing["cause"] or "open": ongoing["since"]})
        if ongoing is not None:
            assert state == "critical"
            assert headline.startswith("Recovering") == ongoing["is_recovering"]
            impact = header.text if ongoing["is_recovering"] else headline
            assert f"{format_age(ongoing['delay_seconds'])} for the operator" in impact
    assert {"ok", "critical"} <= {moment.api[""]["platform_state"] for moment in moments}


def test_no_page_or_notice_contradicts_itself(moments: list[Moment]) -> None:
    notices = [{"notice": format_notice(notice)} for notice in moments[-1].notices]
    assert list(check_moments(enumerate((*(moment.texts for moment in moments), *notices)))) == []


def test_no_page_outlasts_a_chapter_of_the_story(moments: list[Moment]) -> None:
    story = Story()
    begins = {chapter.name: story.get_begin(number) for number, chapter in enumerate(CHAPTERS)}
    faults = [(begins[one.name], begins[one.name] + one.seconds) for one in CHAPTERS if one.is_fault]
    advised = replace(START, concurrency=10)
    throttled = replace(advised, qps=5.0, burst=10)
    settings = {"idle": START, "more workers": advised, "bad change": throttled, "going back": advised}
    true = TrueTimes(faults, faults, [(begins[name], values) for name, values in settings.items()])
    pages = ((moment.seconds, moment.texts) for moment in moments)
    assert list(check_truth(pages, true, GRACE_SECONDS["sidecar"])) == []


def test_recovery_is_shown_before_the_verdict_on_its_change_and_then_with_it(moments: list[Moment]) -> None:
    headlines = [moment.read("overview").text.partition("\n")[0] for moment in moments]
    has_verdict = ["helped" in headline for headline in headlines if "Recovering" in headline]
    assert True in has_verdict[has_verdict.index(False) :]


def test_chart_of_advisory_passes_through_the_delay_in_its_table(moments: list[Moment]) -> None:
    charted = [moment.api["recommendation"] for moment in moments if moment.api["recommendation"]["curve"]]
    assert charted
    for recommendation in charted:
        curve = recommendation["curve"]
        (point,) = (point for point in curve["points"] if point["value"] == curve["recommended"])
        assert point["seconds"] == pytest.approx(recommendation["loads"][curve["load"]]["then_seconds"])


def test_incident_keeps_its_action_after_the_rollout_that_ended_it(moments: list[Moment]) -> None:
    (throttled,) = (incident for incident in moments[-1].incidents if incident["cause"] == "client-throttled")
    assert "Go back: set --qps to 100" in moments[-1].read(f"incident {throttled['id']}", "cause").text


def test_share_in_time(moments: list[Moment]) -> None:
    for moment in moments:
        shown = float(moment.get_figure("overview", "share").removesuffix("%"))
        assert shown == pytest.approx(100.0 * moment.get_series("worst_met_ratio", "origin")["requests"], abs=0.1)
        days = moment.read("advisory", "days").rows[1:]
        if len(days) == 1:  # but for a demo that runs over midnight
            assert days[0][1] == moment.get_figure("overview", "share")


def test_begin_length_cause_and_requests_of_each_incident(moments: list[Moment]) -> None:
    for moment in moments:
        rows = moment.read("incidents", "incidents").rows[1:]
        assert moment.read("overview", "incidents").rows[1:] == rows[:4]
        for incident, (number, _, length, cause, waited) in zip(moment.incidents, rows, strict=True):
            page = f"incident {incident['id']}"
            assert int(number) == incident["id"]
            assert f'datetime="{format_instant(incident["since"])}"' in moment.pages[page]
            assert length == moment.get_figure(page, "length")
            assert length.removesuffix(" so far") == format_age(incident["last_late"] - incident["since"])
            assert cause.lower() in moment.read(page).text.lower()
            is_measuring = incident["until"] is None and any(last["is_rollout"] for last in incident["phases"][-1:])
            open_cause = "not known yet" if is_measuring else "not proven"
            if incident["is_recovering"]:
                open_cause = [phase["cause"] for phase in incident["phases"] if phase["cause"]][-1]
            assert (incident["cause"] or open_cause) in moment.read(page, "cause").text
            assert waited.startswith(f"{incident['request_count']} ")
            assert sum(int(row[1]) for row in moment.read(page, "teams").rows[1:]) == incident["request_count"]
    causes = [incident["cause"] for incident in reversed(moments[-1].incidents)]
    assert causes == ["workers-saturated", "client-throttled", "api-server-slow"]


def test_notices_of_each_incident(moments: list[Moment]) -> None:
    for moment in moments:
        for incident in moment.incidents:
            page = f"incident {incident['id']}"
            sent = [notice for notice in moment.notices if notice["incident_id"] == incident["id"]]
            ends = [] if incident["until"] is None else sent[-1:]
            further = ["worse"] * (len(sent) - len(ends) - 1)
            assert [notice["kind"] for notice in sent] == ["new", *further, *["resolved"] * len(ends)]
            # A further phase can get a notice, and so does the first failed job.
            assert len(further) < len(incident["phases"]) + len(incident["harms"])
            assert moment.get_figure(page, "notices") == f"{len(sent)} delivered"
            assert all(f"/incidents/{incident['id']}?began=" in notice["link"] for notice in sent)
            for end in ends:
                for fact in ("since", "until", "cause", "request_count", "delay_seconds"):
                    assert end["incident"][fact] == incident[fact]
                assert f"for {moment.get_figure(page, 'length')}, " in end["summary"]


def test_failed_jobs_are_announced_once_before_their_incident_ends(moments: list[Moment]) -> None:
    sent = [notice for notice in moments[-1].notices if notice["incident_id"] and notice["incident"]["harms"]]
    assert [notice["kind"] for notice in sent] == ["worse", "resolved"]


def test_recommended_values(moments: list[Moment]) -> None:
    known = 0
    for moment in moments:
        advice, summary = moment.api["recommendation"]["advice"], moment.get_figure("overview", "advice")
        assert summary in moment.read("advisory").text
        shown = moment.api["recommendation"]["preparation"] or advice
        new, known = moment.notices[known:], len(moment.notices)
        steps = " ".join((moment.read("overview").text, *(notice["next_step"] for notice in new)))
        for name, title in _TITLES.items():
            value = format_setting(name, shown[name]["value"])
            is_changed = shown[name]["value"] not in (None, shown[name]["current"])
            assert bool(re.search(rf"{title} \S+ \N{{RIGHTWARDS ARROW}} {value}\b", summary)) == is_changed
            assert moment.get_series("recommended", "setting").get(name) == advice[name]["value"]
            assert set(re.findall(rf"{_FLAGS[name]}(?: from \d+)? to (\d+)", steps)) <= {value}
            assert all(notice["recommended"][name] == advice[name]["value"] for notice in new if notice["recommended"])
    assert any(notice["recommended"] for notice in moments[-1].notices)


def test_verdicts_on_changes(moments: list[Moment]) -> None:
    for moment in moments:
        outcomes = [change["outcome"] for change in moment.api["changes"]["changes"]]
        effects = [row[2].removeprefix("It ") for row in moment.read("advisory", "earlier").rows[1:]]
        assert all(effect.startswith(_EFFECTS[outcome]) for effect, outcome in zip(effects, outcomes, strict=True))
        assert all(effect in moment.read("overview", "advice").text for effect in effects[:1])
    sent = [notice["outcome"] for notice in reversed(moments[-1].notices) if notice["outcome"]]
    assert sent == outcomes == ["better", "worse", "better"]


def test_step_during_the_stream_has_its_result_and_ends_the_backlog(moments: list[Moment]) -> None:
    overviews = [moment.read("overview").text + moment.read("overview", "advice").text for moment in moments]
    stages = (
        Mentions("all reconcile workers are busy ... the backlog grows ... Set concurrency"),
        Mentions("it clears in ... Before the rollout"),
        Mentions("The last change helped: ... Pods a minute"),
        Mentions("The operator keeps up now ... Change nothing"),
    )
    remaining = iter(overviews)
    assert [stage for stage in stages if stage not in remaining] == []  # each is looked for after the one before it
    stream, step = CHAPTERS[1:3]
    stream_seconds = stream.seconds - stream.pause_seconds + step.seconds - step.calm_seconds
    incident = moments[-1].incidents[-1]
    assert stream.seconds - stream.pause_seconds < incident["last_late"] - incident["since"] < stream_seconds


def test_banner_says_what_is_happening(moments: list[Moment]) -> None:
    for moment in moments:
        assert re.search(r"kuberay is in chapter \d+ of 10: ", moment.pages["overview"])
        assert "Metrics show no objects" not in moment.pages["overview"]  # the operator has a watcher


def test_blocked_objects(moments: list[Moment]) -> None:
    for moment in moments:
        blocked = [[group["namespace"], f"{group['count']} blocked"] for group in moment.api[""]["blocked"]]
        shown = [row[:2] for row in moment.read("overview", "blocked").rows if row[1].endswith("blocked")]
        assert shown == blocked[: max(1, len(shown))]
        counted = (sample.value for sample in moment.samples if sample.name.endswith("namespace_blocked_objects"))
        assert sum(counted) == sum(group["count"] for group in moment.api[""]["blocked"])
    assert blocked[0][0] == "research"


def test_hot_key_teams_and_priorities(moments: list[Moment]) -> None:
    for moment in moments[1:]:  # a history needs two scrapes
        history = moment.api["keys"]["history"]
        shown = {row[0]: int(row[2].removesuffix("%")) for row in moment.read("queues", "teams").rows[1:]}
        assert sum(shown.values()) == 100
        for team in history["namespaces"]:
            assert shown.get(team["namespace"], 0) == pytest.approx(100.0 * team["busy_share"], abs=1.0)
        assert ("hot key" in moment.read("queues").text) == any(key["hot_since"] for key in history["keys"])
    assert "cost-exporter" in moment.read("queues", "keys").rows[1][3]
    queue = moment.api["priorities"]["history"]["controllers"][0]
    peaks = [float(row[3]) for row in moment.read("queues", "priorities").rows[1:]]
    assert peaks == [past["depth_peak"] for past in (*queue["priorities"], queue)]
