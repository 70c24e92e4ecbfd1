import json
import re
from collections.abc import Iterator
from dataclasses import replace
from urllib.parse import parse_qs, urlsplit

import msgspec
import pytest

from advisor.analysis.whatif.candidate_settings import make_axes_around, parse_candidate
from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.analysis.whatif.process import ProgressMessage, ResultMessage
from advisor.analysis.whatif.runner import WhatIfRunner
from advisor.analysis.whatif.scenario import encode_snapshot
from advisor.model.advice import Direction
from advisor.model.results.fleet import FleetKnob
from advisor.service.store.store import Store
from fakes.service.running_service import NOW
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.service.web.pages import ParsedPage
from tests.service.web.whatif_form import FOUR, PATH, RULES, get_page, post_form, refreshes, submit_form
from tests.service.web.whatif_requests import (
    TINY,
    FakeWorker,
    ManualClock,
    WhatIfWorld,
    make_fake_runner,
    make_snapshot,
    results,
)


@pytest.fixture
def stage() -> Iterator[tuple[WhatIfWorld, list[FakeWorker]]]:
    """A watched operator, and a what-if runner with fake processes."""
    whatifs, begun = make_fake_runner(RULES, ManualClock())
    world = WhatIfWorld(whatifs=whatifs)
    world.watched()
    whatifs.start()
    yield world, begun
    assert whatifs.stop(HANG_SECONDS)


Stage = tuple[WhatIfWorld, list[FakeWorker]]


def get_form_values(page: ParsedPage) -> dict[str, str | None]:
    return {
        str(found["name"]): found["value"] for tag, found in page.elements if tag == "input" and "type" not in found
    }


class TestForm:
    def test_form_is_prefilled_with_the_advice(self, stage: Stage) -> None:
        world, _ = stage
        page = get_page(world.client(), PATH)
        advised = get_form_values(page)
        assert int(advised["concurrency"] or "") > 1
        assert (advised["qps"], advised["burst"], advised["cpu"]) == ("100", "200", "0.44")
        assert "CPU limit not known" in page.text
        assert "CPU limit off" not in page.text
        link = next(href for href in page.hrefs() if "concurrency=1&" in href)
        assert get_form_values(get_page(world.client(), link))["concurrency"] == "1"
        assert not refreshes(page)
        assert re.search(r"observed until \S+ \d\d:\d\d:\d\d UTC, 60 s ago", page.text)
        labels = [tag for tag, _ in page.elements if tag == "label"]
        assert len(labels) == 4

    def test_operator_and_whatif_pages_link_to_each_other(self, stage: Stage) -> None:
        world, _ = stage
        assert PATH in get_page(world.client(), "/operators/one").navigation()
        assert "/operators/one" in get_page(world.client(), PATH).navigation()
        assert "is unknown" in get_page(world.client(), "/what-if/nobody", 404).text.lower()

    def test_invalid_values_return_the_form_with_errors(self, stage: Stage) -> None:
        world, begun = stage
        given = {"concurrency": "<b>0</b>", "qps": "fast", "burst": "5", "cpu": ""}
        answer = post_form(world.client(), given)
        assert answer.status_code == 400
        page = ParsedPage(answer.text)
        assert get_form_values(page) == given
        assert "from 1 to 1000." in page.text
        assert page.text == Mentions("0.1 to 100000 ... off")
        wrong = [found for tag, found in page.elements if tag == "input" and found.get("aria-invalid")]
        assert [field["name"] for field in wrong] == ["concurrency", "qps"]
        assert all(str(field["aria-describedby"]).endswith("-wrong") for field in wrong)
        assert not begun

    def test_missing_load_is_explained_without_a_form(self) -> None:
        whatifs, begun = make_fake_runner(RULES, ManualClock())
        world = WhatIfWorld(whatifs=whatifs)
        world.analysed("one")
        assert "next analysis" in get_page(world.client(), PATH).text
        world.store.set_whatif_snapshot("one", NOW, None, "the samples carry no load: missing QPS")
        page = get_page(world.client(), PATH)
        assert page.text == Mentions("No load ... missing QPS")
        assert "version and args" in page.text
        assert "form" not in {tag for tag, _ in page.elements}
        answer = post_form(world.client(), FOUR)
        assert answer.status_code == 409
        assert "missing QPS" in answer.text
        assert not begun

    def test_snapshot_in_unknown_format_is_unusable(self) -> None:
        world = WhatIfWorld(whatifs=make_fake_runner(RULES, ManualClock())[0])
        world.analysed("one")
        world.store.set_whatif_snapshot("one", NOW, b'{"form": 7}')
        assert "cannot be read" in get_page(world.client(), PATH).text

    def test_earlier_load_is_used_with_a_note(self, stage: Stage) -> None:
        world, _ = stage
        world.store.set_whatif_snapshot("one", NOW, None, "the operator was idle")
        assert get_page(world.client(), PATH).text == Mentions("earlier one ... operator was idle")

    def test_settings_changed_since_the_load_are_noted(self, stage: Stage) -> None:
        world, _ = stage
        knob = FleetKnob(direction=Direction.KEEP, current=4.0, value=4.0)
        world.analysed("one", NOW - 1.0, concurrency=knob)
        assert get_page(world.client(), PATH).text == Mentions("Concurrency was 1 ... is 4 now")

    def test_result_warns_about_settings_changed_after_the_run(self, stage: Stage) -> None:
        world, begun = stage
        address = submit_form(world.client(), FOUR)
        until(lambda: begun)
        begun[0].finish()
        until(lambda: not refreshes(get_page(world.client(), address)))
        assert "Concurrency was" not in get_page(world.client(), address).text
        point = replace(make_snapshot().point, settings=replace(make_snapshot().settings, concurrency=4))
        changed = msgspec.structs.replace(make_snapshot(), point=point)
        world.store.set_whatif_snapshot("one", NOW - 1.0, encode_snapshot(changed))
        world.analysed("one", NOW - 1.0, concurrency=FleetKnob(direction=Direction.KEEP, current=4.0, value=4.0))
        assert get_page(world.client(), address).text == Mentions("Concurrency was 1 ... is 4 now")

    def test_disabled_whatif_names_the_setting(self) -> None:
        world = WhatIfWorld()
        world.watched()
        assert "whatif.at_a_time is 0" in get_page(world.client(), PATH).text
        assert post_form(world.client(), FOUR).status_code == 409
        assert post_form(world.client(), {"do": "cancel", "run": "x"}).status_code == 409


class TestRun:
    def test_real_run_predicts_less_wait_with_more_workers(self) -> None:
        whatifs = WhatIfRunner(JobQueueRules(limit_seconds=300.0), TINY)
        world = WhatIfWorld(whatifs=whatifs)
        world.watched()
        whatifs.start()
        client = world.client()
        address = submit_form(client, {"concurrency": "4", "qps": "", "burst": "", "cpu": "", "do": "run"})
        assert refreshes(get_page(client, address))
        until(lambda: not refreshes(get_page(client, address)), 150.0)
        page = get_page(client, address)
        found = json.loads(client.get(f"{address}&export=json").data)["data"]["what_if"]
        assert whatifs.stop(HANG_SECONDS)
        waits = [
            next(
                estimate["value"] for estimate in cell["estimates"] if estimate["quantity"] == "queue_wait_seconds_mean"
            )
            for cell in found["answer"]["cells"]
        ]
        assert waits[1] < 0.5 * waits[0]
        assert found["phase"] == "done"
        assert re.search(r"4 workers, QPS 100 .*burst 200, .*operator delay .* between \d", page.text)
        assert re.search(r"mean queue wait\s*8\.31 s\s*8\.\d+ s.*-\d\d%", page.text, re.DOTALL)
        pictures = [found["class"] for tag, found in page.elements if tag == "svg"]
        assert any("heat" in str(picture) for picture in pictures)
        assert pictures.count("chart") == 4
        marked = {word for tag, element in page.elements if tag == "rect" for word in str(element["class"]).split()}
        assert {"heat-now", "heat-asked"} <= marked
        assert get_form_values(page)["concurrency"] == "4"

    def test_running_page_refreshes_and_shows_partial_results(self, stage: Stage) -> None:
        world, begun = stage
        client = world.client()
        address = submit_form(client, FOUR)
        until(lambda: "Simulating: starting." in get_page(client, address).text)
        begun[0].words.put(ProgressMessage(text="calibrating on one"))
        until(lambda: "Simulating: calibrating on one." in get_page(client, address).text)
        begun[0].words.put(ResultMessage(result=results()[0]))
        until(lambda: "With 4 workers" in get_page(client, address).text)
        page = get_page(client, address)
        assert refreshes(page)
        assert "by concurrency and QPS" not in page.text
        begun[0].finish()
        until(lambda: not refreshes(get_page(client, address)))
        assert "by concurrency and QPS" in get_page(client, address).text
        assert submit_form(client, FOUR) == address
        assert len(begun) == 1

    @pytest.mark.parametrize("is_assumed", [False, True])
    def test_an_assumed_capacity_gets_a_warning(self, stage: Stage, *, is_assumed: bool) -> None:
        world, begun = stage
        client, answer = world.client(), results()[0]
        address = submit_form(client, FOUR)
        until(lambda: begun)
        cells = tuple(msgspec.structs.replace(cell, assumes_capacity=is_assumed) for cell in answer.cells)
        begun[0].words.put(ResultMessage(result=msgspec.structs.replace(answer, cells=cells)))
        until(lambda: "With 4 workers" in get_page(client, address).text)
        assert ("how much more" in get_page(client, address).text) is is_assumed

    def test_waiting_is_shown_and_full_queue_is_503(self, stage: Stage) -> None:
        world, begun = stage
        client = world.client()
        submit_form(client, FOUR)
        until(lambda: begun)
        address = submit_form(client, {"concurrency": "5"})
        assert "Waiting: next" in get_page(client, address).text
        answer = post_form(client, {"concurrency": "6"})
        assert (answer.status_code, answer.headers["Retry-After"]) == (503, "10")
        assert "again in 10 s" in ParsedPage(answer.text).text

    def test_cancelled_run_can_be_started_again(self, stage: Stage) -> None:
        world, begun = stage
        client = world.client()
        address = submit_form(client, FOUR)
        until(lambda: begun)
        page = get_page(client, address)
        run = next(found["value"] for tag, found in page.elements if found.get("name") == "run")
        assert submit_form(client, {"do": "cancel", "run": str(run)}) == address
        page = get_page(client, address)
        assert "Cancelled." in page.text
        assert not refreshes(page)
        until(lambda: begun[0].is_ended)
        assert post_form(client, {"do": "cancel", "run": "unknown"}).status_code == 404
        world.watched("two")
        assert post_form(client, {"do": "cancel", "run": str(run)}, "/what-if/two").status_code == 404
        assert submit_form(client, FOUR) == address
        until(lambda: len(begun) == 2)

    def test_failed_run_shows_its_reason(self, stage: Stage) -> None:
        world, begun = stage
        client = world.client()
        address = submit_form(client, FOUR)
        until(lambda: begun)
        begun[0].words.put(None)
        until(lambda: not refreshes(get_page(client, address)))
        assert get_page(client, address).text == Mentions("Failed ... ended early")

    def test_run_is_abandoned_when_the_page_stops_polling(self) -> None:
        clock = ManualClock()
        whatifs, begun = make_fake_runner(RULES, clock)
        world = WhatIfWorld(whatifs=whatifs)
        world.watched()
        whatifs.start()
        client = world.client()
        address = submit_form(client, FOUR)
        until(lambda: begun)
        clock.now += 14.0
        get_page(client, address)
        clock.now += 14.0
        assert refreshes(get_page(client, address))
        clock.now += 16.0
        until(lambda: begun[0].is_ended)
        assert "this page was closed" in get_page(client, address).text
        assert whatifs.stop(HANG_SECONDS)

    def test_result_link_after_restart_offers_a_rerun(self, stage: Stage) -> None:
        world, _ = stage
        address = submit_form(world.client(), {"concurrency": "4", "qps": "off", "cpu": "0.5"})
        whatifs, begun = make_fake_runner(RULES, ManualClock())
        world.whatifs = whatifs
        client = world.client()
        page = get_page(client, address)
        assert "not stored" in page.text
        assert get_form_values(page) == {"concurrency": "4", "qps": "off", "burst": "", "cpu": "0.5"}
        given = {name: text or "" for name, text in get_form_values(page).items()}
        assert submit_form(client, given) == address
        assert "not stored any more" not in get_page(client, address).text
        assert not begun

    def test_link_without_run_id_finds_the_run_by_settings(self, stage: Stage) -> None:
        world, _ = stage
        client = world.client()
        submit_form(client, FOUR)
        assert refreshes(get_page(client, f"{PATH}?concurrency=4"))
        assert not refreshes(get_page(client, f"{PATH}?concurrency=5"))
        assert get_form_values(get_page(client, f"{PATH}?concurrency=0"))["concurrency"] == "0"

    def test_run_of_another_operator_is_not_shown(self, stage: Stage) -> None:
        world, _ = stage
        client = world.client()
        run = parse_qs(urlsplit(submit_form(client, FOUR)).query)["run"][0]
        world.watched("two")
        assert "not stored any more" in get_page(client, f"/what-if/two?run={run}").text


def test_cross_origin_and_get_requests_start_no_run(stage: Stage) -> None:
    world, begun = stage
    client = world.client()
    assert post_form(client, FOUR, Origin="http://evil.example").status_code == 403
    assert client.post(PATH, data=FOUR, headers={"Origin": "null"}).status_code == 403
    assert client.get(f"{PATH}?concurrency=4&do=run").status_code == 200
    assert client.put(PATH, data=FOUR).status_code == 405
    assert client.post(PATH, data={"concurrency": "4" * 100_000}).status_code == 413
    assert not begun


@pytest.mark.parametrize("form", ["html", "markdown", "json"])
def test_exported_result_has_no_form(stage: Stage, form: str) -> None:
    world, begun = stage
    client = world.client()
    address = submit_form(client, FOUR)
    until(lambda: begun)
    begun[0].finish()
    until(lambda: not refreshes(get_page(client, address)))
    answer = client.get(f"{address}&export={form}")
    assert answer.headers["Content-Disposition"].startswith('attachment; filename="What-if-of-one.')
    assert "<form" not in answer.text
    assert "concurrency=4" in answer.text
    assert ("With 4 workers" in answer.text) is (form != "json")


def test_damaged_snapshot_is_reported() -> None:
    world = WhatIfWorld(whatifs=make_fake_runner(RULES, ManualClock())[0], store=Store.open(None, now=NOW))
    world.watched()
    with world.store._connections.write() as connection:
        connection.execute("UPDATE bases SET data = x'00'")
    assert "is damaged" in get_page(world.client(), PATH, 200).text


def test_fixture_results_match_the_requested_settings() -> None:
    one = parse_candidate(FOUR, make_snapshot().settings)
    assert make_axes_around(make_snapshot().settings, one, (None, None), workers=2, qps_values=1).concurrency == (1, 4)
    assert [cell.concurrency for cell in results()[0].cells] == [1, 4]
