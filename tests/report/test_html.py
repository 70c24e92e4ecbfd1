import base64
import hashlib
import re
from collections import Counter
from pathlib import Path

import msgspec
import pytest

from advisor.model.report import Report
from fakes.paths import ROOT
from tests.recorded_reports import report_on
from tests.report.forms import render_html
from tests.report.hostile import TEXT, hostile
from tests.report.markup import ALLOWED, Document
from tests.support import Golden


@pytest.fixture(scope="module")
def example() -> Report:
    """The report on the example that the package ships."""
    return report_on(ROOT / "advisor" / "examples" / "saturated-one-worker")


@pytest.fixture(scope="module", params=["as it is", "hostile"])
def document(request: pytest.FixtureRequest, example: Report) -> Document:
    """The example's document, unchanged and with markup injected into every text."""
    return Document(render_html(hostile(example) if request.param == "hostile" else example))


def test_example_matches_golden(example: Report, golden: Golden) -> None:
    golden.check_page("report/saturated-one-worker.html", render_html(example))


@pytest.mark.parametrize("name", ["standby-replica", "hot-key-big-scale-up"])
@pytest.mark.long
def test_other_recordings_match_golden(name: str, data: Path, golden: Golden) -> None:
    report = report_on(data / "recordings" / name)
    golden.check_page(f"report/{name}.html", render_html(report))


def test_html_has_only_allowed_elements(document: Document) -> None:
    assert {tag for tag, _ in document.elements} <= ALLOWED


@pytest.mark.long
def test_html_has_no_handlers_or_external_links(document: Document) -> None:
    for _, attributes in document.elements:
        for name, value in attributes.items():
            assert not name.startswith("on")
            assert name not in ("style", "src", "srcset", "xlink:href", "action")
            assert name != "href" or re.fullmatch(r"#[a-z]+(-\d+)*", value)


def test_links_have_targets_and_ids_are_unique(document: Document) -> None:
    ids = Counter(attributes["id"] for _, attributes in document.elements if "id" in attributes)
    assert max(ids.values()) == 1
    for _, attributes in document.elements:
        assert attributes.get("href", "#advice").removeprefix("#") in ids
        assert all(name in ids for name in attributes.get("aria-labelledby", "").split())


def test_content_security_policy_allows_only_own_style(example: Report) -> None:
    html = render_html(example)
    style = html.partition("<style>")[2].partition("</style>")[0]
    digest = base64.b64encode(hashlib.sha256(style.encode()).digest()).decode()
    (policy,) = (element["content"] for element in Document(html).all("meta") if element.get("http-equiv"))
    assert policy == f"default-src 'none'; style-src 'sha256-{digest}'; base-uri 'none'; form-action 'none'"
    assert "url(" not in style
    assert "@import" not in style


@pytest.mark.long
def test_html_has_landmarks_table_heads_and_chart_descriptions(document: Document) -> None:
    for tag in ("header", "nav", "main", "footer", "h1"):
        assert len(document.all(tag)) == 1
    assert document.all("html") == [{"lang": "en"}]
    assert all(element.get("scope") in ("col", "row") for element in document.all("th"))
    assert len(
        [element for element in document.all("div") if element.get("role") == "group" and element["aria-label"]]
    ) == len(document.all("table"))
    for svg in document.all("svg"):
        assert svg.get("role") == "img" or svg.get("aria-hidden") == "true"


def test_hostile_text_is_shown_as_text(example: Report) -> None:
    shown = "".join(Document(render_html(hostile(example))).text)
    assert shown.count(TEXT) > 50


def test_report_without_timeline_has_no_charts(example: Report) -> None:
    advice = msgspec.structs.replace(example.advice, patches=(), actions=())
    bare = msgspec.structs.replace(
        example,
        timeline=None,
        delay_timeline=None,
        recommendation=msgspec.structs.replace(example.recommendation, curve=None),
        keys=(),
        predictions=(),
        advice=advice,
        figures={},
        missing=(),
        episodes=example.episodes[:1],
        findings=(msgspec.structs.replace(example.findings[0], evidence=(), checks=()),),
    )
    document = Document(render_html(bare))
    assert document.all("svg") == []
    assert [element["id"] for element in document.all("section")] == [
        "advice",
        "recommendation",
        "incidents",
        "findings",
        "settings",
    ]


def test_only_three_busiest_controllers_get_charts(example: Report) -> None:
    assert example.timeline is not None
    template = {series.quantity: series for series in example.timeline.series if series.controller == "raycluster"}
    busy = {"a": 1.0, "b": 4.0, "c": 0.01, "d": 2.0, "e": 3.0}
    series = tuple(
        msgspec.structs.replace(value, controller=name, values=(level,) * len(value.values))
        for name, level in busy.items()
        for value in template.values()
    )
    timeline = msgspec.structs.replace(example.timeline, series=series)
    html = render_html(msgspec.structs.replace(example, timeline=timeline))
    assert re.findall(r"<strong>Reconcile workers: (\w)</strong>", html) == ["b", "e", "d"]
    assert "Time of a request" not in html


def test_request_chart_has_one_curve_without_limiter_series(example: Report) -> None:
    assert example.timeline is not None
    series = tuple(series for series in example.timeline.series if series.quantity == "request_seconds_mean")
    timeline = msgspec.structs.replace(example.timeline, series=series)
    html = render_html(msgspec.structs.replace(example, timeline=timeline, delay_timeline=None, recommendation=None))
    assert html.count("<figure>") == 1
    assert "client limiter: highest" in html
    assert 'class="legend"' not in html
