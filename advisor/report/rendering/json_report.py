"""Results as JSON, with their schemas."""

import msgspec

from advisor.model.chain import ChainReport
from advisor.model.report import Report
from advisor.model.results.checks import CheckReport
from advisor.model.results.comparison import Comparison
from advisor.model.results.fleet import SCHEMA, Fleet


def render_json(report: Report) -> str:
    """Render the report as indented JSON, with one line for each series of a timeline."""
    bare = msgspec.structs.replace(report, timeline=None, delay_timeline=None)
    text = msgspec.json.format(msgspec.json.encode(bare), indent=2)
    for key, timeline in ((b'\n  "timeline": ', report.timeline), (b'\n  "delay_timeline": ', report.delay_timeline)):
        if timeline is not None:
            series = b",\n      ".join(map(msgspec.json.encode, timeline.series))
            bounds = msgspec.json.encode(timeline.bounds)
            value = b'{\n    "bounds": %b,\n    "series": [\n      %b\n    ]\n  }' % (bounds, series)
            # No JSON string contains a line break, so this matches in one place only.
            text = text.replace(key + b"null", key + value)
    return text.decode() + "\n"


def make_schema(title: str, kind: type) -> dict[str, object]:
    """Return the JSON Schema of a type."""
    return {"$schema": "https://json-schema.org/draft/2020-12/schema", "title": title, **msgspec.json.schema(kind)}


def report_schema() -> dict[str, object]:
    """Return the JSON Schema of reports."""
    return make_schema("kuberay-advisor/report/v1", Report)


def format_json(value: object) -> str:
    """Render a value as indented JSON."""
    return msgspec.json.format(msgspec.json.encode(value), indent=2).decode() + "\n"


def why_schema() -> dict[str, object]:
    """Return the JSON Schema of the answers of ``why``."""
    return make_schema("kuberay-advisor/why/v1", ChainReport)


def check_schema() -> dict[str, object]:
    """Return the JSON Schema of the results of ``check``."""
    return make_schema("kuberay-advisor/check/v1", CheckReport)


def comparison_schema() -> dict[str, object]:
    """Return the JSON Schema of comparisons."""
    return make_schema("kuberay-advisor/comparison/v1", Comparison)


def render_fleet_json(fleet: Fleet) -> str:
    """Render the summary as JSON with one line for each operator, so that line tools can compare two."""
    text = msgspec.json.format(msgspec.json.encode(msgspec.structs.replace(fleet, operators=())), indent=2)
    operators = b",\n    ".join(map(msgspec.json.encode, fleet.operators))
    # No JSON string contains a line break, so this matches in one place only.
    if fleet.operators:
        text = text.replace(b'\n  "operators": []', b'\n  "operators": [\n    ' + operators + b"\n  ]", 1)
    return text.decode() + "\n"


def fleet_schema() -> dict[str, object]:
    """Return the JSON Schema of summaries."""
    return make_schema(SCHEMA, Fleet)
