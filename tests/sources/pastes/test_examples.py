"""Pasted output gives the right reason, also when cut or wrapped."""

import contextlib
import html
import json
import re
import textwrap

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from advisor.errors import InputError, InputFormatError
from advisor.model.reason import ReasonKind
from tests.reasons import examples as live
from tests.sources.pastes.pasting import EXAMPLES, list_kinds, read

COPIES = {
    "as printed": lambda text: text,
    "quoted": lambda text: textwrap.indent(text, "> ", lambda _: True),
    "fenced amid prose": lambda text: f"Hello, it hangs.\n\n```console\n{text}```\nAny idea?\n",
    "indented": lambda text: textwrap.indent(text, "    "),
    "from Windows": lambda text: "\ufeff" + text.replace("\n", "\r\n"),
    "tabs as spaces": str.expandtabs,
    "from a web page": lambda text: html.escape(text).replace("  ", "\u00a0 ").replace("&#x27;", "'"),
    "from Slack's export": lambda text: html.escape(textwrap.indent(text, "> ", lambda _: True), quote=False),
    "from GitHub Actions": lambda text: textwrap.indent(text, "2025-03-04T10:40:00.1234567Z ", lambda _: True),
    "from Jenkins": lambda text: textwrap.indent(text, "[2025-03-04T10:40:00.123Z] ", lambda _: True),
    "from the journal": lambda text: textwrap.indent(text, "Mar  4 10:40:00 ci run.sh[7]: ", lambda _: True),
    "from Rancher": lambda text: textwrap.indent(text, "Tue, Mar 4 2025 10:40:00 am | ", lambda _: True),
    "with typeset dashes": lambda text: text.replace(" -- ", " \u2014 ").replace(" - INFO - ", " \u2013 INFO \u2013 "),
    "coloured": lambda text: re.sub(r"ERROR|Warning|Running", "\x1b[31m\\g<0>\x1b[0m", text),
}
LOGS = ("console log of 0.4", "JSON log", "structured klog", "error in an info line", "kubectl events")


def test_every_kind_has_an_example():
    assert {example.kind for example in EXAMPLES.values()} == {*ReasonKind, "none"}


@pytest.mark.parametrize("name", EXAMPLES)
@pytest.mark.long_except("autoscaler that has just asked for a worker")
def test_paste_has_one_reason_with_its_object_and_message(name):
    example = EXAMPLES[name]
    expected = [] if example.kind == "none" else [(example.kind, example.subject, True, True)]
    for copy, change in COPIES.items():
        reasons = read(change(example.text)).reasons
        found = [
            (reason.kind, reason.objects[0], example.quote in reason.message, reason.is_ongoing) for reason in reasons
        ]
        assert found == expected, copy


@pytest.mark.parametrize("name", LOGS)
@pytest.mark.parametrize("width", [80, 100, 132])
def test_lines_cut_by_a_terminal_keep_their_message(name, width):
    text = EXAMPLES[name].text.expandtabs()
    cut = "\n".join(line[start : start + width] for line in text.splitlines() for start in range(0, len(line), width))
    assert read(cut).reasons[0].message == read(text).reasons[0].message


@pytest.mark.parametrize("name", LOGS)
def test_lines_wrapped_by_an_editor_keep_their_message(name):
    text = EXAMPLES[name].text.expandtabs()
    options = {"width": 95, "break_long_words": False, "break_on_hyphens": False}
    wrapped = "\n".join(textwrap.fill(line, **options) for line in text.splitlines())
    assert read(wrapped).reasons[0].message == read(text).reasons[0].message


@pytest.mark.parametrize(
    "name", [name for name, (_, _, cluster) in live.EXAMPLES.items() if cluster.bodies and not cluster.records]
)
@pytest.mark.parametrize("dump", [yaml.safe_dump, json.dumps, lambda tree: json.dumps(tree, indent=4)])
def test_pasted_list_has_the_reason_of_the_live_objects(name, dump):
    kind, message, cluster = live.EXAMPLES[name]
    items = [body | {"kind": body["kind"].replace("Operator", "Pod")} for body in cluster.bodies]
    reason = read(dump(json.loads(json.dumps({"kind": "List", "items": items})))).reasons[0]
    assert (reason.kind, reason.is_ongoing) == (kind, True)
    assert message in reason.message


def test_parts_in_several_files_are_judged_together():
    pods, _, events = EXAMPLES["Events of the only Pod in trouble"].text.partition("Its events:")
    assert read(pods, events).reasons[0].message == "Failed: Error: couldn't find key token in Secret ml/hub"


def test_same_failure_in_log_and_events_is_one_reason():
    event = "1m  Warning  FailedToCreateHeadPod  raycluster/train  pods is forbidden: exceeded quota: team"
    assert list_kinds(f"{EXAMPLES['console log of 0.4'].text}\n$ kubectl get events -n ml\n{event}") == [
        "quota-exceeded"
    ]


_LINES = [line for example in EXAMPLES.values() for line in example.text.splitlines()]


@given(st.lists(st.tuples(st.sampled_from(_LINES), st.integers(0, 30), st.integers(0, 400)), max_size=30))
def test_any_mix_of_cut_lines_is_read_or_refused(parts):
    with contextlib.suppress(InputError):
        reasons = read("\n".join(line[start * (start > 20) : end] for line, start, end in parts)).reasons
        assert all(reason.when and reason.next_step.startswith("kubectl ") for reason in reasons)


def test_description_without_blanks_after_colons_is_refused():
    with pytest.raises(InputFormatError):
        list_kinds("Status:\nName:a\nNamespace:b\n")
