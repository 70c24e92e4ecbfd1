"""The manual links to a schema for every stored or served key. test_docs.py checks that the schemas are up to date."""

import enum
import gzip
import json
import re
from typing import Any, Final

import jsonschema
import msgspec
import pytest

from advisor.report.rendering.json_report import make_schema
from advisor.service.notifying.webhook import make_json_body
from advisor.service.store.database import open_database
from fakes.paths import ROOT
from scripts.manual_pages import read_section
from scripts.schemas import describe_keys

SCHEMAS: Final = ROOT / "advisor" / "schemas"
FORMATS: Final = (ROOT / "docs" / "formats.md").read_text(encoding="utf-8")
PINNED: Final = json.loads((ROOT / "tests" / "data" / "stored-names.json").read_text(encoding="utf-8"))
OUTPUTS: Final = [place for place in PINNED if re.match("history|recording|webhook|.*--output json", place)]


class Colour(enum.StrEnum):
    """A colour."""

    RED = "red"  # warm
    BLUE = "blue"


class Base(msgspec.Struct):
    """A base."""

    inherited: int  # from the base


class Sample(Base):
    """Any value may be None."""

    beside: int = msgspec.field(name="renamed")  # beside it
    # Above it, in
    # two lines.
    above: Colour | None = None
    below: int = 0
    """Below it, or None."""
    bare: str = "a # b"


def read_schema(name: str) -> dict[str, Any]:
    return json.loads((SCHEMAS / f"{name}.schema.json").read_text(encoding="utf-8"))


def test_comments_of_fields_describe_their_keys():
    definitions = describe_keys(make_schema("sample", Sample), Sample)["$defs"]
    assert {key: schema.get("description") for key, schema in definitions["Sample"]["properties"].items()} == {
        "inherited": "from the base",
        "renamed": "beside it",
        "above": "Above it, in two lines.",
        "below": "Below it, or null.",
        "bare": None,
    }
    assert definitions["Colour"]["description"] == "A colour.\n``red``: warm"


def test_formats_page_links_to_each_schema():
    assert set(re.findall(r"\(\.\./advisor/schemas/(\S+?)\)", FORMATS)) == {path.name for path in SCHEMAS.iterdir()}


@pytest.mark.parametrize("place", OUTPUTS)
def test_each_stored_key_is_in_a_schema(place):
    text = "".join(path.read_text(encoding="utf-8") for path in SCHEMAS.iterdir())
    described = {*re.findall(r'"(\w+)":', text), *re.findall(r'"title": "(\w+)"', text)}
    keys = {name.removesuffix("?") for names in PINNED[place].values() for name in names if not name.startswith("=")}
    assert keys - described == set()


def test_each_table_of_the_history_is_documented():
    connections = open_database(None, now=0.0).connections
    with connections.read() as connection:
        rows = connection.execute("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'")
        tables = {name for (name,) in rows}
    connections.close()
    cells = re.findall(r"^\| (`.+?) \|", read_section("formats", "history-database"), re.MULTILINE)
    assert set(re.findall(r"`(\w+)`", " ".join(cells))) == tables


@pytest.mark.long
def test_real_recording_fits_the_schemas():
    recording = ROOT / "tests" / "data" / "recordings" / "webhook-outage"
    jsonschema.validate(json.loads((recording / "setup.json").read_bytes()), read_schema("setup"))
    validator = jsonschema.Draft202012Validator(read_schema("objects"))
    lines = gzip.decompress((recording / "objects.jsonl.gz").read_bytes()).splitlines()[::20]
    assert lines
    for line in lines:
        validator.validate(json.loads(line))


def test_body_of_the_webhook_fits_its_schema():
    jsonschema.validate(json.loads(make_json_body([])), read_schema("notices-v1"))
