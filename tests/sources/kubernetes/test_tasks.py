"""Background threads of a live observation."""

import pytest

from advisor.sources.recordings.live.tasks import Tasks
from fakes.waiting import HANG_SECONDS


def test_error_of_a_thread_is_raised_by_check():
    tasks = Tasks()
    tasks.start(lambda: 1 / 0)
    tasks.join(HANG_SECONDS)
    with pytest.raises(ZeroDivisionError):
        tasks.check()
