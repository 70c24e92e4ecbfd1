import re
from pathlib import Path
from typing import Final

import msgspec
import pytest
import yaml

from advisor.cli import entry
from advisor.cli.analyzing.fleet_command import ALL_FAILED
from advisor.cli.entry import FOUND
from advisor.cli.options.fleet_options import fleet_options
from advisor.report.documents.fleet import HEADS
from advisor.sources import fleet_file
from advisor.sources.fleet_file import read_fleet
from advisor.sources.metrics.scraping import DEFAULT_INTERVAL_SECONDS
from fakes.paths import ROOT
from scripts.manual_pages import read_section

PAGE: Final = read_section("formats", "fleet-file")
USAGE: Final = read_section("analyze", "many-operators")
EXAMPLE: Final = (ROOT / "advisor/examples/fleet-with-every-key.yaml").read_text(encoding="utf-8")
SECTIONS: Final[dict[str, type[msgspec.Struct]]] = {
    "fleet-file": fleet_file.FleetSpec,
    "fleet-entry": fleet_file.FleetEntry,
    "prometheus-source": fleet_file.PrometheusSpec,
    "scrape-source": fleet_file.ScrapeSpec,
}


def keys(kind: type[msgspec.Struct]) -> set[str]:
    """Return a struct's keys as they are spelled in files."""
    return {field.encode_name for field in msgspec.structs.fields(kind)}


@pytest.mark.parametrize(("name", "kind"), SECTIONS.items(), ids=list(SECTIONS))
def test_tables_list_exactly_the_accepted_keys(name: str, kind: type[msgspec.Struct]) -> None:
    rows = re.findall(
        r"^\| (`\w+`(?:, `\w+`)*) \|", read_section("formats", name).partition("\n#")[0], flags=re.MULTILINE
    )
    assert {key for row in rows for key in re.findall(r"`(\w+)`", row)} == keys(kind)


def test_keys_of_defaults_are_documented() -> None:
    assert keys(fleet_file.DefaultsSpec) == {"prometheus", "scrape", "version", "args", "profile"}
    for key in keys(fleet_file.DefaultsSpec):
        assert f"`{key}`" in PAGE.partition("| `defaults` |")[2].splitlines()[0]


def test_example_is_valid_and_has_every_key(tmp_path: Path) -> None:
    path = tmp_path / "fleet.yaml"
    path.write_text(EXAMPLE, encoding="utf-8")
    members = read_fleet(path)
    assert len(members) == 8
    assert [member.name for member in members][:2] == ["prod/eu", "prod/us"]
    kinds: list[type[msgspec.Struct]] = [*SECTIONS.values(), fleet_file.DefaultsSpec]
    for kind in kinds:
        missing = [key for key in keys(kind) if not re.search(rf"\b{key}:", EXAMPLE)]
        assert missing == [], kind.__name__


def test_documented_defaults_match_the_code() -> None:
    assert f"time range; default `{fleet_file.PrometheusSpec().last}`" in PAGE
    scrape = fleet_file.ScrapeSpec()
    assert f"defaults `{scrape.duration}` and `{DEFAULT_INTERVAL_SECONDS:g}s`" in PAGE
    assert yaml.safe_load(EXAMPLE)["schema"] == fleet_file.SCHEMA


def test_columns_of_the_summary_are_documented() -> None:
    assert [head for head in HEADS if head not in USAGE] == []


def test_exit_codes_and_options_are_documented() -> None:
    codes = {
        int(code) for code in re.findall(r"^\| (\d+) \|", read_section("analyze", "exit-codes"), flags=re.MULTILINE)
    }
    assert codes >= {0, FOUND, 2, ALL_FAILED, entry.INTERRUPTED}

    @fleet_options
    def command(**_: object) -> None:
        """Nothing."""

    flags = [flag for param in command.__click_params__ for flag in param.opts]
    assert len(flags) == 7
    assert [flag for flag in flags if flag not in USAGE] == []
