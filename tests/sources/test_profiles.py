"""Selecting a profile by name or file."""

from pathlib import Path

import msgspec
import pytest

from advisor.errors import InputFormatError, InputNotFoundError, UnknownNameError
from advisor.knowledge.profiles import PROFILES
from advisor.sources.files.profiles import (
    check_profile,
    get_profile_file,
    make_profile_absolute,
    read_profile,
    select_profile,
)
from scripts.manual_pages import read_example
from tests.messages import Mentions

HEAD = "name: mine\ntitle: Mine\nsummary: Ours.\n"


def write_profile(folder: Path, text: str) -> Path:
    path = folder / "mine.yaml"
    path.write_text(text, encoding="utf-8")
    return path


def test_documented_profile_example_is_valid(tmp_path: Path) -> None:
    profile = read_profile(write_profile(tmp_path, read_example("formats", "profile")))
    assert (profile.name, profile.fixed_workers) == ("database-operator", {"restore": 1})


@pytest.mark.parametrize("profile", PROFILES[1:], ids=lambda profile: profile.name)
def test_profile_round_trips_through_json(tmp_path: Path, profile: object) -> None:
    text = msgspec.json.format(msgspec.json.encode(profile), indent=2).decode()
    assert read_profile(write_profile(tmp_path, text)) == profile


@pytest.mark.parametrize(
    ("text", "line", "message"),
    [
        (HEAD + "qps:\n  flga: --qps\n", 5, "`flga` ... `$.qps`"),
        (HEAD + "colour: red\n", 4, "`colour` ... `$`"),
        (
            HEAD + "qps:\n  flag: qps\n",
            5,
            "Expected `str` matching regex '^--[A-Za-z0-9][A-Za-z0-9._-]*$' - at `$.qps.flag`",
        ),
        (
            HEAD + "burst:\n  defaults:\n    - {value: 1, source: a}\n    - value: 2\n",
            7,
            "`source` ... `$.burst.defaults[1]`",
        ),
        (HEAD + "qps:\n  defaults: [{value: .nan, source: a}]\n", 5, "nan"),
        ("name: Mine\ntitle: a\nsummary: b\n", 1, "Expected `str` matching regex"),
        (
            HEAD + "recognised_by:\n  labels:\n    job: 7\n",
            5,
            "list ... `$.recognised_by.labels[...]`",
        ),
    ],
)
def test_profile_error_names_file_line_and_key(tmp_path: Path, text: str, line: int, message: str) -> None:
    path = write_profile(tmp_path, text)
    with pytest.raises(InputFormatError) as caught:
        read_profile(path)
    assert caught.value.where == f"{path}:{line}"
    assert caught.value.message == Mentions(message)
    assert "`kuberay-advisor docs formats profile`" in caught.value.hint or caught.value.hint == "did you mean flag?"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("- a\n", "holds no mapping"),
        (HEAD + "name: other\n", "'name' ... twice ... line 4"),
        ("name: [\n", "is not YAML"),
        ("title: a\nsummary: b\n", "`name` ... `$`"),
        ("name: kuberay\ntitle: a\nsummary: b\n", "'kuberay'"),
    ],
)
def test_invalid_profile_file_is_refused(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(InputFormatError) as caught:
        read_profile(write_profile(tmp_path, text))
    assert caught.value.message == Mentions(message)


def test_missing_profile_file_is_named(tmp_path: Path) -> None:
    with pytest.raises(InputNotFoundError, match=r"none\.yaml"):
        select_profile(str(tmp_path / "none.yaml"))


def test_name_selects_profile_and_auto_selects_none() -> None:
    chosen = select_profile("flux")
    assert chosen is not None
    assert (chosen.profile.name, chosen.why) == ("flux", "it was chosen")
    assert select_profile("auto") is None
    assert select_profile(None) is None


@pytest.mark.parametrize(
    ("name", "hint"),
    [("fluxx", "did you mean flux? "), ("argo", "did you mean argo-cd? "), ("zzz", "there are auto, kuberay, flux")],
)
def test_unknown_profile_name_gets_a_suggestion(name: str, hint: str) -> None:
    with pytest.raises(UnknownNameError) as caught:
        check_profile(name)
    assert caught.value.message == Mentions(f"'{name}'")
    assert caught.value.hint.startswith(hint)


def test_profile_path_is_resolved_against_the_naming_file(tmp_path: Path) -> None:
    assert get_profile_file("flux") is None
    assert get_profile_file("mine.yaml") == Path("mine.yaml")
    assert make_profile_absolute("mine.yml", tmp_path) == str(tmp_path / "mine.yml")
    assert make_profile_absolute("flux", tmp_path) == "flux"
    chosen = select_profile(str(write_profile(tmp_path, HEAD)))
    assert chosen is not None
    assert chosen.why == Mentions("chosen ... mine.yaml")
