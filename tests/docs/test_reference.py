"""Routes, metrics, rules, dashboards and error messages are documented."""

import json
import re
from pathlib import Path
from typing import Final

import pytest
import yaml

import advisor
from advisor.sidecar.export import server
from fakes.paths import ROOT
from fakes.service.running_service import World
from scripts.manual_pages import read_section

DOCS: Final = ROOT / "docs"
TROUBLE: Final = read_section("operations", "troubleshooting")
CELL: Final = re.compile(r"^\| (.+?) \| ", re.MULTILINE)
MIN_FRAGMENT_CHARS: Final = 12
"""Minimum length of a message fragment that is distinctive enough to search for."""


def page(name: str) -> str:
    return (DOCS / name).read_text(encoding="utf-8")


def test_each_page_of_the_service_is_documented() -> None:
    rules = {rule.rule for rule in World().app().url_map.iter_rules()}
    pages = {re.sub(r"/<[^>]+>", "", rule) for rule in rules if not rule.startswith(("/api/", "/assets/"))}
    assert {"/", "/operators", "/what-if", "/metrics", "/healthz"} <= pages
    page_text = page("service.md")
    assert [rule for rule in sorted(pages) if not re.search(rf"`{re.escape(rule)}[/`]", page_text)] == []
    assert "/api/v1/openapi.json" in page_text


def test_each_api_route_is_in_the_openapi_document() -> None:
    app = World().app()
    rules = {rule.rule.removeprefix("/api/v1") for rule in app.url_map.iter_rules() if rule.rule.startswith("/api/")}
    described = json.loads(
        (Path(advisor.__file__).parent / "service" / "web" / "openapi.json").read_text(encoding="utf-8")
    )
    plain = {re.sub(r"<(?:\w+:)?(\w+)>", "{}", rule) for rule in rules} - {"/openapi.json"}
    assert {re.sub(r"\{\w+\}", "{}", path).removeprefix("/api/v1") for path in described["paths"]} >= plain


def test_each_series_of_the_service_is_documented() -> None:
    page_text = page("service.md")
    (text,) = World().app().test_client().get("/metrics").iter_encoded()
    names = re.findall(r"^# TYPE (\w+)", text.decode(), re.MULTILINE)
    assert names
    assert [name for name in names if f"`{name}`" not in page_text] == []


def test_each_sidecar_route_is_documented() -> None:
    paths = re.findall(r"^``(/[\w./]*)``", server.__doc__ or "", re.MULTILINE)
    assert "/metrics" in paths
    page_text = page("sidecar.md")
    assert [path for path in paths if path.rpartition("/")[2] not in page_text] == []


@pytest.mark.parametrize("name", ["alerts.yaml", "recording.yaml"])
def test_each_rule_is_documented(name: str) -> None:
    groups = yaml.safe_load((ROOT / "rules" / name).read_text(encoding="utf-8"))["groups"]
    rules = [rule.get("alert") or rule["record"] for group in groups for rule in group["rules"]]
    assert rules
    page_text = page("alerts.md")
    assert [rule for rule in rules if rule not in page_text] == []


def test_each_dashboard_is_documented() -> None:
    page_text = page("dashboards.md")
    for path in (ROOT / "dashboards").glob("*.json"):
        assert json.loads(path.read_text(encoding="utf-8"))["title"].partition(" / ")[2] in page_text


def test_troubleshooting_quotes_messages_that_exist_in_the_code() -> None:
    """Users search the page for the message that they see."""
    code = " ".join(
        re.sub(r'"\s*\n\s*f?"', "", path.read_text(encoding="utf-8"))
        for path in sorted(Path(advisor.__file__).parent.rglob("*.py"))
    )
    messages = [text for cell in CELL.findall(TROUBLE) for text in re.findall(r"`([^`]+)`", cell)]
    assert len(messages) > 25
    for message in messages:
        parts = [
            part.strip(" .,?") for part in re.split(r"\.\.\.|: |controller_runtime_max_concurrent_reconciles", message)
        ]
        long = [part for part in parts if len(part) >= MIN_FRAGMENT_CHARS] or [max(parts, key=len)]
        assert [part for part in long if part not in code] == [], message
