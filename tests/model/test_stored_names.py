"""Names in stored data must stay; ``UPDATE_GOLDEN=1`` adds new ones to ``tests/data/stored-names.json``."""

import os
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

import msgspec
import pytest
from msgspec import inspect

from advisor.analysis.options import Options
from advisor.analysis.whatif.candidate_settings import CandidateSettings
from advisor.analysis.whatif.scenario import WhatIfSnapshot
from advisor.model.finding import FindingCode
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Setup
from advisor.model.report import Report
from advisor.model.results.comparison import BacktestRow, ChangeBasis, ChangeMeasurement
from advisor.model.results.fleet import Fleet, FleetFailure, FleetVerdict
from advisor.model.results.load_history import KeyHistory, PriorityHistory
from advisor.model.results.whatif import WhatIf
from advisor.service.configuration.operators import _Defaults
from advisor.service.record.follower import Progress
from advisor.service.record.known_requests import KnownRequest
from advisor.service.record.values import IncidentDetails, RecordedIncident
from advisor.service.state.notices import Notice, SentNotice
from advisor.service.web.api import _Settings
from advisor.sources.files.workload_spec import OperatorSpec
from fakes.paths import ROOT

PINNED: Final = ROOT / "tests" / "data" / "stored-names.json"
PLACES: Final[Mapping[str, Any]] = {
    "history: reports.verdict": FleetVerdict,
    "history: failures.failure": FleetFailure,
    "history: documents.data, analyze --output json": Report,
    "history: changes.predicted": ChangeBasis,
    "history: changes.measured, compare --output json": ChangeMeasurement,
    "history: told.data": dict[FindingCode, SentNotice],
    "history: bases.data": WhatIfSnapshot,
    "history: incidents.data": RecordedIncident,
    "history: incident_details.data": IncidentDetails,
    "history: followers.data, delays.data": Progress,
    "history: requests.data": KnownRequest,
    "recording: log.jsonl": LogRecord,
    "recording: objects.jsonl": ObjectChange,
    "recording: setup.json": Setup,
    "facts file": Facts,
    "analyze --fleet --output json": Fleet,
    "whatif --output json": WhatIf,
    "backtest --output json": tuple[BacktestRow, ...],
    "/api/v1/operators/NAME/keys": KeyHistory,
    "/api/v1/operators/NAME/priorities": PriorityHistory,
    "/api/v1/operators/NAME/what-if: request": _Settings,
    "/api/v1/what-ifs/RUN: asked": CandidateSettings,
    "webhook": Notice,
    "settings of the service": _Defaults,
    "workload file: operator": OperatorSpec,
    "--set": Options,
}
WRITTEN_ONLY: Final = frozenset(
    {
        "whatif --output json",
        "backtest --output json",
        "/api/v1/operators/NAME/keys",
        "/api/v1/operators/NAME/priorities",
        "/api/v1/what-ifs/RUN: asked",
    }
)
"""Nothing of this project reads these again, so new keys need no default."""

Names = dict[str, list[str]]
"""By path below a place: keys, with ``?`` where data may be without, or values, each behind ``=``."""


def get_fields(kind: inspect.Type) -> dict[str, tuple[inspect.Type, bool]]:
    """Map each field name to its type and whether it is required."""
    match kind:
        case (
            inspect.StructType(fields=fields)
            | inspect.DataclassType(fields=fields)
            | inspect.TypedDictType(fields=fields)
            | inspect.NamedTupleType(fields=fields)
        ):
            return {field.encode_name: (field.type, field.required) for field in fields}
    return {}


def iter_member_types(kind: inspect.Type) -> Iterator[tuple[str, inspect.Type]]:
    """Yield the member types of a union or container, with path suffixes."""
    match kind:
        case inspect.UnionType(types=types):
            yield from (("", item_type) for item_type in types)
        case inspect.TupleType(item_types=types):
            yield from (("[]", item_type) for item_type in types)
        case inspect.CollectionType(item_type=item):
            yield "[]", item
        case inspect.DictType(key_type=key, value_type=value):
            yield from (("{key}", key), ("{}", value))


def list_names(kind: inspect.Type) -> list[str]:
    """Return a type's field names or values in the pinned format."""
    if isinstance(kind, inspect.EnumType):
        return [f"={member.value}" for member in kind.cls]
    if isinstance(kind, inspect.LiteralType):
        return [f"={value}" for value in kind.values]
    return [name if required else f"{name}?" for name, (_, required) in get_fields(kind).items()]


def paths(kind: inspect.Type, path: str, seen: set[object]) -> Iterator[tuple[str, inspect.Type]]:
    """Yield each type that has names once, with its first path."""
    if list_names(kind):
        identity = getattr(kind, "cls", None) or repr(kind)
        if identity in seen:
            return
        seen.add(identity)
        yield path, kind
    for name, (field, _) in get_fields(kind).items():
        yield from paths(field, f"{path}.{name}", seen)
    for step, item in iter_member_types(kind):
        yield from paths(item, f"{path}{step}", seen)


def resolve(kinds: Iterable[inspect.Type], path: str) -> Iterator[inspect.Type]:
    """Yield the types at a path, regardless of their class names."""
    for kind in kinds:
        if not path:
            yield kind
        for name, (field, _) in get_fields(kind).items():
            step = f".{name}"
            if path.startswith(step) and path[len(step) : len(step) + 1] in ("", ".", "[", "{"):
                yield from resolve([field], path[len(step) :])
        for step, item in iter_member_types(kind):
            if path.startswith(step):
                yield from resolve([item], path[len(step) :])


def find_breaking_changes(place: str, kind: inspect.Type, pinned: Names) -> Iterator[str]:
    """Yield the changes that would lose stored data or make it unreadable."""
    for path, names in pinned.items():
        now = {name.removesuffix("?"): name for found in resolve([kind], path) for name in list_names(found)}
        where = f"{place}, at {path or 'the top'}"
        for name in names:
            plain = name.removesuffix("?")
            if plain.startswith("=") and plain not in now:
                yield f"{where}: the value {plain[1:]!r} is gone, and users have data with it"
            elif plain not in now:
                yield f"{where}: the key {plain!r} is gone. Keep it with msgspec.field(name={plain!r})"
            elif name.endswith("?") and not now[plain].endswith("?"):
                yield f"{where}: the key {plain!r} needs a default, as users have data without it"
        if place not in WRITTEN_ONLY and not names[0].startswith("="):
            known = {name.removesuffix("?") for name in names}
            for name in sorted(now.keys() - known):
                if not now[name].endswith("?"):
                    yield f"{where}: the new key {name!r} needs a default, as users have data without it"


def collect_current_names() -> dict[str, Names]:
    seen: set[object] = set()
    return {
        place: {path: list_names(kind) for path, kind in paths(inspect.type_info(root), "", seen)}
        for place, root in PLACES.items()
    }


def load_pinned_names() -> dict[str, Names]:
    """Load the pinned names; with UPDATE_GOLDEN=1, add new ones first."""
    known: dict[str, Names] = msgspec.json.decode(PINNED.read_bytes()) if PINNED.exists() else {}
    if os.environ.get("UPDATE_GOLDEN") == "1":
        for place, names in collect_current_names().items():
            for path, found in names.items():
                before = known.setdefault(place, {}).setdefault(path, [])
                plain = {field.removesuffix("?") for field in before}
                is_read = bool(before) and place not in WRITTEN_ONLY and not before[0].startswith("=")
                # A field that existing data lacks must always have a default.
                new = [field.removesuffix("?") for field in found if field.removesuffix("?") not in plain]
                before += (
                    [f"{field}?" for field in new] if is_read else [field for field in found if field.strip("?") in new]
                )
        PINNED.write_bytes(msgspec.json.format(msgspec.json.encode(known), indent=1) + b"\n")
    return known


@pytest.mark.parametrize("place", PLACES)
def test_stored_names_are_unchanged(place: str) -> None:
    problems = list(find_breaking_changes(place, inspect.type_info(PLACES[place]), load_pinned_names()[place]))
    assert not problems, "\n".join(problems)


def test_new_names_are_pinned() -> None:
    known = load_pinned_names()
    new = [
        f"{place}{path}: {name}"
        for place, names in collect_current_names().items()
        for path, found in names.items()
        for name in found
        if name.removesuffix("?") not in {field.removesuffix("?") for field in known.get(place, {}).get(path, [])}
    ]
    assert new == [], f"run this test with UPDATE_GOLDEN=1 to add them to {PINNED.name}"


class _Old(msgspec.Struct):
    first: int
    second: int = 0


class _Renamed(msgspec.Struct):
    other: int
    second: int = 0


class _Kept(msgspec.Struct):
    other: int = msgspec.field(name="first")
    second: int = 0


class _Grown(msgspec.Struct):
    first: int
    second: int
    third: int


def test_check_detects_renames_and_missing_defaults() -> None:
    names = {"": list_names(inspect.type_info(_Old))}
    assert names == {"": ["first", "second?"]}
    assert list(find_breaking_changes("x", inspect.type_info(_Kept), names)) == []
    renamed = "\n".join(find_breaking_changes("x", inspect.type_info(_Renamed), names))
    assert "msgspec.field(name='first')" in renamed
    assert "'other' needs a default" in renamed
    assert [
        problem.count("needs a default") for problem in find_breaking_changes("x", inspect.type_info(_Grown), names)
    ] == [1, 1]
