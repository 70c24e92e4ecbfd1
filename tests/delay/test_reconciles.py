"""How the lines of the log are grouped into reconciles."""

from advisor.delay.reconciles import ReconcileAssembler
from advisor.model.inputs.source_data import Subject
from tests.delay.tables import cases, line

ON_PURPOSE = "delete 2 unhealthy worker Pods"
EXACT_START = line(10, Subject.START, exact=True)


def assemble(*lines):
    return list(map(ReconcileAssembler().add, lines))[-1]


@cases(
    ("lines", "figures"),
    {
        "first line": ([line(10)], (True, 10, 10, 10)),
        "further lines": ([line(10), line(11), line(13)], (False, 10, 11, 13)),
        "line out of order": ([line(10), line(13), line(11)], (False, 10, 13, 13)),
        "higher id": ([line(10), line(12, identity="y")], (True, 12, 12, 12)),
        "lower id": ([line(10), line(12, identity="w")], (True, 12, 12, 12)),
        "another object between": ([line(10), line(11, identity="y", name="b"), line(12)], (False, 10, 10, 12)),
    },
)
def test_lines_with_the_same_id_are_one_reconcile(lines, figures):
    found = assemble(*lines)
    assert (found.is_new, found.began, found.previous_line, found.last_line) == figures


@cases(
    ("lines", "flags"),
    {
        "running": ([line(10, exact=True)], (False, False, False)),
        "ended": ([line(10, Subject.START), line(11, Subject.END)], (False, True, False)),
        "awaits the exact end": ([EXACT_START, line(11, Subject.END)], (True, False, False)),
        "exact end": ([EXACT_START, line(11, Subject.END, exact=True)], (True, True, False)),
        "conflict": ([EXACT_START, line(11, Subject.CONFLICT)], (True, True, False)),
        "usual last line": ([line(10, Subject.LAST_LINE), line(11)], (False, False, True)),
        "goes on": ([line(10, Subject.LAST_LINE), line(11, Subject.POD_CREATED)], (False, False, False)),
    },
)
def test_reconcile_ends_with_an_error_or_an_end_that_is_as_exact_as_its_start(lines, flags):
    found = assemble(*lines)
    assert (found.is_exact, found.has_ended, found.seems_ended) == flags


@cases(
    ("first", "flags", "is_retry"),
    {
        "no error": (line(10, Subject.END), (False, False), False),
        "error": (line(10, Subject.ERROR, detail="refused"), (False, False), True),
        "on purpose": (line(10, Subject.ERROR, detail=ON_PURPOSE), (False, True), False),
        "conflict": (line(10, Subject.CONFLICT, detail=ON_PURPOSE), (True, False), True),
    },
)
def test_reconcile_after_a_real_failure_is_a_retry(first, flags, is_retry):
    found = assemble(first)
    assert (found.has_conflict, found.has_control_flow_error) == flags
    assert not found.is_retry
    assert assemble(first, line(12, identity="y")).is_retry == is_retry


def test_reconcile_counts_its_pods_and_keeps_its_first_error():
    found = assemble(
        line(10, Subject.POD_CREATED), line(11, Subject.POD_CREATED), line(12, Subject.ERROR), line(13, Subject.ERROR)
    )
    assert (found.pods_created, found.error.time) == (2, 12)


@cases(("time", "is_forgotten"), {"earlier": (9, False), "at its line": (10, False), "later": (10.5, True)})
def test_object_is_forgotten_if_its_last_line_is_older(time, is_forgotten):
    assembler = ReconcileAssembler()
    assembler.add(line(10))
    assembler.forget_before(time)
    assert assembler.add(line(20)).is_new == is_forgotten
