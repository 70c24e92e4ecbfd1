"""Pauses between attempts."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.net.backoff import Backoff, retry_after_seconds


def test_pauses_double_up_to_maximum_until_reset() -> None:
    backoff = Backoff(0.8, 30.0, (1.0, 2.0), lambda: 0.5)
    assert [backoff.next_seconds() for _ in range(3)] == pytest.approx([1.2, 2.4, 4.8])
    assert max(backoff.next_seconds() for _ in range(2000)) == 30.0
    backoff.reset()
    assert backoff.next_seconds() == pytest.approx(1.2)


@given(st.floats(0.0, 1.0), st.floats(0.0, 100.0))
def test_server_can_request_a_longer_pause(random: float, wanted: float) -> None:
    pause = Backoff(1.0, 8.0, (0.5, 1.5), lambda: random).next_seconds(wanted)
    assert pause == max(wanted, 0.5 + random)


def test_requested_date_outside_of_the_calendar_is_ignored() -> None:
    assert retry_after_seconds(f"Thu, 24 Dec {'9' * 20} 18:30:05 GMT", now=0.0) is None
