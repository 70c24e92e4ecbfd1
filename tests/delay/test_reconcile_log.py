"""Which reconciles of an object the log shows."""

from advisor.delay.reconcile_log import ReconcileLog
from advisor.model.inputs.source_data import Subject
from tests.delay.changes import cluster
from tests.delay.tables import cases, line

KEY = cluster(0).id
ERROR = line(12, Subject.ERROR)
EXPECTATION = line(11, Subject.EXPECTATION)


def read(*lines):
    log = ReconcileLog()
    for record in lines:
        log.add(record)
    return log


def begin_at(*times, **fields):
    return [line(time, identity=str(time), **fields) for time in times]


@cases(
    ("lines", "reconciles"),
    {
        "running": ([line(10), EXPECTATION], []),
        "failed": ([line(10), EXPECTATION, ERROR], [(10, 12, ERROR)]),
        "waited for the cache": ([line(10), EXPECTATION, line(13, Subject.END)], [(10, 13, EXPECTATION)]),
        "ended twice": ([line(10), ERROR, line(13, Subject.END), *begin_at(20, 30)], [(20, 30, None), (10, 12, ERROR)]),
        "ended by the next": (begin_at(10, 20, 30, 40, 41), [(30, 40, None), (20, 30, None)]),
        "about no object": (begin_at(10, 20, name=""), []),
    },
)
def test_last_two_finished_reconciles_have_their_times_and_outcome(lines, reconciles):
    assert read(*lines).list_last(KEY, 40) == reconciles


@cases(
    ("since", "until", "is_shown"),
    {
        "before the log": (9.5, 15, False),
        "from its begin": (10, 19.5, True),
        "up to a reconcile": (10, 20, False),
        "after a reconcile": (20, 99, True),
        "from its end": (30, 99, False),
        "after its end": (31, 99, False),
    },
)
def test_log_proves_that_there_was_no_reconcile_only_where_it_goes_on(since, until, is_shown):
    log = read(*begin_at(10, name="b"), line(20), *begin_at(30, name="b"), line(35, Subject.END))
    assert log.shows_no_reconcile(KEY, since, until) == is_shown


@cases(
    ("times", "forgotten_before", "kept"),
    {
        "five": ((10, 20, 30, 40, 50), 50, [30, 40, 50]),
        "two": ((10, 20), 5, [10, 20]),
        "all too old": ((10, 20, 30), 30.5, []),
    },
)
def test_trimming_keeps_the_last_three_reconciles_of_recent_objects(times, forgotten_before, kept):
    log = read(*begin_at(1, name="b"), *begin_at(*times), *begin_at(90, name="b"))
    log.forget_before(forgotten_before)
    assert [time for time in times if not log.shows_no_reconcile(KEY, time - 1, time)] == kept


def test_reconcile_that_outlasts_its_trimming_keeps_its_begin():
    log = read(line(5), line(11))
    log.forget_before(10)
    log.add(ERROR)
    assert log.list_last(KEY, 40) == [(5, 12, ERROR)]
