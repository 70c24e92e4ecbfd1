import re
from html.parser import HTMLParser

import pytest

from advisor.service.web.page_layout import find_asset
from fakes.service.running_service import NOW, World, failure, target

PATHS = [
    "/",
    "/operators/one",
    "/operators/none-yet",
    "/reports/1",
    "/findings",
    "/findings/hot-key",
    "/data",
    "/nowhere",
]
EXPORTED = ["/", "/operators/one", "/reports/1", "/findings", "/data"]
FILES = {
    "style.css": "text/css; charset=utf-8",
    "uPlot.min.css": "text/css; charset=utf-8",
    "uPlot.iife.min.js": "text/javascript; charset=utf-8",
    "charts.js": "text/javascript; charset=utf-8",
    "live.js": "text/javascript; charset=utf-8",
    "favicon.svg": "image/svg+xml",
}


def make_world() -> World:
    """Build a service with content on every page."""
    world = World(targets=[target("one"), target("none-yet", last_failure=failure())])
    for minute in range(3):
        world.analysed("one", NOW - 600.0 + 60.0 * minute)
    world.store.add_failure("none-yet", NOW - 5.0, failure())
    return world


class Inline(HTMLParser):
    """Collects a page's inline scripts and styles, and the URLs it loads."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.found: list[str] = []
        self.loaded: list[str] = []
        self._within = ""
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.found += [f"{tag} {key}" for key, _ in attrs if key == "style" or key.startswith("on")]
        known = dict(attrs)
        address = known.get("src") if tag == "script" else known.get("href") if tag == "link" else None
        if address is not None:
            self.loaded.append(address)
        elif tag in ("script", "style"):
            self.found.append(tag)
        self._within = tag

    def handle_endtag(self, tag: str) -> None:
        self._within = ""

    def handle_data(self, data: str) -> None:
        if self._within in ("script", "style") and data.strip():
            self.found.append(data)


@pytest.mark.parametrize("path", PATHS)
@pytest.mark.long_except("/operators/one")
def test_pages_have_no_inline_script_or_style(path: str) -> None:
    seen = Inline(make_world().client().get(path).text)
    assert seen.found == []
    assert [address.rpartition("/")[2] for address in seen.loaded] == [
        "uPlot.min.css",
        "style.css",
        "favicon.svg",
        "uPlot.iife.min.js",
        "charts.js",
        "live.js",
    ]
    assert all(re.fullmatch(r"/assets/[0-9a-f]{12}/[\w.]+", address) for address in seen.loaded)


@pytest.mark.parametrize("path", EXPORTED)
@pytest.mark.long_except("/data")
def test_exported_page_has_no_script(path: str) -> None:
    text = make_world().client().get(f"{path}?export=html").text
    assert Inline(text).loaded == []
    assert "<script" not in text
    assert "data-chart" not in text


@pytest.mark.parametrize("name", FILES)
def test_asset_has_its_type_and_is_cached_by_digest(name: str) -> None:
    client = World().client()
    found = find_asset(name)
    assert found is not None
    answer = client.get(f"/assets/{found.digest}/{name}")
    assert answer.status_code == 200
    assert answer.content_type == FILES[name]
    assert answer.headers["Cache-Control"] == "private, max-age=31536000, immutable"
    old = client.get(f"/assets/000000000000/{name}")
    assert old.text == answer.text
    assert "immutable" not in old.headers["Cache-Control"]


@pytest.mark.parametrize("name", ["web.css", "vendor/uplot/LICENSE", "LICENSE", "../app.py", "none.js"])
def test_unlisted_asset_is_404(name: str) -> None:
    assert World().client().get(f"/assets/000000000000/{name}").status_code == 404


@pytest.mark.parametrize("path", [*PATHS, "/?export=html", "/?export=markdown"])
@pytest.mark.long_except("/operators/none-yet")
def test_only_the_pages_of_a_demo_say_so(path: str) -> None:
    world = make_world()
    assert "simulated operators" not in world.client().get(path).text
    world.describe_demo = lambda _operator: "Now playing a burst"
    assert "with simulated operators. Now playing a burst" in world.client().get(path).text


def test_bar_has_four_pages_and_the_others_are_under_more() -> None:
    tabs, _, more = make_world().client().get("/operators/one").text.partition('class="tabs"')[2].partition(">More<")
    assert re.findall(r">([^<>]+)</a>", tabs) == ["Overview", "Incidents", "Advisory", "Queues"]
    assert {"Objects", "Report", "Changes", "What-if"} <= set(re.findall(r">([^<>]+)</a>", more.partition("</nav>")[0]))


def test_error_pages_do_not_auto_refresh() -> None:
    client = make_world().client()
    assert '<meta name="advisor-refresh" content="30">' in client.get("/").text
    assert "advisor-refresh" not in client.get("/nowhere").text


def test_content_security_policy_allows_only_own_origin() -> None:
    policy = World().client().get("/").headers["Content-Security-Policy"].split("; ")
    assert {"default-src 'none'", "script-src 'self'", "style-src 'self'", "connect-src 'self'"} <= set(policy)
    assert not any("unsafe" in part or "*" in part for part in policy)
