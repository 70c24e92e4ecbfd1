"""The times of the demo's stored history move to the present, and nothing else does."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.cli.serving.demo_history import STORED_START, move_times
from advisor.model.formatting import format_clock, format_instant
from advisor.report.report_wording import format_utc


def _write(time: float) -> str:
    instant = format_instant(time)
    return f'[{time},"{instant}","since {format_clock(instant, time)}","at {format_utc(time, "%Y-%m-%d %H:%M")} UTC"]'


@given(quarter_seconds=st.integers(-4 * 3600, 4 * 3600), minutes=st.integers(-1000, 10_000_000))
def test_moved_time_reads_as_if_it_had_been_written_later(quarter_seconds, minutes):
    time = STORED_START + quarter_seconds / 4
    assert move_times(_write(time), minutes) == _write(time + 60 * minutes)


def test_day_moves_too():
    assert move_times('{"day":"2026-01-01"}', 24 * 60) == '{"day":"2026-01-02"}'


@pytest.mark.parametrize("text", ["0.1767225600", "17672256001", "21767225600", "127.0.0.11:8095", "1073741824"])
def test_other_numbers_stay(text):
    assert move_times(text, 90) == text
