"""The pages' scripts, against a service that gets new reports and stops."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest
from playwright.sync_api import Browser, Locator, Page, expect

from advisor.analysis.fleet import summarise_report
from advisor.report.rendering.json_report import render_json
from fakes.service.running_service import NOW, World, failure, report, target
from tests.browser.chromium import Watch, open_page, serve_app
from tests.report.hostile import hostile

PERIOD_MS: Final = 31_000
HOSTILE: Final = [
    "<script>alert(1)</script>",
    '"><img src=x onerror=alert(1)>',
    "\u202egnp.exe",
    "n" * 253,
    "\N{CAT FACE} & Söhne",
    "{{7*7}}{% x %}",
]


@contextmanager
def visit(browser: Browser, world: World, path: str, **options: Any) -> Iterator[Page]:
    """Open a page; on exit, assert no errors and no policy violations."""
    watch = Watch()
    with serve_app(world.app()) as address, open_page(browser, watch, base_url=address, **options) as page:
        page.clock.install()
        page.goto(path)
        yield page
        assert page.evaluate("window.violations") == []
        assert watch.said == []


def make_world(count: int = 2) -> World:
    world = World(targets=[target("one")])
    for index in range(count):
        world.analysed("one", NOW - 600.0 + 60.0 * index)
    return world


def advance_clock(page: Page, milliseconds: int = PERIOD_MS) -> None:
    page.clock.fast_forward(milliseconds)


def record_fetches(page: Page) -> list[str]:
    """Collect what scripts request from now on; the browser itself loads the icon at any time."""
    urls: list[str] = []
    page.on("request", lambda request: urls.append(request.url) if request.resource_type == "fetch" else None)
    return urls


def mark(page: Page) -> None:
    """Set a flag that a reload would clear."""
    page.evaluate("window.marked = true")


def is_marked(page: Page) -> bool:
    return page.evaluate("window.marked === true") is True


class TestTimes:
    def test_times_are_local_with_utc_in_the_title(self, browser: Browser) -> None:
        with visit(browser, make_world(), "/reports/latest/one", timezone_id="America/New_York") as page:
            time = page.locator("time").first
            expect(time).to_have_text(re.compile(r"^2026-\d\d-\d\d \d\d:\d\d:\d\d GMT-5$"))
            title = time.get_attribute("title")
            assert title is not None
            assert re.fullmatch(r"2026-\d\d-\d\d \d\d:\d\d:\d\d UTC", title)
            assert title[:13] != (time.text_content() or "")[:13]
            expect(page.locator(".zone")).to_contain_text("America/New_York")
            assert "UTC" not in page.locator("body").inner_text()
            assert "At 14:31:31 GMT-5" in page.locator("body").inner_text()

    @pytest.mark.long
    def test_times_are_utc_without_scripts(self, browser: Browser) -> None:
        with (
            serve_app(make_world().app()) as address,
            open_page(browser, Watch(), base_url=address, java_script_enabled=False) as page,
        ):
            page.goto("/reports/latest/one")
            expect(page.locator("time").first).to_have_text(re.compile(" UTC$"))
            expect(page.locator(".zone")).to_have_text("Times are UTC.")


class TestRefresh:
    def test_new_report_appears_and_keeps_scroll_focus_and_open_details(self, browser: Browser) -> None:
        world = make_world()
        with visit(browser, world, "/reports/latest/one") as page:
            mark(page)
            rows = page.locator("#history tbody tr")
            expect(rows).to_have_count(2)
            opened_one = page.locator("#findings details").first
            opened_one.locator("summary").first.click()
            page.locator("#history summary").click()
            link = page.locator("#history a").first
            link.focus()
            page.evaluate("window.scrollTo(0, 300)")
            world.analysed("one", NOW - 5.0)
            advance_clock(page)
            expect(rows).to_have_count(3)
            expect(opened_one).to_have_attribute("open", "")
            assert page.evaluate("window.scrollY") == 300
            expect(page.locator("#history a").first).to_be_focused()
            expect(page.locator(".live-chart").first).to_be_visible()
            assert is_marked(page)

    def test_first_report_adds_sections_without_reload(self, browser: Browser) -> None:
        world = World(targets=[target("one")])
        world.store.add_failure("one", NOW - 5.0, failure())
        with visit(browser, world, "/reports/latest/one") as page:
            mark(page)
            expect(page.locator("#data")).to_be_visible()
            world.analysed("one", NOW - 1.0)
            advance_clock(page)
            expect(page.locator("#advice")).to_be_visible()
            expect(page.locator(".live-chart").first).to_be_visible()
            expect(page.locator(".live-bar")).to_have_count(1)
            assert page.evaluate("document.body.firstElementChild.className") == "skip"
            assert is_marked(page)

    def test_refresh_keeps_typed_text(self, browser: Browser) -> None:
        world = make_world()
        with visit(browser, world, "/") as page:
            field = page.locator("input[name=q]")
            field.fill("tea")
            world.analysed("two", NOW - 5.0)
            with page.expect_response("**/"):
                advance_clock(page)
            expect(page.locator(".live-state")).to_be_visible()
            expect(field).to_be_focused()
            field.blur()
            advance_clock(page)
            expect(page.locator("#operators tbody tr")).to_have_count(2)
            expect(field).to_have_value("tea")

    def test_pause_stops_requests_across_pages_until_resume(self, browser: Browser) -> None:
        world = make_world()
        with visit(browser, world, "/") as page:
            page.get_by_role("button", name="Pause").click()
            expect(page.locator(".live-state")).to_contain_text("Paused")
            page.goto("/reports/latest/one")
            expect(page.locator(".live-state")).to_contain_text("Paused")
            fetches = record_fetches(page)
            world.analysed("one", NOW - 5.0)
            advance_clock(page, 10 * PERIOD_MS)
            assert fetches == []
            page.get_by_role("button", name="Resume").click()
            expect(page.locator("#history tbody tr")).to_have_count(3)
            expect(page.locator(".live-state")).to_contain_text("Live")

    def test_page_is_not_called_live_while_its_data_are_out_of_date(self, browser: Browser) -> None:
        world = make_world()
        world.now += 86_400.0
        with visit(browser, world, "/operators/one") as page:
            expect(page.locator(".live-bar")).to_have_attribute("data-state", "outdated")
            expect(page.locator(".live-state")).not_to_contain_text("Live")
            world.now = NOW
            advance_clock(page, PERIOD_MS)
            expect(page.locator(".live-state")).to_contain_text("Live")

    def test_hidden_page_stops_requests_until_visible(self, browser: Browser) -> None:
        world = make_world()
        hide = "Object.defineProperty(document, 'hidden', {value: %s, configurable: true});"
        hide += "document.dispatchEvent(new Event('visibilitychange'))"
        with visit(browser, world, "/reports/latest/one") as page:
            page.evaluate(hide % "true")
            fetches = record_fetches(page)
            world.analysed("one", NOW - 5.0)
            advance_clock(page, 10 * PERIOD_MS)
            assert fetches == []
            page.evaluate(hide % "false")
            expect(page.locator("#history tbody tr")).to_have_count(3)
            assert fetches

    def test_stopped_service_shows_notice_until_it_returns(self, browser: Browser) -> None:
        world = make_world()
        with open_page(browser, Watch()) as page:
            page.clock.install()
            with serve_app(world.app()) as address:
                page.goto(f"{address}/reports/latest/one")
                expect(page.locator(".live-bar")).to_be_visible()
            notice = page.locator(".notice")
            expect(notice).to_be_hidden()
            advance_clock(page)
            expect(notice).to_have_text(re.compile(r"not answer.*\d:\d\d"))
            expect(page.locator(".live-state")).to_contain_text("Waiting")
            expect(page.locator("#advice")).to_be_visible()
            world.analysed("one", NOW - 5.0)
            with serve_app(world.app(), port=int(address.rpartition(":")[2])):
                advance_clock(page, 4 * PERIOD_MS)
                expect(page.locator("#history tbody tr")).to_have_count(3)
                expect(notice).to_be_hidden()

    def test_refresh_with_404_shows_notice_and_keeps_content(self, browser: Browser) -> None:
        world = make_world()
        with open_page(browser, Watch()) as page, serve_app(world.app()) as address:
            page.clock.install()
            page.goto(f"{address}/reports/latest/one")
            page.route("**/reports/latest/one", lambda route: route.fulfill(status=404, body="none"))
            advance_clock(page)
            expect(page.locator(".notice")).to_contain_text("not exist")
            expect(page.locator("#advice")).to_be_visible()


@pytest.fixture(scope="class")
def charts(browser: Browser) -> Iterator[Page]:
    """An operator's page with its charts drawn."""
    with visit(browser, make_world(), "/reports/latest/one", timezone_id="Asia/Kolkata") as page:
        page.locator("#timeline summary").click()
        page.wait_for_function("() => document.querySelector('#timeline details .u-over').clientWidth > 200")
        yield page


class TestCharts:
    @staticmethod
    def chart(page: Page, title: str = "Workers: raycluster") -> Locator:
        return page.locator("figure", has=page.locator("figcaption", has_text=title))

    def test_keyboard_reads_values_and_zooms(self, charts: Page) -> None:
        figure = self.chart(charts)
        plot, readout, reset = figure.locator(".live-plot"), figure.locator(".readout span"), figure.locator("button")
        plot.focus()
        charts.keyboard.press("Home")
        expect(readout).to_have_text(re.compile(r"^2026-11-30 01:\d\d:\d\d: busy 0, configured 1$"))
        first = readout.text_content()
        charts.keyboard.press("ArrowRight")
        expect(readout).not_to_have_text(first or "")
        charts.keyboard.press("ArrowLeft")
        expect(readout).to_have_text(first or "")
        charts.keyboard.press("End")
        expect(readout).not_to_have_text(first or "")
        expect(reset).to_be_hidden()
        charts.keyboard.press("+")
        expect(reset).to_be_visible()
        charts.keyboard.press("Home")
        expect(readout).to_have_text(first or "")
        charts.keyboard.press("Escape")
        expect(reset).to_be_hidden()

    def test_pointer_reads_and_zooms_all_charts_together(self, charts: Page) -> None:
        figure, other = self.chart(charts), self.chart(charts, "Queue wait: raycluster")
        over = figure.locator(".u-over")
        over.scroll_into_view_if_needed()
        box = over.bounding_box()
        assert box is not None
        left, middle = box["x"] + box["width"] * 0.4, box["y"] + box["height"] / 2.0
        charts.mouse.move(left, middle)
        expect(figure.locator(".readout span")).to_have_text(re.compile(r"busy [\d.]+, configured 1$"))
        expect(other.locator(".readout span")).to_have_text(re.compile(r"mean [\d.]+ s, longest [\d.]+ s$"))
        charts.mouse.down()
        charts.mouse.move(left + 60.0, middle, steps=4)
        charts.mouse.up()
        expect(figure.locator("button")).to_be_visible()
        expect(other.locator("button")).to_be_visible()
        figure.locator("button").click()
        expect(figure.locator("button")).to_be_hidden()
        expect(other.locator("button")).to_be_hidden()

    def test_charts_redraw_on_theme_change(self, charts: Page) -> None:
        pixels = "(one) => one.toDataURL()"
        canvas = self.chart(charts).locator("canvas")
        before = canvas.evaluate(pixels)
        charts.emulate_media(color_scheme="dark")
        charts.wait_for_function(
            "([before]) => [...document.querySelectorAll('figure canvas')].every((one) => one.toDataURL() !== before)",
            arg=[before],
        )


def test_copy_button_copies_the_patch(browser: Browser) -> None:
    with visit(browser, make_world(), "/reports/latest/one", permissions=["clipboard-read", "clipboard-write"]) as page:
        page.locator("#advice .copy").first.click()
        expect(page.locator("#advice .copy").first).to_have_text("Copied")
        assert page.evaluate("navigator.clipboard.readText()") == page.locator("#advice pre").first.text_content()


@pytest.mark.long
def test_markup_in_operator_name_stays_text(browser: Browser) -> None:
    world = World(targets=[target(name, last_failure=failure(name, name)) for name in HOSTILE])
    for name in HOSTILE:
        world.analysed(name)
        world.analysed(name, NOW - 10.0)
        world.store.add_failure(name, NOW - 1.0, failure(name, name))
        world.store.add_change(name, NOW - 20.0, name, 1.0, 2.0)
    with visit(browser, world, "/", viewport={"width": 360, "height": 800}) as page:
        links = [link.get_attribute("href") or "" for link in page.locator("#operators tbody th a").all()]
        assert len(links) == len(HOSTILE)
        for path in ("/", "/data", *links):
            page.goto(path)
            expect(page.locator(".live-bar")).to_be_visible()
            if path in ("/", links[0]):
                with page.expect_response(lambda answer: answer.request.resource_type == "fetch"):
                    advance_clock(page)
                expect(page.locator(".live-state")).to_contain_text("Live")
            assert page.locator("body script, img, iframe").count() == 0
            assert page.evaluate("window.violations") == [], path
            over = page.evaluate("document.documentElement.scrollWidth - document.documentElement.clientWidth")
            assert over <= 0, path


def test_markup_in_report_stays_text(browser: Browser) -> None:
    bad = hostile(report("one"))
    timeline = bad.timeline
    assert timeline is not None
    real = report("one").timeline
    assert real is not None
    series = tuple(
        msgspec.structs.replace(curve, quantity=was.quantity)
        for curve, was in zip(timeline.series, real.series, strict=True)
    )
    bad = msgspec.structs.replace(bad, operator="one", timeline=msgspec.structs.replace(timeline, series=series))
    world = World()
    world.store.add_report("one", NOW - 5.0, summarise_report(report("one")), render_json(bad).encode())
    with visit(browser, world, "/reports/latest/one") as page:
        expect(page.locator(".live-chart").first).to_be_visible()
        assert page.locator("body script, img").count() == 0


def test_exported_page_is_self_contained(browser: Browser, tmp_path: Path) -> None:
    answer = make_world().client().get("/reports/latest/one?export=html")
    file = tmp_path / "page.html"
    file.write_bytes(answer.data)
    watch = Watch()
    with open_page(browser, watch) as page:
        requested: list[str] = []
        page.on("request", lambda request: requested.append(request.url))
        page.goto(file.as_uri())
        assert page.locator("svg.chart:visible").count() > 0
        assert page.locator("script, form, .live-bar, [data-chart]").count() == 0
        assert requested == [file.as_uri()]
    assert watch.said == []
