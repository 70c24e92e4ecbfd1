import json
import re
from http import HTTPStatus

import msgspec
import pytest

from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFinding, FleetForecast, FleetKnob
from advisor.service.server import create_app
from advisor.service.state.service_state import Service
from fakes.service.running_service import NOW, World, failure, target
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.service.web.api_answers import DESCRIPTION, assert_matches_schema, read_metrics
from tests.service.web.setting_changes import Watched, advised, before
from tests.service.web.whatif_requests import ManualClock, WhatIfWorld, make_fake_runner


class TestDescription:
    def test_openapi_lists_exactly_the_served_routes(self) -> None:
        world = World()
        app = create_app(Service(world.store, list, lambda: NOW), world.access)
        rules = {rule.rule for rule in app.url_map.iter_rules() if rule.rule.startswith("/api/")}
        assert {re.sub(r"<(?:\w+:)?(\w+)>", r"{\1}", rule) for rule in rules} == set(DESCRIPTION["paths"])

    def test_served_openapi_equals_the_committed_file(self) -> None:
        assert World().client().get("/api/v1/openapi.json").json == DESCRIPTION


class TestOperators:
    def test_operators_are_paginated_by_name(self) -> None:
        world = World()
        for name in ("c", "a", "b"):
            world.analysed(name)
        world.store.add_failure("d", NOW, failure())
        client, address, names = world.client(), "/api/v1/operators?limit=2", []
        while address:
            answer = client.get(address).json
            assert answer is not None
            assert_matches_schema("/api/v1/operators", answer)
            names += [operator["name"] for operator in answer["operators"]]
            address = answer["next"]
        assert names == ["a", "b", "c", "d"]

    def test_operator_has_last_report_and_failure(self) -> None:
        world = World()
        world.analysed("x/y")
        world.store.add_failure("x/y", NOW, failure())
        answer = world.client().get("/api/v1/operators/x/y").json
        assert answer is not None
        assert_matches_schema("/api/v1/operators/{name}", answer)
        assert answer["failure"]["error"] == "connection refused"
        assert answer["report"]["verdict"]["finding"] == "workers-saturated"

    def test_reports_are_paginated_newest_first(self) -> None:
        world = World()
        numbers = [world.analysed("one", NOW - 100.0 + minute) for minute in range(3)]
        client = world.client()
        first = client.get("/api/v1/operators/one/reports?limit=2").json
        assert first is not None
        assert_matches_schema("/api/v1/operators/{name}/reports", first)
        assert [report["id"] for report in first["reports"]] == numbers[:0:-1]
        second = client.get(first["next"]).json
        assert second is not None
        assert ([report["id"] for report in second["reports"]], second["next"]) == (numbers[:1], None)
        whole = client.get(second["reports"][0]["report"])
        assert msgspec.json.decode(whole.data, type=Report).operator == "one"

    def test_findings_match_the_schema(self) -> None:
        answer = World().client().get("/api/v1/findings").json
        assert_matches_schema("/api/v1/findings", answer)


class TestErrors:
    @pytest.mark.parametrize(
        ("path", "status", "detail"),
        [
            ("/api/v1/operators?limit=0", 400, "limit ... 1 to 500 ... 0"),
            ("/api/v1/operators?limit=x", 400, "limit ... number ... 'x'"),
            ("/api/v1/operators/none", 404, "'none' ... unknown"),
            ("/api/v1/operators/none/reports", 404, "'none' ... unknown"),
            ("/api/v1/reports/9", 404, "report 9 is not stored (any more)"),
        ],
    )
    def test_errors_are_problem_details(self, path: str, status: int, detail: str) -> None:
        """RFC 9457."""
        answer = World().client().get(path)
        assert answer.content_type == "application/problem+json"
        body = json.loads(answer.data)
        assert body == {
            "type": "about:blank",
            "title": HTTPStatus(status).phrase,
            "status": status,
            "detail": Mentions(detail),
        }

    def test_unknown_api_path_is_a_problem_response(self) -> None:
        assert World().client().get("/api/v1/nothing").content_type == "application/problem+json"


def test_unchanged_answer_is_304(monkeypatch: pytest.MonkeyPatch) -> None:
    client = World().client()
    tag = client.get("/api/v1/operators").headers["ETag"]
    assert client.get("/api/v1/operators", headers={"If-None-Match": tag}).status_code == 304


class TestMetrics:
    def test_metrics_expose_settings_advice_and_schedule(self) -> None:
        world = World(targets=[target("one", failures=2, failures_total=5)])
        world.analysed("one", qps=FleetKnob(direction=Direction.NO_NUMBER, current=None, value=None))
        world.store.add_failure("two", NOW, failure())
        samples = read_metrics(world)
        assert samples["kuberay_advisor_current", "concurrency", "one"] == 1.0
        assert samples["kuberay_advisor_current", "burst", "one"] == 200.0
        assert ("kuberay_advisor_current", "cpu_cores", "one") not in samples
        assert samples["kuberay_advisor_recommended", "concurrency", "one"] > 1.0
        assert samples["kuberay_advisor_recommended_direction", "concurrency", "one"] == 1.0
        assert ("kuberay_advisor_recommended_direction", "one", "qps") not in samples
        assert samples["kuberay_advisor_finding", "critical", "one", "workers-saturated"] == 1.0
        assert samples["kuberay_advisor_analysis_last_success_timestamp_seconds", "one"] == NOW - 60.0
        assert samples["kuberay_advisor_analysis_duration_seconds", "one", "prometheus"] == 1.25
        assert samples["kuberay_advisor_analysis_failures_in_a_row", "one", "prometheus"] == 2.0
        assert samples["kuberay_advisor_analysis_errors_total", "one", "prometheus"] == 5.0

    def test_metrics_expose_known_cpu_and_memory_limits(self) -> None:
        world = World()
        cpu = FleetKnob(direction=Direction.RAISE, current=0.5, value=2.0)
        memory = FleetKnob(direction=Direction.KEEP, current=2.0**30, value=2.0**30)
        world.analysed("one", cpu_cores=cpu, memory_bytes=memory)
        samples = read_metrics(world)
        assert samples["kuberay_advisor_current", "cpu_cores", "one"] == 0.5
        assert samples["kuberay_advisor_recommended", "cpu_cores", "one"] == 2.0
        assert samples["kuberay_advisor_recommended_direction", "memory_bytes", "one"] == 0.0

    def test_metrics_expose_every_finding_of_the_last_report(self) -> None:
        world = World()
        found = (
            FleetFinding(code=FindingCode.HOT_KEY, severity=Severity.CRITICAL, lost_ratio=0.75),
            FleetFinding(code=FindingCode.CPU_LIMITED, severity=Severity.WARNING, lost_ratio=0.125),
        )
        world.analysed("new", findings=(*found, found[0]))
        world.analysed("new", findings=found)
        world.analysed("old", findings=())
        samples = read_metrics(world)
        names = ("kuberay_advisor_finding", "kuberay_advisor_finding_lost_time_ratio")
        assert {key: value for key, value in samples.items() if key[0] in names} == {
            (names[0], "critical", "hot-key", "new"): 1.0,
            (names[0], "cpu-limited", "new", "warning"): 1.0,
            (names[0], "critical", "old", "workers-saturated"): 1.0,
            (names[1], "critical", "hot-key", "new"): 0.75,
            (names[1], "cpu-limited", "new", "warning"): 0.125,
        }

    @pytest.mark.parametrize("wanted", ["", "application/openmetrics-text; version=1.0.0"])
    def test_cache_does_not_change_the_metrics(self, wanted: str) -> None:
        world = World(targets=[target("one")])
        names = ("one", "two", 'a "b"\\ {x="y"}\n# HELP kuberay_advisor_finding \r\u00e9')
        before = world.client()
        for name in (*names, "one"):
            world.analysed(name, NOW - 30.0)
            answers = [client.get("/metrics", headers={"Accept": wanted}).data for client in (before, world.client())]
            assert answers[0] == answers[1]
            assert answers[0].count(b"last_success_timestamp_seconds{") == len(world.store.statuses())

    def test_forecast_metrics_have_quantiles_or_bounds(self) -> None:
        world = World()
        for name, is_simulated in (("twin", True), ("form", False)):
            forecast = FleetForecast(then=2.0, low=1.0, high=9.0, simulated=is_simulated)
            world.analysed(name, queue_wait_forecast=forecast)
        world.analysed("none", queue_wait_forecast=None)
        samples = read_metrics(world)
        name = "kuberay_advisor_predicted_queue_wait_seconds"
        assert {key[1:]: value for key, value in samples.items() if key[0] == name} == {
            ("0.1", "twin"): 1.0,
            ("0.5", "twin"): 2.0,
            ("0.9", "twin"): 9.0,
            ("0", "form"): 1.0,
            ("1", "form"): 9.0,
        }

    def test_prediction_error_is_from_the_last_measured_change(self) -> None:
        watched = Watched()
        watched.sees(NOW - 3600.0, before())
        (predicted,) = (
            prediction for prediction in before().predictions if prediction.quantity == "queue_wait_seconds_mean"
        )
        for time, begin in ((NOW - 1800.0, NOW - 1800.0), (NOW - 60.0, NOW - 600.0)):
            watched.sees(time, advised(begin, wait_seconds=2.0 * predicted.then))
        world = watched.world()
        world.store.set_outcome(world.store.add_change("other", NOW, "qps", 1.0, 2.0), None, b"{}")
        errors = {
            key[1:]: value for key, value in read_metrics(world).items() if key[0].endswith("prediction_error_ratio")
        }
        assert errors["one", "queue_wait_seconds_mean"] == pytest.approx(1.0)
        assert all("one" in key for key in errors)

    def test_probes_pass_before_the_first_report(self) -> None:
        """A first report depends on other services."""
        client = World().client()
        assert (client.get("/healthz").status_code, client.get("/readyz").status_code) == (200, 200)


class TestWhatIf:
    PATH = "/api/v1/operators/one/what-if"

    def test_whatif_is_accepted_and_polled_to_its_result(self) -> None:
        whatifs, begun = make_fake_runner(JobQueueRules(), ManualClock())
        world = WhatIfWorld(whatifs=whatifs)
        world.watched()
        whatifs.start()
        client = world.client()
        answer = client.post(self.PATH, json={"concurrency": 4, "cpu_limit_cores": None})
        assert answer.status_code == HTTPStatus.ACCEPTED
        address = answer.headers["Location"]
        until(lambda: begun)
        assert client.get(address).json["phase"] == "running"
        begun[0].finish()
        until(lambda: client.get(address).json["phase"] == "done")
        found = client.get(address).json
        assert whatifs.stop(HANG_SECONDS)
        assert_matches_schema("/api/v1/what-ifs/{run}", found)
        assert found is not None
        assert found["asked"] == {"concurrency": 4, "qps": 100.0, "burst": 200, "cpu_limit_cores": None}
        assert [cell["concurrency"] for cell in found["answer"]["cells"]] == [1, 4]
        assert client.post(self.PATH, json={"concurrency": 4}).headers["Location"] == address
        assert "With 4 workers" in client.get(found["page"]).text

    def test_delete_cancels_a_whatif(self) -> None:
        whatifs, begun = make_fake_runner(JobQueueRules(), ManualClock())
        world = WhatIfWorld(whatifs=whatifs)
        world.watched()
        whatifs.start()
        client = world.client()
        address = client.post(self.PATH, json={"qps": -1}).headers["Location"]
        until(lambda: begun)
        assert client.delete(address).status_code == HTTPStatus.NO_CONTENT
        until(lambda: begun[0].is_ended)
        assert client.get(address).json["phase"] == "cancelled"
        assert client.delete(address, headers={"Origin": "http://evil.example"}).status_code == HTTPStatus.FORBIDDEN
        assert client.delete("/api/v1/what-ifs/none").status_code == HTTPStatus.NOT_FOUND
        assert whatifs.stop(HANG_SECONDS)

    @pytest.mark.parametrize(
        ("body", "status", "detail"),
        [
            ({"concurrency": 0}, 400, "concurrency ... 1 to 1000"),
            ({"concurrency": "4"}, 400, "`int` ... `$.concurrency`"),
            ({"workers": 4}, 400, "`workers`"),
            ({"qps": 1e9, "burst": 0}, 400, "qps ... 0.1 to 100000 ... off ... burst"),
        ],
    )
    def test_invalid_whatif_settings_are_a_problem_response(self, body: object, status: int, detail: str) -> None:
        world = WhatIfWorld(whatifs=make_fake_runner(JobQueueRules(), ManualClock())[0])
        world.watched()
        answer = world.client().post(self.PATH, json=body)
        assert (answer.status_code, answer.content_type) == (status, "application/problem+json")
        assert json.loads(answer.data)["detail"] == Mentions(detail)

    def test_refused_whatif_requests_have_their_status_codes(self) -> None:
        world = WhatIfWorld(whatifs=make_fake_runner(JobQueueRules(), ManualClock(), per_minute=1)[0])
        world.watched()
        world.analysed("idle")
        client = world.client()
        assert client.post(self.PATH, data={"concurrency": "4"}).status_code == HTTPStatus.UNSUPPORTED_MEDIA_TYPE
        assert client.post("/api/v1/operators/none/what-if", json={}).status_code == HTTPStatus.NOT_FOUND
        assert client.post("/api/v1/operators/idle/what-if", json={}).status_code == HTTPStatus.CONFLICT
        assert client.post(self.PATH, json={}).status_code == HTTPStatus.ACCEPTED
        answer = client.post(self.PATH, json={"burst": 5})
        assert (answer.status_code, answer.headers["Retry-After"]) == (HTTPStatus.TOO_MANY_REQUESTS, "60")
        assert answer.content_type == "application/problem+json"

    def test_disabled_whatif_is_a_conflict(self) -> None:
        world = WhatIfWorld()
        world.watched()
        assert world.client().post(self.PATH, json={}).status_code == HTTPStatus.CONFLICT
        assert world.client().get("/api/v1/what-ifs/x").status_code == HTTPStatus.NOT_FOUND
