"""The change log: settings changes, their predictions and their measured effect."""

import json
import logging
from pathlib import Path

import msgspec
import pytest

from advisor.model.formatting import format_value
from advisor.model.results.comparison import ChangeState, Outcome
from advisor.service.configuration.settings import load_config
from advisor.service.server import Advisor
from advisor.service.state.change_wording import explain_verdict
from advisor.service.store.store import Store
from fakes.reports import example
from fakes.service.running_service import NOW, World
from tests.analysis.report_examples import after_ten, shift_report
from tests.messages import Mentions
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.pages import page
from tests.service.web.setting_changes import BEGIN, RULES, Watched, advised, before, quiet

SEEN = BEGIN + 300.0
LATER = SEEN + 600.0


def apply_advice(watched: Watched | None = None) -> Watched:
    """Raise the workers to four, as advised; nothing is measured yet."""
    found = watched or Watched()
    found.sees(BEGIN, before())
    found.sees(SEEN, advised(SEEN - 30.0))
    return found


class TestFollowing:
    def test_advised_change_is_predicted_then_measured(self) -> None:
        watched = apply_advice()
        (change,) = watched.changes()
        assert [(setting.setting, setting.before, setting.after) for setting in change.settings] == [
            ("concurrency", 1.0, 4.0)
        ]
        assert (change.time, change.state, change.measured) == (SEEN, ChangeState.SETTLING, None)
        assert change.predicted is not None
        assert change.predicted.reason == ""
        assert change.predicted.predictions == example().predictions

        watched.sees(SEEN + 300.0, advised(SEEN - 30.0))  # it began before the settings were known to hold
        assert watched.changes()[0].state is ChangeState.SETTLING
        watched.sees(LATER + 300.0, advised(LATER))
        watched.sees(LATER + 600.0, advised(LATER + 300.0, wait_seconds=7.0))
        (change,) = watched.changes()
        assert change.state is ChangeState.MEASURED
        assert change.measured is not None
        assert change.measured.time == LATER + 300.0
        checks = {prediction.quantity: prediction for prediction in change.measured.comparison.predictions}
        assert checks["queue_wait_seconds_mean"].measured == 3.0

    def test_settings_changed_together_are_one_change(self) -> None:
        watched = Watched()
        watched.sees(BEGIN, before())
        after = advised(SEEN, workers=2.0)
        knob = msgspec.structs.replace(after.advice.qps, current=50.0)
        setting = msgspec.structs.replace(after.settings.qps, value=50.0)
        watched.sees(
            SEEN,
            msgspec.structs.replace(
                after,
                advice=msgspec.structs.replace(after.advice, qps=knob),
                settings=msgspec.structs.replace(after.settings, qps=setting),
            ),
        )
        (change,) = watched.changes()
        assert [setting.setting for setting in change.settings] == ["concurrency", "qps"]
        assert change.predicted is not None
        assert change.predicted.reason == Mentions("QPS ... is 50 ... advised 100")

    def test_cpu_limit_change_is_logged(self) -> None:
        watched = Watched()
        for time, cores in ((BEGIN, 0.5), (SEEN, 2.0)):
            knob = msgspec.structs.replace(example().advice.cpu_cores, current=cores, value=cores)
            advice = msgspec.structs.replace(example().advice, cpu_cores=knob)
            watched.sees(time, msgspec.structs.replace(before(time - 100.0), advice=advice))
        (change,) = watched.changes()
        assert [(setting.setting, setting.before, setting.after) for setting in change.settings] == [
            ("cpu_cores", 0.5, 2.0)
        ]

    def test_verdict_waits_for_a_similar_load(self) -> None:
        watched = apply_advice()
        watched.sees(LATER, quiet(LATER - 100.0))
        watched.sees(LATER + 3000.0, quiet(LATER + 2900.0))
        (change,) = watched.changes()
        assert (change.state, change.outcome) == (ChangeState.SETTLING, None)
        assert explain_verdict(change) == Mentions("waits for a similar load ... 100 RayClusters")
        watched.sees(LATER + 3600.0, advised(LATER + 3500.0))
        assert watched.changes()[0].outcome is Outcome.BETTER

    def test_load_that_has_left_the_reports_before_a_change_is_remembered(self) -> None:
        watched = Watched()
        watched.sees(BEGIN - 40_000.0, before(BEGIN - 40_100.0))
        for time in (BEGIN - 20_000.0, BEGIN):
            watched.sees(time, quiet(time - 100.0, workers=1.0))
        watched.sees(SEEN, quiet(SEEN - 30.0))
        watched.sees(LATER, quiet(LATER - 100.0))
        assert watched.changes()[0].outcome is None
        watched.sees(LATER + 600.0, advised(LATER + 500.0))
        assert watched.changes()[0].outcome is Outcome.BETTER

    @pytest.mark.long
    def test_change_from_a_release_without_loads_is_judged_by_its_figures(self) -> None:
        watched = Watched()
        watched.sees(BEGIN, msgspec.structs.replace(before(), load_delays=()))
        watched.sees(SEEN, shift_report(after_ten(), SEEN - 30.0))
        watched.sees(LATER, shift_report(after_ten(), LATER - 60.0))
        (change,) = watched.changes()
        assert change.outcome is Outcome.BETTER
        assert explain_verdict(change) == Mentions("time until ready ... 24 s before ... 7.26 s after")

    def test_unsettled_change_is_overtaken_by_the_next(self) -> None:
        watched = apply_advice()
        watched.sees(LATER, advised(SEEN + 60.0, workers=8.0))
        watched.sees(LATER + 600.0, advised(LATER + 300.0, workers=8.0, wait_seconds=1.0))
        second, first = watched.changes()
        assert (first.state, first.following, first.measured) == (ChangeState.OVERTAKEN, LATER, None)
        assert (second.state, second.following) == (ChangeState.MEASURED, None)
        assert second.predicted is not None
        assert second.predicted.time == SEEN

    def test_change_is_given_up_after_a_week(self) -> None:
        watched = apply_advice()
        watched.now = SEEN + RULES.watch_seconds + 1.0
        assert watched.changes()[0].state is ChangeState.NOT_MEASURED
        watched.sees(watched.now, advised(watched.now - 60.0))
        assert watched.changes()[0].state is ChangeState.NOT_MEASURED

    def test_pending_change_survives_a_restart(self, tmp_path: Path) -> None:
        path = tmp_path / "history.db"
        with Store.open(path, now=NOW) as store:
            apply_advice(Watched(store=store))
        with Store.open(path, now=NOW) as store:
            with store._connections.write() as connection:
                connection.execute("DELETE FROM reports WHERE time < ?", (SEEN,))
            Watched(store=store).sees(LATER, advised(LATER - 60.0))
        with Store.open(path, now=NOW) as store:
            (change,) = Watched(store=store).changes()
            assert change.state is ChangeState.MEASURED
            assert change.measured is not None
            assert change.measured.comparison.outcome is Outcome.BETTER

    def test_change_is_logged_despite_damaged_earlier_report(self, caplog: pytest.LogCaptureFixture) -> None:
        watched = Watched()
        watched.sees(BEGIN, before())
        with watched.store._connections.write() as connection:
            connection.execute("UPDATE documents SET data = x'00'")
        with caplog.at_level(logging.WARNING):
            watched.sees(SEEN, advised(SEEN))
        (change,) = watched.changes()
        assert (change.predicted, change.state) == (None, ChangeState.SETTLING)
        assert any(message == Mentions("prediction ... cannot be read") for message in caplog.messages)
        watched.sees(LATER, advised(LATER - 60.0))
        assert watched.changes()[0].measured is None
        assert "could not be read" in page(watched.world(), "/changes/one").text

    def test_damaged_prediction_is_logged_and_skipped(self, caplog: pytest.LogCaptureFixture) -> None:
        watched = apply_advice()
        with watched.store._connections.write() as connection:
            connection.execute("UPDATE changes SET predicted = x'00'")
        with caplog.at_level(logging.WARNING):
            watched.sees(LATER, advised(LATER - 60.0))
        assert any(message == Mentions("row 1 ... changes ... one") for message in caplog.messages)
        assert [change.predicted for change in watched.changes()] == [None]
        assert len(watched.store.reports("one")) == 3

    def test_outcome_in_unknown_format_is_ignored(self) -> None:
        watched = apply_advice()
        watched.store.set_outcome(watched.changes()[0].id, b"{}", b"[]")
        (change,) = watched.changes()
        assert (change.predicted, change.measured) == (None, None)


class TestPage:
    def test_measured_change_shows_prediction_and_measurement(self) -> None:
        watched = apply_advice()
        watched.sees(LATER, advised(LATER - 60.0))
        seen = page(watched.world(), "/changes/one")
        (change,) = watched.changes()
        assert f"#change-{change.id}" in seen.hrefs()
        assert f"change-{change.id}" in {found.get("id") for _, found in seen.elements}
        assert "concurrency 1 → 4" in seen.text
        wait = next(found for found in change.predicted.predictions if found.quantity == "queue_wait_seconds_mean")
        assert f"{format_value(wait.then, 'seconds')} at best" in seen.text
        assert [row[0] for row in seen.rows if "100 RayClusters" in row[2]] == ["before", "after"]
        assert [found["class"] for tag, found in seen.elements if tag == "svg"]
        assert change.predicted is not None
        assert change.measured is not None
        assert f"/compare?a={change.predicted.report}&b={change.measured.report}" in seen.hrefs()

    def test_settling_change_shows_its_prediction(self) -> None:
        text = page(apply_advice().world(), "/changes/one").text
        assert "waits for a similar load" in text
        assert "at best" in text
        assert "80 %" not in text

    @pytest.mark.parametrize("is_simulated", [False, True])
    def test_only_simulated_runs_give_an_interval(self, *, is_simulated: bool) -> None:
        watched, report = Watched(), before()
        proven = (msgspec.structs.replace(made, simulated=is_simulated, condition="") for made in report.predictions)
        watched.sees(BEGIN, msgspec.structs.replace(report, predictions=tuple(proven)))
        for time in (SEEN, LATER):
            watched.sees(time, advised(time - 30.0))
            text = page(watched.world(), "/changes/one").text
            assert ("80 % interval" if is_simulated else "range") in text
            assert is_simulated or "80 %" not in text

    @pytest.mark.parametrize("condition", ["", "if writes stay at 27 ms"])
    def test_best_case_has_no_interval_to_draw_or_to_judge_by(self, condition: str) -> None:
        watched, report = Watched(), before()
        predictions = (
            msgspec.structs.replace(made, condition=condition, is_range=False) for made in report.predictions
        )
        watched.sees(BEGIN, msgspec.structs.replace(report, predictions=tuple(predictions)))
        for time in (SEEN, LATER):
            watched.sees(time, advised(time - 30.0))
        seen = page(watched.world(), "/changes/one")
        classes = {found.get("class") for _, found in seen.elements}
        assert {"was", "is"} <= classes
        assert ("between" in classes, "Bracket" in seen.text, "as predicted" in seen.text) == (not condition,) * 3

    def test_unadvised_change_is_shown_as_not_predicted(self) -> None:
        watched = Watched()
        watched.sees(BEGIN, before())
        watched.sees(SEEN, shift_report(after_ten(), SEEN))
        reason = "is 10 instead of the advised 4"
        assert reason in page(watched.world(), "/changes/one").text
        watched.sees(LATER, shift_report(after_ten(), LATER))
        text = page(watched.world(), "/changes/one").text
        assert reason in text
        assert "better" in text

    def test_page_explains_every_change_state(self) -> None:
        watched = apply_advice()
        watched.sees(LATER, quiet(LATER - 60.0))
        assert "waits for a similar load" in page(watched.world(), "/changes/one").text
        watched.sees(LATER + 300.0, advised(LATER, workers=8.0))
        assert "Another change followed" in page(watched.world(), "/changes/one").text
        watched.now = LATER + 2 * RULES.watch_seconds
        assert "within a week" in page(watched.world(), "/changes/one").text

    def test_no_changes_give_an_empty_page_and_no_section(self) -> None:
        world = World()
        world.analysed("one")
        assert "No change" in page(world, "/changes/one").text
        assert "changes" not in {found.get("id") for _, found in page(world, "/operators/one").elements}

    def test_unknown_operator_is_404(self) -> None:
        assert "operator 'x' is unknown" in page(World(), "/changes/x", 404).text.lower()

    def test_operator_page_links_to_its_changes(self) -> None:
        seen = page(apply_advice().world(), "/operators/one")
        assert "/changes/one" in seen.hrefs()
        assert "awaits a similar load" in seen.text


class TestApi:
    def test_changes_are_paginated_newest_first(self) -> None:
        watched = apply_advice()
        watched.sees(LATER, advised(LATER - 60.0))
        watched.sees(LATER + 300.0, advised(LATER + 200.0, workers=8.0))
        client, address, states = watched.world().client(), "/api/v1/operators/one/changes?limit=1", []
        while address:
            answer = client.get(address).json
            assert answer is not None
            assert_matches_schema("/api/v1/operators/{name}/changes", answer)
            states += [(change["state"], change["next_change"]) for change in answer["changes"]]
            address = answer["next"]
        assert states == [("settling", None), ("measured", LATER + 300.0)]

    def test_unknown_operator_is_404(self) -> None:
        assert World().client().get("/api/v1/operators/none/changes").status_code == 404

    def test_api_and_page_export_have_the_same_changes(self) -> None:
        client = apply_advice().world().client()
        answer = client.get("/api/v1/operators/one/changes").json
        assert answer is not None
        assert json.loads(client.get("/changes/one?export=json").data)["data"]["changes"] == answer["changes"]


@pytest.mark.parametrize(("interval", "expected"), [("5s", 5.0), ("5m", RULES.settle_seconds)])
def test_settle_time_is_at_most_one_analysis_interval(interval: str, expected: float, tmp_path: Path) -> None:
    flags = {"listen.port": 0, "schedule.interval": interval, "store.path": str(tmp_path / "history.db")}
    advisor = Advisor(load_config(None, {}, flags))
    try:
        assert advisor.sink.changes.rules.settle_seconds == expected
    finally:
        advisor.stop()
