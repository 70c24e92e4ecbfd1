"""A worker whose parent is stopped at any moment ends without a word."""

import pickle

import pytest

from advisor.analysis.engines.worker import READY, start_process
from fakes.waiting import HANG_SECONDS

ENGINE, WHAT_IF = "advisor.analysis.engines.worker", "advisor.analysis.whatif.process"
WORK = pickle.dumps((len, [b"task" * 100]), pickle.HIGHEST_PROTOCOL)


@pytest.mark.parametrize(("module", "sent"), [(ENGINE, WORK[:200]), (WHAT_IF, b'{"snapshot": {')])
@pytest.mark.long
def test_half_a_request_prints_nothing(module, sent, capfd):
    with start_process(module) as process:
        process.communicate(sent, HANG_SECONDS)
    assert capfd.readouterr().err == ""


def test_answer_that_nobody_reads_prints_nothing(capfd):
    with start_process(ENGINE) as process:
        process.stdin.write(WORK)
        process.stdin.flush()
        assert process.stdout.read(len(READY)) == READY
        process.stdout.close()
        process.stdin.write(pickle.dumps(0))
    assert capfd.readouterr().err == ""
