"""Every pinned dependency has a known licence, and restrictive ones are marked."""

import importlib.metadata
import os
from pathlib import Path

import pytest

from fakes.paths import ROOT
from scripts import licences
from scripts.licences import lock_files, normal, pins


class Described(importlib.metadata.Distribution):
    """A distribution that has metadata and no files."""

    def __init__(self, *fields: str) -> None:
        self._text = "\n".join(("Metadata-Version: 2.1", "Name: some.Thing", "Version: 1", *fields, "", ""))

    def read_text(self, filename: str) -> str | None:
        return self._text if filename == "METADATA" else None

    def locate_file(self, path: str | os.PathLike[str]) -> Path:
        raise NotImplementedError


def found(*fields: str) -> tuple[str, bool]:
    """Return the licence of a distribution with these metadata lines."""
    return licences.licence_of("some-thing", {"some-thing": Described(*fields)})


@pytest.mark.long
def test_each_locked_distribution_has_a_known_licence() -> None:
    page = licences.page()
    rows = {line.split("`")[1]: line.split(" | ")[1] for line in page.splitlines() if line.startswith("| `")}
    assert rows.keys() == {pin.name for path in lock_files() for pin in pins(path)}
    assert [name for name, licence in rows.items() if not licence.strip()] == []
    restricted = {name for name, licence in rows.items() if licences.restrictions(licence)}
    assert {"certifi", "hypothesis"} <= restricted
    assert restricted == {line.split("`")[1] for line in page.splitlines() if "**MPL-2.0**" in line and "`" in line}


@pytest.mark.parametrize("name", ["build", pytest.param("sbom", marks=pytest.mark.release)])
@pytest.mark.long
def test_licence_table_agrees_with_installed_metadata(name: str) -> None:
    folders = [str(folder) for folder in (ROOT / f".venv-{name}").glob("lib/python*/site-packages")]
    environment = licences.installed(folders)
    if not environment:
        pytest.skip(f"no .venv-{name} here")
    for pin in pins(ROOT / "requirements" / f"{name}.txt"):
        licence, declared = licences.licence_of(pin.name, environment)
        if declared and pin.name not in licences.installed():
            assert (pin.name, licence) == (pin.name, licences.licence_of(pin.name, {})[0])


@pytest.mark.parametrize(
    ("fields", "licence"),
    [
        (("License-Expression: MIT AND Zlib", "License: whatever"), "MIT AND Zlib"),
        (("License: BSD-3-Clause",), "BSD-3-Clause"),
        (("License: ZPL 2.1",), "ZPL-2.1"),
        (("License: The MIT License (MIT)", "        all of its text"), "MIT"),
        (("Classifier: License :: OSI Approved :: MIT License",), "MIT"),
        (("License: my own", "Classifier: License :: OSI Approved :: Apache Software License"), "Apache-2.0"),
    ],
)
def test_licence_is_read_from_any_metadata_format(fields: tuple[str, ...], licence: str) -> None:
    assert found(*fields) == (licence, True)


@pytest.mark.parametrize(
    "fields",
    [
        (),
        ("License: Dual License",),
        ("License-Expression: GPL-3.0-only",),
        ("License-Expression: MIT AND GPL-3.0-only",),
        ("Classifier: License :: OSI Approved :: BSD License",),
        ("Classifier: License :: OSI Approved :: MIT License", "Classifier: License :: Other/Proprietary License"),
    ],
)
def test_unclear_or_new_licence_is_not_guessed(fields: tuple[str, ...]) -> None:
    assert found(*fields) == ("", False)


def test_unknown_licence_stops_page_generation(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(licences._READ, "jinja2")
    with pytest.raises(LookupError, match=r"^jinja2: .*licence"):
        licences.page()


@pytest.mark.parametrize(
    ("expression", "restricted"),
    [
        ("MIT", []),
        ("MPL-2.0 AND MIT", ["MPL-2.0"]),
        ("MPL-2.0 OR MIT", []),
        ("Apache-2.0 AND (MIT OR MPL-2.0)", []),
    ],
)
def test_permissive_alternative_lifts_restriction_but_addition_does_not(expression: str, restricted: list[str]) -> None:
    assert licences.restrictions(expression) == restricted


def test_names_are_normalised_like_on_an_index() -> None:
    assert normal("Boolean.py") == normal("boolean_py") == "boolean-py"


def test_lock_file_is_parsed_and_invalid_line_is_located(tmp_path: Path) -> None:
    path = tmp_path / "lock.txt"
    digest = "a" * 64
    first_lines = f"# head\nA.b==1.0 ; os_name == 'nt' \\\n    --hash=sha256:{digest}\n"
    path.write_text(f"{first_lines}    # via\n    #   -c x.txt\n    #   c\nd==2\n", encoding="utf-8")
    first, second = pins(path)
    assert (first.name, first.version, first.marker, first.sha256) == ("a-b", "1.0", "os_name == 'nt'", (digest,))
    assert (first.needed_by, second.name, second.sha256) == (("c",), "d", ())
    path.write_text("a>=1\n", encoding="utf-8")
    with pytest.raises(ValueError, match=r"lock\.txt:1: .*: a>=1$"):
        list(pins(path))
