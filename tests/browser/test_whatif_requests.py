from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, Page, expect

from advisor.analysis.whatif.job_queue import JobQueueRules
from fakes.waiting import HANG_SECONDS, until
from tests.browser.chromium import Watch, open_page, save_screenshot, serve_app
from tests.service.web.whatif_requests import FakeWorker, ManualClock, WhatIfWorld, make_fake_runner, results

pytestmark = pytest.mark.long

Stage = tuple[WhatIfWorld, list[FakeWorker]]


@pytest.fixture
def stage() -> Iterator[Stage]:
    """A watched operator, and a what-if runner with fake processes."""
    whatifs, begun = make_fake_runner(JobQueueRules(at_a_time=1, most_waiting=1), ManualClock())
    world = WhatIfWorld(whatifs=whatifs)
    world.watched()
    whatifs.start()
    results()
    yield world, begun
    assert whatifs.stop(HANG_SECONDS)


def submit_form(page: Page, workers: str) -> None:
    page.locator("input[name=concurrency]").fill(workers)
    page.locator("form.ask button").click()
    page.wait_for_url("**/what-if/one?*")


def test_forecast_appears_without_reload_even_when_paused(browser: Browser, stage: Stage) -> None:
    world, begun = stage
    watch = Watch()
    with serve_app(world.app()) as address, open_page(browser, watch, base_url=address) as page:
        page.goto("/what-if/one")
        page.get_by_role("button", name="Pause").click()
        tables = page.locator("main table")
        before = tables.all_text_contents()
        submit_form(page, "4")
        until(lambda: begun)
        page.evaluate("window.marked = true")
        begun[0].finish()
        expect(page.locator("svg.heat").first).to_be_visible()
        assert tables.all_text_contents() != before
        assert page.evaluate("window.marked") is True
        expect(page.locator("meta[name=advisor-refresh][data-goes-on]")).to_have_count(0)
        for theme, width in (("light", 360), ("dark", 1440)):
            page.emulate_media(color_scheme=theme)
            page.set_viewport_size({"width": width, "height": 900})
            assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), width
            save_screenshot(page, f"what-if-answered-{theme}-{width}")
        assert page.evaluate("window.violations") == []
    assert watch.said == []


def test_form_works_without_scripts(browser: Browser, stage: Stage) -> None:
    world, begun = stage
    with (
        serve_app(world.app()) as address,
        open_page(browser, Watch(), base_url=address, java_script_enabled=False) as page,
    ):
        page.goto("/what-if/one")
        submit_form(page, "4")
        until(lambda: begun)
        begun[0].finish()
        expect(page.locator("svg.heat").first).to_be_visible()


def test_advised_forecast_starts_by_itself_and_back_leaves_the_page(browser: Browser, stage: Stage) -> None:
    world, begun = stage
    with serve_app(world.app()) as address, open_page(browser, Watch(), base_url=address) as page:
        page.goto("/operators/one")
        page.goto("/what-if/one")
        page.wait_for_url("**/what-if/one?*")
        until(lambda: begun)
        begun[0].finish()
        expect(page.locator("svg.heat").first).to_be_visible()
        page.locator("svg.heat a").last.click()
        expect(page.locator("#cell table")).to_be_visible()
        assert page.evaluate("window.violations") == []
        page.go_back()
        page.go_back()
        assert page.url.endswith("/operators/one")
