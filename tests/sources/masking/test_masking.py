"""What the mask hides, and what it leaves."""

import json
from pathlib import Path
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.text.masking import mask_file, mask_json, mask_lines, mask_result, mask_secrets
from fakes.paths import ROOT
from tests.sources.masking.planting import FORMS, MARK, escape, plant

HARMLESS = (Path(__file__).parent / "harmless.txt").read_text().splitlines()
WRAPPINGS = {
    "alone": lambda text: text,
    "in a sentence": lambda text: f"ValueError: cannot use {text}\nnext line",
    "in JSON": escape,
    "twice in JSON": lambda text: escape(escape(text)),
    "in Python's repr": lambda text: f"RuntimeError({text!r})",
    "joined": lambda text: " ".join(text.replace("\\\n", "").split()),
    "indented": lambda text: "message: |-\n  " + text.replace("\n", "\n  "),
    "with CRLF": lambda text: text.replace("\n", "\r\n"),
}
PIECES = st.sampled_from(sorted({piece for form in FORMS for piece in plant(form, Random(0)).text.split(" ")}))
SOUP = st.lists(PIECES | st.sampled_from(" \n\\\"'{}[]():=,") | st.text(max_size=3), max_size=30).map("".join)


@pytest.mark.parametrize("wrapping", WRAPPINGS)
@given(st.integers(0))
@pytest.mark.long
def test_no_part_of_a_secret_stays(wrapping, seed):
    random = Random(seed)
    masked = [mask_secrets(WRAPPINGS[wrapping](plant(form, random).text)) for form in FORMS]
    assert [text for text in masked if MARK in text] == []


@pytest.mark.parametrize("form", FORMS)
def test_names_and_the_text_around_a_secret_stay(form):
    text, kept = plant(form, Random(0))
    masked = mask_secrets(text)
    assert [words for words in kept if words not in masked] == [], masked
    assert mask_secrets(masked) == masked


@pytest.mark.parametrize("text", HARMLESS)
def test_names_and_words_about_secrets_stay(text):
    assert mask_secrets(text) == text
    assert mask_secrets(escape(text)) == escape(text)


def test_known_messages_stay():
    lines = (ROOT / "tests" / "reasons" / "messages.txt").read_text().splitlines()
    assert [line for line in lines if mask_secrets(line) != line] == []


@pytest.mark.parametrize("value", ["hunter", "1234", "correct horse battery"])
def test_password_may_be_a_word_a_number_or_a_sentence(value):
    assert mask_secrets(f"password: {value}\nuser: me") == "password: ***\nuser: me"
    assert mask_secrets(f"env_vars:\n  A: {value}\npip: []") == "env_vars:\n  A: ***\npip: []"
    assert mask_secrets(f"env_vars:\n  config: {value}") == "env_vars:\n  config: ***"
    assert mask_secrets(f"credentials:\n  pw: {value}\nuser: me") == "credentials:\n  pw: ***\nuser: me"


@pytest.mark.parametrize("opening", ['env_vars = {"A": "b",', 'password="abc', "env_vars:", "Enter password:"])
def test_value_that_never_ends_does_not_hide_the_next_error(opening):
    assert mask_lines([opening, "ValueError: no such model"])[1] == "ValueError: no such model"


@given(st.integers(0))
@pytest.mark.long
def test_log_keeps_its_other_fields(seed):
    random = Random(seed)
    for line in mask_file(escape(plant(form, random).text) for form in FORMS):
        assert MARK not in line
        assert json.loads(line)["after"] == "stays"


@given(st.integers(0))
@pytest.mark.long
def test_log_of_plain_text_has_no_secret(seed):
    random = Random(seed)
    lines = [line for form in FORMS for line in mask_file(plant(form, random).text.split("\n"))]
    assert [line for line in lines if MARK in line] == []


def test_fields_of_json_are_masked_by_their_keys():
    line = '{"a":1,"a":"env:","env":[{"name":"A","value":"b"}],"password":1234,"args":["--token","c","--qps","5"]}'
    masked = line.replace('"b"', '"***"').replace("1234", '"***"').replace('"c"', '"***"')
    assert list(mask_file([f"12:00\tINFO\ttoken=abc\t{line}"])) == [f"12:00\tINFO\ttoken=***\t{masked}"]


def test_stored_result_keeps_its_commands():
    document = b'{"message":"--token=abc \\"x\\"","command":"helm --set env[0].name=A --token=$(cat t)"}'
    assert mask_result(document) == document.replace(b"abc", b"***")


@given(SOUP)
def test_any_text_keeps_its_lines_and_any_json_stays_valid(text):
    assert mask_secrets(text).count("\n") == text.count("\n")
    assert list(json.loads(mask_json(json.dumps({"env": text, "list": [text, 1], "token": {"a": text}})))) == [
        "env",
        "list",
        "token",
    ]
