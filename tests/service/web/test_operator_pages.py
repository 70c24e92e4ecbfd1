"""Overview, incidents and advisory of one operator."""

import re
from itertools import accumulate

import pytest
from msgspec.structs import replace

from advisor.advice.values import keep_settings
from advisor.model.advice import Status, Upgrade, keep_setting, raise_setting
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import Blame, Category, Incident, Objective, Request, RequestKind
from advisor.model.phase import IncidentPhase
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.model.worker_time import TimeShare, WorkerTime
from advisor.report.documents.recommendation import make_day_table
from advisor.service.record.values import DeliveryState, RecordedIncident
from advisor.service.state.incident_notices import describe_turn
from advisor.service.state.service_state import Reading, Service
from advisor.service.web.pages.components import resample
from advisor.service.web.security import AccessPolicy
from advisor.sources.recordings.sidecar import RecentRequests
from fakes.service.drawn_history import QUOTE, STEP, add_recommendation, add_requests, add_samples, explain_incidents
from fakes.service.running_service import NOW, World, make_app, report, target
from tests.messages import Mentions
from tests.service.web.pages import HOSTILE, ParsedPage, export_page, page, read_charts
from tests.service.web.recorded_outages import ONGOING, PAST, make_world


def add_estimated_incident(world: World, since: float, **fields: object) -> RecordedIncident:
    end = since + 180.0
    incident = Incident(
        since=since, until=end, last_late=end, delay_seconds=20.0, high_seconds=60.0, longest_seconds=30.0
    )
    return world.store.record.put_incident(RecordedIncident(operator="one", incident=incident, **fields))


def make_world_with_late_repairs() -> World:
    """Record 98 quick starts, one that its team holds, and two failing repairs that no analysis has explained."""
    start = Request(kind=RequestKind.RAYJOB, subject="", turns=((NOW - 9.0, NOW - 8.0),))
    held = replace(start, turns=(), held_since=NOW - 500.0, blame=Blame.TEAM)
    repair = Request(kind=RequestKind.SCALE_UP, category=Category.REPAIR, subject="", waiting_since=NOW - 180.0)
    drawn = [*[start] * 98, held, *[replace(repair, quote=QUOTE, is_lower_bound=True)] * 2]
    requests = tuple(replace(request, subject=f"RayJob team/job-{number}") for number, request in enumerate(drawn))
    world = World(kind="sidecar")
    world.analysed("one", severity=Severity.INFO, finding=FindingCode.HEALTHY)
    answer = RecentRequests(time=NOW, observed_since=NOW - 600.0, requests=requests)
    world.store.record.save(world.store.record.load_follower("one", Objective()).add_requests(answer))
    return world


@pytest.mark.parametrize(
    ("purposes", "first_bar"),
    [
        ((TimeShare("polls", 0.6, 1.0),), "polls ... 60% to 100% ... not known ... 40%"),
        ((), "needs the operator's log"),
    ],
)
@pytest.mark.long
def test_page_and_notice_say_where_the_time_went(purposes: tuple[TimeShare, ...], first_bar: str) -> None:
    world, sentence = make_world(), "API requests were held up by the priority level ray."
    places = (TimeShare("api_server", 0.2, 0.8),)
    time = WorkerTime(controller="rayjob", workers=1.0, busy_workers=1.0, purposes=purposes, places=places)
    recorded = add_estimated_incident(world, NOW - 900.0)
    recorded = replace(recorded, incident=replace(recorded.incident, account=sentence, worker_time=time))
    world.store.record.put_incident(recorded)
    text = page(world, f"/incidents/{recorded.id}").text
    assert text == Mentions(f"{sentence} ... for what ... {first_bar} ... in what ... API requests ... 20% to 80%")
    assert sentence in describe_turn(recorded, NOW).summary


class TestOverview:
    def test_quick_starts_do_not_hide_late_repairs(self) -> None:
        world = make_world_with_late_repairs()
        assert page(world, "/operators/one").text == Mentions("0% ... of 2 repairs ... below the objective")
        ((_, share, counted, verdict),) = make_day_table(world.store.record.list_days("one", NOW), Objective()).rows
        assert (share, counted, verdict.text) == ("0%", "2 repairs among 100 requests", "missed")

    def test_metrics_have_the_share_of_all_requests_and_that_of_the_worst_category(self) -> None:
        store = make_world_with_late_repairs().store
        reading = Reading(delay=store.record.read_share("one", Window(NOW - 600.0, NOW), Objective()))
        app = make_app(Service(store, tuple, lambda: NOW, reading=lambda _: reading), AccessPolicy())
        text = app.test_client().get("/metrics").text
        assert 'objective_met_ratio{operator="one",origin="requests"} 0.98\n' in text
        assert 'worst_met_ratio{operator="one",origin="requests"} 0.0\n' in text

    def test_time_after_a_changed_objective_is_where_the_count_begins_and_not_that_of_the_change(self) -> None:
        """The last request of the earlier objective was served two hours ago; it may have changed at any time since."""
        served_at = NOW - 7200.0
        request = Request(kind=RequestKind.RAYJOB, subject="RayJob team/job", turns=((served_at - 1.0, served_at),))
        world = World(kind="sidecar")
        world.analysed("one", severity=Severity.INFO, finding=FindingCode.HEALTHY)
        answer = RecentRequests(time=served_at + 60.0, observed_since=served_at - 600.0, requests=(request,))
        follower = world.store.record.load_follower("one", Objective(delay_seconds=60.0))
        world.store.record.save(follower.add_requests(answer))
        text = page(world, "/operators/one").text
        assert text == Mentions("Requests in time, counted from ... UTC, for a changed objective")
        assert "changed at" not in text

    def test_past_incident_is_listed_and_marked_but_does_not_lead(self) -> None:
        seen = page(make_world(PAST), "/operators/one")
        assert seen.text == Mentions(
            "OK The operator keeps up now, but was late earlier ... 2 h on record ... "
            "below the objective of 95% within 10 s, plus 0.1 s a Pod"
        )
        assert seen.rows[1][2:] == ["10 min", "A webhook does not answer", "60 RayJobs of 4 teams"]
        assert [mark["href"] for mark in read_charts(seen)[0]["marks"]] == ["/incidents/1"]

    def test_range_governs_share_chart_and_incidents(self) -> None:
        seen = page(make_world(PAST), "/operators/one?window=1h")
        assert seen.text == Mentions("last hour ... 100% ... meets the objective ... None was seen ... All 1 on record")
        assert sum(read_charts(seen)[0]["times"][1:]) == pytest.approx(3600.0, abs=30.0)
        assert "/queues/one?window=1h" in seen.navigation()

    @pytest.mark.parametrize("path", ["/", "/operators/one"])
    @pytest.mark.long
    def test_ongoing_incident_leads_whatever_the_last_report_says(self, path: str) -> None:
        seen = page(make_world(PAST, ONGOING), path)
        assert seen.text == Mentions("critical ... RayJobs have waited ... a webhook does not answer")
        assert STEP in seen.text
        assert "/incidents/2" in seen.hrefs()

    def test_chart_has_the_requests_that_still_wait(self) -> None:
        (chart,) = read_charts(page(make_world(ONGOING), "/operators/one?window=1h"))
        assert max(filter(None, chart["lines"][0]["values"])) == pytest.approx(285.0, rel=0.1)

    def test_incident_that_waits_for_its_calm_does_not_grow(self) -> None:
        seen = page(make_world(Window(NOW - 140.0, NOW - 50.0)), "/operators/one")
        assert "No request is late now" in seen.text
        assert int(seen.rows[1][2].removesuffix(" s so far")) == pytest.approx(90, abs=3)

    def test_time_that_was_not_observed_is_marked(self) -> None:
        world = make_world(observed=Window(NOW - 7200.0, NOW - 5000.0))
        add_requests(world.store, "one", Window(NOW - 2000.0, NOW))
        (gap,) = read_charts(page(world, "/operators/one"))[0]["marks"]
        assert (gap["label"], gap["start"], gap["end"]) == ("not observed", NOW - 5000.0, NOW - 2000.0)

    def test_operator_without_any_data_has_all_pages_and_claims_nothing(self) -> None:
        world = World(targets=[target("new")])
        seen = page(world, "/operators/new")
        assert seen.text == Mentions("unknown ... not been analysed ... no request was observed ... not observed")
        for address in seen.navigation()[1:]:
            assert "100%" not in page(world, address).text


class TestIncidents:
    def test_without_a_cause_page_and_notice_quote_the_error_of_the_requests(self) -> None:
        world = make_world_with_late_repairs()
        expected = f"not proven ... 2 repairs ... at least 3 min ... the longest at least 3 min ... {QUOTE}"
        assert page(world, "/incidents/1").text == Mentions(expected)
        assert QUOTE in describe_turn(world.store.record.get_incident(1), NOW).summary

    def test_page_has_cause_quote_step_and_who_waited(self) -> None:
        seen = page(make_world(PAST), "/incidents/1")
        assert seen.text == Mentions(f"over Incident 1 ... 10 min ... 60 RayJobs ... {QUOTE} ... {STEP}")
        assert next(row[0] for row in seen.rows if "/job-" in row[0]).endswith("/job-120")
        assert sum(int(row[1]) for row in seen.rows[-4:]) == 60

    def test_three_charts_share_one_time_axis(self) -> None:
        charts = read_charts(page(make_world(PAST), "/incidents/1"))
        assert [chart["title"] for chart in charts] == ["Operator delay", "Busy workers: rayjob", "Backlog: rayjob"]
        assert len({tuple(chart["times"]) for chart in charts}) == 1

    def test_delay_chart_peaks_at_the_longest_delay(self) -> None:
        world = make_world(PAST)
        incident = world.store.record.get_incident(1).incident
        upper = read_charts(page(world, "/incidents/1"))[0]["lines"][0]
        assert upper["name"] == "longest"
        assert max(filter(None, upper["values"])) == pytest.approx(incident.longest_seconds, abs=0.01)
        assert incident.delay_seconds < incident.longest_seconds

    @pytest.mark.long
    def test_stored_samples_continue_the_charts_after_the_last_report(self) -> None:
        world = make_world(ONGOING)
        series = TimelineSeries(controller="raycluster", quantity="depth_peak", unit="count", values=(3.0,))
        (recorded,) = world.store.record.list_incidents("one")
        world.store.record.put_incident(recorded, Timeline(bounds=(NOW - 300.0, NOW - 200.0), series=(series,)))
        add_samples(world.store, "one", Window(NOW - 600.0, NOW))
        backlog = read_charts(page(world, "/incidents/1"))[-1]
        reported, sampled = (
            [
                time
                for time, value in zip(accumulate(backlog["times"]), line["values"], strict=False)
                if value is not None
            ]
            for line in backlog["lines"]
        )
        assert sampled[0] == pytest.approx(reported[-1], abs=30.0)
        assert sampled[-1] >= NOW - 30.0

    def test_resampling_keeps_peaks_and_invents_nothing_outside_of_the_data(self) -> None:
        assert resample([10, 20, 30, 40], [1.0, 5.0, None], [0, 10, 15, 30, 40, 50]) == [None, 1.0, 5.0, None, None]

    def test_changes_before_and_after_it_and_its_notices_are_named(self) -> None:
        world = make_world(PAST)
        (recorded,) = explain_incidents(world.store, "one", quote="")
        throttled = replace(recorded.incident, cause=FindingCode.CLIENT_THROTTLED, reason="", phases=())
        world.store.record.put_incident(replace(recorded, incident=throttled))
        world.store.add_change("one", PAST.start - 300.0, "qps", 100.0, 5.0)
        world.store.add_change("one", PAST.end + 300.0, "qps", 5.0, 50.0)
        for kind in ("new", "resolved"):
            world.store.outbox.add("slack", PAST.end, kind, 1, b"{}")
        world.store.outbox.finish([1], PAST.end, DeliveryState.DELIVERED)
        text = page(world, "/incidents/1").text
        assert text == Mentions("1 pending, 1 delivered ... next change was QPS 5 ... 5 min earlier, was QPS 100")

    def test_later_change_that_cannot_fix_the_cause_is_not_under_what_to_do(self) -> None:
        world = make_world(PAST)
        explain_incidents(world.store, "one", quote="")
        world.store.add_change("one", PAST.end + 1000.0, "qps", 5.0, 50.0)
        assert "QPS 5" not in page(world, "/incidents/1").text

    def test_title_and_row_name_each_main_cause(self) -> None:
        world = make_world(PAST)
        recorded = world.store.record.get_incident(1)
        since, until = recorded.incident.since, recorded.incident.last_late
        phases = (
            IncidentPhase(since=since, until=since + 20, cause=FindingCode.CPU_LIMITED, waiting_seconds=10),
            IncidentPhase(since=since + 20, until=since + 200, cause=FindingCode.API_SERVER_SLOW, waiting_seconds=900),
            IncidentPhase(since=since + 200, until=until, cause=FindingCode.OPERATOR_FAILS, waiting_seconds=90),
        )
        world.store.record.put_incident(recorded.with_incident(recorded.incident.with_phases(phases)))
        causes = "the API server was slow or shed load; then the operator was down"
        assert f"Incident 1: {causes}" in page(world, "/incidents/1").text
        assert page(world, "/incidents").rows[1][3].lower() == causes.lower()

    def test_export_begins_with_a_summary_and_has_the_changes_and_only_the_longest_waits(self) -> None:
        world = make_world(PAST)
        world.store.add_change("one", PAST.start - 120.0, "qps", 100.0, 5.0)
        text = world.client().get("/incidents/1?export=markdown").text
        assert text.partition("\n## ")[0] == Mentions("for 10 min ... 60 RayJobs waited ... The longest wait was")
        assert "QPS 100" in text.partition("## Timeline")[2].partition("\n## ")[0]
        assert "These are the 10 longest waits of 60" in text

    @pytest.mark.parametrize("deleted_count", [0, 1, 5])
    @pytest.mark.long_except("5")
    def test_requests_that_were_given_up_are_counted_although_the_last_was_served(self, deleted_count: int) -> None:
        requests = tuple(
            Request(
                kind=RequestKind.RAYJOB,
                subject=f"RayJob team/job-{number}",
                turns=((NOW - 500.0, NOW - 400.0 + number),),
                is_cancelled=number < deleted_count,
            )
            for number in range(6)
        )
        world = World(kind="sidecar")
        answer = RecentRequests(time=NOW, observed_since=NOW - 600.0, requests=requests)
        world.store.record.save(world.store.record.load_follower("one", Objective()).add_requests(answer))
        seen = page(world, "/incidents/1")
        (end,) = (row[2] for row in seen.rows if row[1] == "End")
        assert (f"{deleted_count} of 6" in end) == ("served" in end) == bool(deleted_count)
        assert (f"{deleted_count} given up unserved" in seen.text) == bool(deleted_count)
        assert seen.text.count("given up after") == deleted_count

    def test_incident_from_metrics_has_a_range_and_says_that_its_end_was_not_observed(self) -> None:
        world = make_world()
        add_estimated_incident(world, NOW - 9000.0, is_end_observed=False)
        text = page(world, "/incidents/1").text
        assert text == Mentions("end not observed ... not proven ... at least 3 min ... Not counted ... 20 s to 60 s")

    def test_list_is_paged_newest_first(self) -> None:
        world = make_world()
        for number in range(60):
            add_estimated_incident(world, NOW - 1000.0 * (60 - number))
        first = page(world, "/incidents?operator=one")
        second = page(world, next(href for href in first.hrefs() if "page=2" in href))
        assert [int(row[0]) for row in (*first.rows[1:], *second.rows[1:])] == list(range(60, 0, -1))

    def test_link_from_a_lost_history_shows_no_other_incident(self) -> None:
        client = make_world(PAST).client()
        began = int(client.get("/api/v1/operators/one/incidents").json["incidents"][0]["since"])
        own, old = (client.get(f"/incidents/1?began={time}") for time in (began, began - 3600))
        assert (own.status_code, old.status_code) == (200, 404)
        assert "incident is gone" in old.text

    @pytest.mark.parametrize("path", ["/incidents/7", f"/incidents/{10**30}", "/incidents?operator=nobody"])
    def test_unknown_incident_or_operator_is_404(self, path: str) -> None:
        page(World(), path, 404)

    @pytest.mark.parametrize("form", ["html", "markdown", "json"])
    @pytest.mark.long_except("json")
    def test_export_has_the_quote_and_the_longest_waits_and_no_script(self, form: str) -> None:
        text = export_page(make_world(PAST).client(), "/incidents/1", form)
        assert "connection refused" in text
        kept_count = 60 if form == "json" else 10
        assert set(re.findall(r"job\\?-(\d+)", text)) == {str(120 + place) for place in range(kept_count)}
        assert "<script" not in text

    @pytest.mark.parametrize("text", HOSTILE)
    @pytest.mark.long
    def test_names_and_quotes_stay_text(self, text: str) -> None:
        world = World()
        world.analysed("one")
        add_requests(world.store, "one", Window(NOW - 600.0, NOW), [ONGOING], teams=[text])
        explain_incidents(world.store, "one", text)
        for path in ("/operators/one", "/incidents", "/incidents/1"):
            seen = page(world, path)
            assert not seen.tags() & {"script", "img"}
            assert "\u202e" not in seen.text


class TestAdvisory:
    @staticmethod
    def show(**changed: object) -> ParsedPage:
        world = World()
        add_recommendation(world, "one", **changed)
        return page(world, "/advisory/one")

    def test_values_and_patch_stand_once_beside_the_curve(self) -> None:
        seen = self.show()
        assert seen.text == Mentions("Set concurrency 1 ... 4 ... 24 s ... 6 s ... one restart")
        assert all(label in seen.text for label in ("objective", "recommended: 6 s", "measured: 25 s"))
        assert seen.has_row("Concurrency", "1", "4")
        assert seen.text.count("reconcileConcurrency") == 1

    def test_measured_point_lies_above_the_objective_and_the_recommended_one_below(self) -> None:
        elements = self.show().elements
        chosen, measured = (float(found["cy"][:-1]) for tag, found in elements if tag == "circle")
        (objective,) = (float(found["y1"][:-1]) for _, found in elements if found.get("class") == "line limit")
        assert measured < objective < chosen

    @pytest.mark.parametrize(("current", "cost"), [(0.1, "+0.4 cores"), (None, "up to 0.5 cores")])
    def test_cost_is_the_added_cpu(self, current: float | None, cost: str) -> None:
        assert cost in self.show(advice=replace(report().advice, cpu_cores=raise_setting(current, 0.5, ""))).text

    @pytest.mark.parametrize("has_backlog", [False, True])
    def test_earlier_loads_do_not_deny_the_cause_of_a_present_incident(self, has_backlog: bool) -> None:
        advice = replace(report().advice, cpu_cores=keep_setting(0.1, "CPU is not the limit"))
        world = World()
        add_recommendation(world, "one", advice=advice, has_backlog=has_backlog)
        assert advice.cpu_cores.reason in page(world, "/advisory/one").text
        add_requests(world.store, "one", Window(NOW - 600.0, NOW), [ONGOING])
        text = page(world, "/advisory/one").text
        assert (advice.cpu_cores.reason in text) is has_backlog

    def test_values_that_no_load_needs_are_optional(self) -> None:
        assert "optional You may set concurrency 1" in self.show(meets_objective=True).text

    def test_upgrade_comes_first(self) -> None:
        advice = replace(report().advice, upgrade=Upgrade(release="1.5", reason="it has --qps"))
        assert self.show(advice=advice).text == Mentions("Upgrade to KubeRay 1.5 ... and set")

    @pytest.mark.parametrize("status", [Status.SUFFICES, Status.NEAREST, Status.UNKNOWN])
    def test_no_change_has_no_cost_and_no_load_no_chart(self, status: Status) -> None:
        text = self.show(status=status, advice=keep_settings({"concurrency": 1.0}, ""), loads=(), curve=None).text
        assert "no chart" in text
        assert "Cost" not in text
