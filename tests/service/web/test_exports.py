import json
import re
from html.parser import HTMLParser
from urllib.parse import quote

import pytest

from fakes.service.running_service import NOW, World, failure, target
from tests.service.web.pages import HOSTILE, export_page
from tests.service.web.setting_changes import Watched, advised

PAGES = [
    *("/", "/operators/one", "/keys/one", "/priorities/one", "/changes/one", "/compare"),
    *("/findings", "/findings/hot-key", "/data", "/data/one", "/about", "/objects"),
    *("/queues/one", "/incidents", "/reports/latest/one"),
]


def make_world(name: str = "one") -> World:
    """Build a service with reports, a failure and a settings change."""
    world = World(targets=[target(name, last_failure=failure(name, name))])
    world.analysed(name, NOW - 3600.0)
    watched = Watched(name, world.store)
    watched.sees(NOW - 1800.0, advised(NOW - 1900.0))
    watched.sees(NOW - 60.0, advised(NOW - 1600.0))
    return world


@pytest.fixture(scope="module")
def world() -> World:
    """A service for the tests that only read."""
    return make_world()


@pytest.mark.parametrize("path", PAGES)
def test_html_export_is_self_contained(world: World, path: str) -> None:
    text = export_page(world.client(), path, "html")
    assert "Content-Security-Policy" in text
    assert "<script" not in text
    assert not re.findall(r"<(?:link|img|iframe|form)\b", text)
    links = re.findall(r'href="([^"]*)"', text)
    assert links
    assert all(link.startswith(("#", "http://localhost/")) for link in links)


@pytest.mark.parametrize("path", PAGES)
def test_json_export_has_address_title_and_data(world: World, path: str) -> None:
    found = json.loads(export_page(world.client(), path, "json"))
    assert found["page"] == f"http://localhost{path}"
    assert found["title"]
    assert found["data"]


@pytest.mark.parametrize("path", PAGES)
def test_markdown_export_has_no_html(world: World, path: str) -> None:
    text = export_page(world.client(), path, "markdown")
    assert re.search(r"^# ", text, re.MULTILINE)
    assert not re.search(r"(?<!\\)<(?!https?://|!-- -->)", text)
    assert f"From <http://localhost{path}>" in text


def test_export_keeps_the_filter() -> None:
    world = make_world()
    world.analysed("other")
    found = json.loads(export_page(world.client(), "/?q=oth", "json"))
    assert [operator["name"] for operator in found["data"]["operators"]] == ["other"]
    assert found["page"] == "http://localhost/?q=oth"


def test_unknown_export_format_is_400() -> None:
    answer = make_world().client().get("/?export=pdf")
    assert answer.status_code == 400
    assert "html, markdown, json" in answer.text


def test_error_page_is_not_exported() -> None:
    answer = make_world().client().get("/operators/nobody?export=json")
    assert answer.status_code == 404
    assert answer.content_type == "text/html; charset=utf-8"


class _Tags(HTMLParser):
    """Collects a page's tag names."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.names: set[str] = set()
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.names.add(tag)


@pytest.mark.parametrize("name", HOSTILE)
@pytest.mark.long_except("name3")
def test_hostile_name_is_escaped_in_every_export(name: str) -> None:
    client = make_world(name).client()
    for path in ("/", "/data", f"/operators/{quote(name)}", f"/changes/{quote(name)}", "/compare"):
        assert not _Tags(export_page(client, path, "html")).names & {"script", "img", "iframe", "object"}, path
        text = export_page(client, path, "markdown")
        assert "\u202e" not in text, path
        assert not re.search(r"(?<!\\)<(script|img)", text), path
        document = json.dumps(json.loads(export_page(client, path, "json")), ensure_ascii=False)
        assert name in document.replace('\\"', '"'), path
