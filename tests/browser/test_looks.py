import json
from collections.abc import Iterator
from contextlib import ExitStack
from http import HTTPStatus
from typing import Any, Final

import pytest
from playwright.sync_api import Browser, Page

from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Window
from fakes.service.drawn_history import STEP, add_recommendation, add_requests, add_samples, explain_incidents
from fakes.service.running_service import NOW, World, failure, target
from fakes.service.sidecar_history import key, keys_view, queue_view, store_views
from tests.browser.chromium import MODULES, Watch, open_page, require_tool, save_screenshot, serve_app
from tests.service.web.ray_objects import make_chain, make_list

# Every page, including its empty states.
PAGES: Final = {
    "fleet": "/",
    "fleet-none-found": "/?q=nothing",
    "operator": "/operators/team-a",
    "overview-calm": "/operators/team-d",
    "incidents": "/incidents",
    "incident": "/incidents/1",
    "advisory": "/advisory/advised",
    "queues": "/queues/team-a",
    "key": "/queues/keyed?key=a/rc-1",
    "operator-failing": "/operators/team-b",
    "operator-without-report": "/operators/team-c",
    "operator-data": "/data/team-a",
    "queues-without-data": "/queues/team-c",
    "queues-starving": "/queues/queued",
    "what-if": "/what-if/team-a",
    "changes": "/changes/team-a",
    "compare": "/compare",
    "compare-two": "/compare?from=team-a&to=team-d",
    "report": "/reports/1",
    "objects": "/objects",
    "object": "/objects/team-1/rayjob/job-1",
    "findings": "/findings",
    "finding": "/findings/hot-key",
    "data": "/data",
    "about": "/about",
    "not-found": "/operators/nobody",
}
NARROW: Final = 360
WIDE: Final = 1440
HEIGHT: Final = 900
VIEWS: Final = (("dark", WIDE), ("dark", NARROW), ("light", NARROW), ("light", WIDE))
"""Each differs from the one before in theme or width alone, which saves layouts."""
AXE: Final = """
axe.run(document, {resultTypes: ["violations"], preload: false, iframes: false}).then(
  (found) => found.violations.filter((one) => ["moderate", "serious", "critical"].includes(one.impact)))
"""
SETTLED: Final = """
() => [...document.querySelectorAll(".live-plot")].filter((plot) => plot.checkVisibility()).every(
  (one) => Math.abs(one.firstElementChild.offsetWidth - one.clientWidth) <= 1)
"""
CUT_TABLES: Final = """
() => {
  const folded = [...document.querySelectorAll("details:not([open]):has(.wide)")];
  folded.forEach((fold) => { fold.open = true; });
  const cut = [...document.querySelectorAll(".wide")].filter((table) => table.scrollWidth > table.clientWidth);
  folded.forEach((fold) => { fold.open = false; });
  return cut.map((table) => table.ariaLabel);
}
"""
UNSEEN_FOCUS: Final = """
() => {
  const chosen = "a[href], button, input, select, textarea, summary, [tabindex='0']";
  const found = [...document.querySelectorAll(chosen)].filter((one) => one.checkVisibility());
  return found.filter((one) => {
    one.focus();
    const style = getComputedStyle(one);
    const drawn = style.outlineStyle !== "none" && parseFloat(style.outlineWidth) >= 2;
    return document.activeElement !== one || !drawn;
  }).map((one) => one.outerHTML.slice(0, 120));
}
"""


def make_world() -> World:
    """Build a history with saturated, failing, never analysed and healthy operators."""
    targets = [
        target("team-a"),
        target("team-b", failures=3, last_failure=failure("timed out after 10 s")),
        target("team-c", last_success=None, last_duration_seconds=None, failures=1, last_failure=failure()),
        target("team-d", running_since=NOW - 4.0),
    ]
    world = World(targets=targets, kind="sidecar")
    busy = (1.0, 9.0, 16.0)
    store_views(
        world,
        [keys_view(key("a/rc-1", busy_seconds), key("b/rc-2", 4.0), rest=busy_seconds) for busy_seconds in busy],
        operator="keyed",
    )
    store_views(
        world,
        [queue_view(("0", 2, 0.1, 10 * step), ("-100", 9, 15.0 * step, 3)) for step in range(5)],
        operator="queued",
    )
    for index in range(12):
        waits = float(index % 5)
        world.analysed("team-a", NOW - 3600.0 + 300.0 * index, queue_wait_seconds=waits)
    world.analysed("team-b", NOW - 7200.0, severity=Severity.WARNING)
    world.store.add_failure("team-b", NOW - 5.0, failure("timed out after 10 s"))
    world.store.add_failure("team-c", NOW - 5.0, failure())
    world.analysed("team-d", severity=Severity.INFO, finding=FindingCode.HEALTHY, lost_seconds=0.0)
    world.store.add_change("team-a", NOW - 1800.0, "concurrency", 1.0, 4.0)
    outages = Window(NOW - 2400.0, NOW - 2000.0), Window(NOW - 300.0, NOW + 300.0)
    add_requests(world.store, "team-a", Window(NOW - 3600.0, NOW), outages)
    explain_incidents(world.store, "team-a")
    add_samples(world.store, "team-a", Window(NOW - 300.0, NOW), hot_since=NOW - 100.0)
    add_recommendation(world, "advised")
    world.objects.keep("team-a", make_list(*map(make_chain, range(6))))
    return world


class Tabs:
    """Two pages shared by all tests: with and without scripts."""

    def __init__(self, browser: Browser, stack: ExitStack, address: str) -> None:
        self.address = address
        self._browser, self._stack = browser, stack
        self._pages: dict[bool, tuple[Page, Watch]] = {}

    def at(self, path: str, *, scripts: bool) -> tuple[Page, Watch]:
        """Load a path; return the page and its error collector."""
        if scripts not in self._pages:
            watch = Watch()
            options: dict[str, Any] = {"java_script_enabled": scripts, "base_url": self.address}
            page = self._stack.enter_context(open_page(self._browser, watch, **options))
            if scripts:
                page.add_init_script(path=require_tool("axe-core", MODULES / "axe-core" / "axe.min.js"))
            self._pages[scripts] = (page, watch)
        page, watch = self._pages[scripts]
        watch.said.clear()
        page.emulate_media(color_scheme="light")
        page.set_viewport_size({"width": WIDE, "height": HEIGHT})
        answer = page.goto(path)
        assert answer is not None
        assert answer.status == (HTTPStatus.NOT_FOUND if path == PAGES["not-found"] else HTTPStatus.OK), path
        return page, watch


@pytest.fixture(scope="module")
def tabs(browser: Browser) -> Iterator[Tabs]:
    with ExitStack() as stack:
        yield Tabs(browser, stack, stack.enter_context(serve_app(make_world().app())))


def check_fit(page: Page, name: str, theme: str, width: int) -> None:
    """Show a page in a theme and width; nothing may be too wide."""
    page.emulate_media(color_scheme=theme)
    page.set_viewport_size({"width": width, "height": HEIGHT})
    page.wait_for_function(SETTLED)
    over = page.evaluate("document.documentElement.scrollWidth - document.documentElement.clientWidth")
    assert over <= 0, f"{theme} {width}: {over} pixels too wide"
    assert page.evaluate(CUT_TABLES) == [], width
    save_screenshot(page, f"{name}-{theme}-{width}")


def check_content(page: Page, watch: Watch, *, scripts: bool) -> None:
    """A page has its titles, shows each chart once, and caused no error."""
    assert page.title().endswith(" - kuberay-advisor")
    assert page.locator("h1").count() == 1
    live, pictures = page.locator(".live-chart").count(), page.locator("svg[data-chart]").count()
    assert live == (pictures if scripts else 0)
    unfolded = page.locator("svg[data-chart]:not(details:not([open]) *)").count()
    assert page.locator("svg[data-chart]:visible").count() == (0 if scripts else unfolded)
    assert page.evaluate("window.violations") in ([], None)
    assert watch.said == []


def check_keyboard(page: Page) -> None:
    """The first key skips to the content, and focus is visible everywhere."""
    page.keyboard.press("Tab")
    skip = page.locator("a.skip")
    assert skip.evaluate("(one) => document.activeElement === one")
    box = skip.bounding_box()
    assert box is not None
    assert box["x"] >= 0
    page.keyboard.press("Enter")
    assert page.evaluate("document.querySelector(location.hash).matches('main section')")
    assert page.evaluate(UNSEEN_FOCUS) == []


@pytest.mark.parametrize("name", PAGES)
@pytest.mark.long
def test_page_fits_and_is_accessible_in_every_theme_and_width(tabs: Tabs, name: str, sample: slice) -> None:
    page, watch = tabs.at(PAGES[name], scripts=True)
    # Each page has another view first, so the samples of the pages together cover all views.
    first = list(PAGES).index(name) % len(VIEWS)
    audited = (VIEWS[first:] + VIEWS[:first])[sample]
    for view in VIEWS:
        check_fit(page, f"{name}-scripts", *view)
        if view in audited:
            found = page.evaluate(AXE)
            assert found == [], json.dumps([view, found], indent=1)
    check_keyboard(page)
    check_content(page, watch, scripts=True)


@pytest.mark.parametrize("name", PAGES)
@pytest.mark.long
def test_page_fits_without_scripts(tabs: Tabs, name: str) -> None:
    page, watch = tabs.at(PAGES[name], scripts=False)
    for theme, width in (("dark", NARROW), ("light", WIDE)):
        check_fit(page, f"{name}-plain", theme, width)
    check_content(page, watch, scripts=False)


@pytest.mark.long
def test_next_step_is_on_the_first_screen_of_a_phone(tabs):
    page, _ = tabs.at(PAGES["operator"], scripts=True)
    page.set_viewport_size({"width": 375, "height": 667})
    step = page.locator("header").get_by_text(STEP).bounding_box()
    assert step["y"] + step["height"] <= 667


@pytest.mark.parametrize(
    ("name", "sections"),
    [
        ("operator", "share median advice delay incidents blocked"),
        ("incident", "length waited charts cause"),
        ("advisory", "effect reason risk settings patch recommendation"),
        ("queues", "over-time priorities keys teams"),
    ],
)
@pytest.mark.long
def test_answer_needs_no_scrolling_on_a_laptop(tabs: Tabs, name: str, sections: str) -> None:
    page, _ = tabs.at(PAGES[name], scripts=True)
    for section in sections.split():
        box = page.locator(f"#{section}").bounding_box()
        assert box["y"] + box["height"] <= HEIGHT, section


@pytest.mark.long
def test_click_on_a_marked_incident_opens_it_and_a_drag_only_zooms(tabs: Tabs) -> None:
    page, _ = tabs.at(f"{PAGES['operator']}?window=1h", scripts=True)
    box = page.locator(".u-over").bounding_box()
    inside, middle = box["x"] + box["width"] * 1400.0 / 3600.0, box["y"] + box["height"] / 2.0
    page.mouse.move(inside - 200.0, middle)
    page.mouse.down()
    page.mouse.move(inside, middle, steps=4)
    page.mouse.up()
    page.get_by_role("button", name="Whole time").click()
    page.mouse.move(inside, middle, steps=2)
    page.mouse.click(inside, middle)
    page.wait_for_url("**/incidents/1")


def test_menu_works_by_keyboard_and_keeps_page_and_range_for_another_operator(tabs: Tabs) -> None:
    page, _ = tabs.at("/queues/team-a?window=7d", scripts=True)
    menu, other = page.locator(".bar summary").first, page.locator(".bar").get_by_role("link", name="keyed")
    menu.press("Enter")
    page.keyboard.press("Escape")
    assert not other.is_visible()
    menu.press("Enter")
    other.press("Enter")
    page.wait_for_url("**/queues/keyed?window=7d")


@pytest.mark.parametrize("scripts", [False, True])
@pytest.mark.long
def test_more_opens_by_keyboard_and_fits_a_phone(tabs: Tabs, *, scripts: bool) -> None:
    page, _ = tabs.at("/operators/team-a", scripts=scripts)
    page.set_viewport_size({"width": NARROW, "height": HEIGHT})
    assert len({tab.bounding_box()["y"] for tab in page.locator(".tabs a").all()}) == 1
    page.locator(".bar summary", has_text="More").press("Enter")
    box = page.locator(".bar .menu[open] > div").bounding_box()
    assert 0 <= box["x"] <= NARROW - box["width"]
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    page.wait_for_url("**/objects?operator=team-a")
    page.set_viewport_size({"width": WIDE, "height": HEIGHT})


def test_a_long_name_wraps_between_its_parts(browser: Browser) -> None:
    name = "productioneuropewest/machinelearningplatform/kuberayoperator"
    world = World()
    world.analysed(name)
    lines_of_each_part = """(link) => [...link.childNodes].filter((one) => one.data).map((text) => {
      const range = new Range();
      range.selectNode(text);
      return range.getClientRects().length;
    })"""
    phone = {"width": NARROW, "height": HEIGHT}
    with serve_app(world.app()) as address, open_page(browser, Watch(), viewport=phone) as page:
        page.goto(address)
        link = page.locator("tbody th a")
        assert link.inner_text() == name
        assert link.evaluate(lines_of_each_part) == [1, 1, 1]


@pytest.mark.long
def test_print_view_is_light_with_static_charts_and_no_controls(tabs: Tabs) -> None:
    page, _ = tabs.at(PAGES["operator"], scripts=True)
    page.emulate_media(media="print", color_scheme="dark")
    try:
        assert page.locator("svg[data-chart]:visible").count() > 0
        assert page.locator(":is(.live-chart, .live-bar, nav, form, button):visible").count() == 0
        assert page.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(255, 255, 255)"
        page.set_viewport_size({"width": 794, "height": 1123})
        save_screenshot(page, "operator-paper")
    finally:
        page.emulate_media(media="screen")
