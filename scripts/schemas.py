"""Make the JSON Schemas in advisor/schemas, in which each key has the comment of its field as its description."""

import ast
import enum
import inspect
import json
import re
from collections.abc import Iterator
from functools import cache
from typing import Any, Final, Literal, get_args, get_type_hints

import msgspec

from advisor.analysis.standing.collecting import Standing
from advisor.analysis.whatif.rendering import whatif_schema
from advisor.analysis.whatif.scenario import WhatIfSnapshot
from advisor.model.chain import ChainReport
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Setup
from advisor.model.measurements import Measurements
from advisor.model.report import Report
from advisor.model.results.checks import CheckReport
from advisor.model.results.comparison import BacktestRow, ChangeBasis, ChangeMeasurement, Comparison
from advisor.model.results.fleet import Fleet, FleetFailure, FleetVerdict
from advisor.model.results.whatif import WhatIf
from advisor.report.rendering.json_report import (
    check_schema,
    comparison_schema,
    fleet_schema,
    make_schema,
    report_schema,
    why_schema,
)
from advisor.service.record.follower import Progress
from advisor.service.record.intervals import Interval, IntervalRow
from advisor.service.record.known_requests import KnownRequest
from advisor.service.record.values import IncidentDetails, RecordedIncident
from advisor.service.state.load_history import _Load
from advisor.service.state.notices import Notice, SentNotice
from advisor.sources.recordings.sidecar import RecentRequests

_COMMENT: Final = re.compile(r"(?:^\s*|  )# (?!noqa|type:)(.+)")


class Notices(msgspec.Struct):
    """The body of a request to the webhook."""

    schema: Literal["kuberay-advisor/notices/v1"]
    notices: list[Notice]


class History(msgspec.Struct, rename=lambda name: name.replace("__", ".")):
    """The JSON in the history's file, by table and column. ``documents.data`` is a report."""

    reports__verdict: FleetVerdict
    failures__failure: FleetFailure
    changes__predicted: ChangeBasis
    changes__measured: ChangeMeasurement
    bases__data: WhatIfSnapshot
    told__data: dict[str, SentNotice]
    standing__data: Standing
    load_parts__data: _Load
    incidents__data: RecordedIncident
    incident_details__data: IncidentDetails
    delays__data: Interval
    followers__data: Progress
    followers__provisional: list[IntervalRow]
    requests__data: KnownRequest
    outbox__data: Notice


def list_schemas() -> Iterator[tuple[str, str]]:
    """Yield the relative path and text of each schema."""
    schemas: dict[str, tuple[Any, dict[str, object]]] = {
        "report-v1": (Report, report_schema()),
        "comparison-v1": (Comparison, comparison_schema()),
        "fleet-v1": (Fleet, fleet_schema()),
        "why-v1": (ChainReport, why_schema()),
        "check-v1": (CheckReport, check_schema()),
        "whatif-v1": (WhatIf, whatif_schema()),
    }
    for name, title, kind in (
        ("backtest", "The output of backtest", list[BacktestRow]),
        ("notices-v1", "kuberay-advisor/notices/v1", Notices),
        ("requests", "The watcher's /requests", RecentRequests),
        ("setup", "A recording's setup.json", Setup),
        ("objects", "A line of a recording's objects.jsonl", ObjectChange),
        ("log", "A line of a recording's log.jsonl", LogRecord),
        ("measurements", "A recording's measurements.json", Measurements),
        ("history", "The service's history", History),
    ):
        schemas[name] = kind, make_schema(title, kind)
    for name, (kind, schema) in schemas.items():
        yield f"advisor/schemas/{name}.schema.json", json.dumps(describe_keys(schema, kind), indent=1) + "\n"


def describe_keys(schema: dict[str, Any], root: object) -> dict[str, Any]:
    """Add the comments of fields and enum members to the schema of ``root``, and return it."""
    for kind in _find_classes(root, set()):
        # msgspec puts the module before a name that two classes have.
        long_name = f"{kind.__module__}.{kind.__qualname__}".replace(".", "__")
        definition = schema["$defs"].get(long_name) or schema["$defs"].get(kind.__name__)
        if definition is None:
            continue
        comments = _read_comments(kind)
        lines = [definition.get("description", "")]
        if issubclass(kind, enum.Enum):
            lines += [f"``{member.value}``: {comments[member.name]}" for member in kind if member.name in comments]
        for name, field in _list_fields(kind, definition):
            if name in comments:
                field["description"] = _to_json_terms(comments[name])
        definition["description"] = _to_json_terms("\n".join(lines))
    return schema


def _list_fields(kind: Any, definition: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield name and schema of each field. Where the JSON is an array, its items get their names as titles."""
    if "prefixItems" in definition:
        names = getattr(kind, "_fields", None) or kind.__struct_fields__
        for name, item in zip(names, definition["prefixItems"], strict=True):
            item["title"] = name
            yield name, item
    elif issubclass(kind, msgspec.Struct):
        for name, key in zip(kind.__struct_fields__, kind.__struct_encode_fields__, strict=True):
            yield name, definition["properties"][key]


def _to_json_terms(text: str) -> str:
    return re.sub(r"\bNone\b", "null", text)


def _find_classes(annotation: object, seen: set[type]) -> set[type]:
    """Add the project's classes that an annotation reaches to ``seen``, and return it."""
    if isinstance(annotation, type) and annotation not in seen and not annotation.__module__.startswith("builtins"):
        seen.add(annotation)
        if not issubclass(annotation, enum.Enum):
            for hint in get_type_hints(annotation).values():
                _find_classes(hint, seen)
    for argument in get_args(annotation):
        _find_classes(argument, seen)
    return seen


@cache
def _read_comments(kind: type) -> dict[str, str]:
    """Return for each field, inherited ones too, the comments above and beside it and the docstring below it."""
    if kind.__module__.partition(".")[0] in ("builtins", "enum", "msgspec", "typing"):
        return {}
    comments = {name: text for base in kind.__bases__ for name, text in _read_comments(base).items()}
    source = inspect.getsource(kind)
    lines, (tree,) = source.splitlines(), ast.parse(source).body
    assert isinstance(tree, ast.ClassDef)
    body = tree.body
    for before, field, after in zip(body, body[1:], [*body[2:], None], strict=False):
        if isinstance(field, ast.AnnAssign | ast.Assign):
            own_lines = lines[before.end_lineno : field.end_lineno]
            parts = [found[1] for line in own_lines if (found := _COMMENT.search(line))]
            if isinstance(after, ast.Expr) and isinstance(after.value, ast.Constant):
                parts += str(after.value.value).split()
            if parts:
                target = field.target if isinstance(field, ast.AnnAssign) else field.targets[0]
                comments[ast.unparse(target)] = " ".join(parts)
    return comments
