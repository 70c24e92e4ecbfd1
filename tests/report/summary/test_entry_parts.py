"""The quotes of the short report."""

import pytest
from msgspec.structs import replace

from advisor.model.reason import ReasonKind
from advisor.report.summary.entry_parts import find_unexplained_error, quote_message, quote_other_reason
from tests.analysis.rule_tables import table
from tests.report.summary.built_reports import (
    FINDING,
    HEALTHY,
    RETRYING,
    STATED,
    make_reason,
    make_report,
    read_line,
)


@table(
    "message, quoted",
    {
        "two lines": ("a   b\n\n c\n", "a b\nc"),
        "three lines": ("a\nb\nc", "a b c"),
        "1,200 characters": ("x" * 1200, "x" * 1200),
        "more": ("x" * 1201, "x" * 1200 + " [...]"),
    },
)
def test_quoted_message_is_kept_short(message, quoted):
    assert quote_message(make_reason(message)).text == quoted


@pytest.mark.parametrize(("count", "is_named"), [(1, False), (2, True)])
def test_other_reason_names_its_objects_if_it_has_several(count, is_named):
    title, _ = quote_other_reason(make_reason(objects=("RayJob b/y",), object_count=count), "now")
    assert ("b/y" in read_line(title.text)) is is_named


@table(
    "finding, fields, is_found",
    {
        "unknown error": (RETRYING, {}, True),
        "other finding": (FINDING, {}, False),
        "finding is over": (replace(RETRYING, until=900.0), {}, False),
        "stated": (STATED, {}, False),
        "error is over": (RETRYING, {"is_ongoing": False}, False),
        "recognised": (RETRYING, {"is_recognised": True}, False),
        "other vague kind": (RETRYING, {"kind": ReasonKind.CLUSTER_NOT_READY}, False),
    },
)
def test_unknown_error_is_found_while_reconciles_fail(finding, fields, is_found):
    error = make_reason(**{"kind": ReasonKind.OTHER} | fields)
    assert find_unexplained_error(make_report(finding, HEALTHY, reasons=(make_reason(), error))) is (
        error if is_found else None
    )
