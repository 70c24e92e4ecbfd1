"""Reconcile time that the log does not show."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.shadow.reconcile_tracker import Gauges, ReconcileEnded, ReconcileStarted, UnattributedTime


def span(seconds: float, *, late: bool = False) -> ReconcileEnded:
    """Build a reconcile whose log lines span ``seconds``."""
    return ReconcileEnded(
        ReconcileStarted(10.0, "raycluster", "ns/a", exact=False),
        10.0 + seconds,
        10.0 + seconds,
        exact=False,
        late=late,
    )


def scrape(seconds: float | None) -> Gauges:
    """Build gauges with the operator's total reconcile time."""
    return Gauges(reconcile_seconds=seconds)


class TestUnattributed:
    def test_unattributed_time_needs_two_scrapes(self) -> None:
        found = UnattributedTime()
        assert found.unattributed_seconds is None
        found.add_scrape(scrape(100.0))
        assert found.unattributed_seconds is None
        found.add_scrape(scrape(100.0))
        assert found.unattributed_seconds == 0.0

    def test_unattributed_time_is_metric_growth_minus_spans(self) -> None:
        found = UnattributedTime()
        found.add_scrape(scrape(100.0))
        found.end_reconcile(span(2.0))
        found.end_reconcile(span(1.0))
        found.add_scrape(scrape(105.0))
        assert found.unattributed_seconds == pytest.approx(2.0)

    def test_spans_before_the_first_scrape_are_ignored(self) -> None:
        found = UnattributedTime()
        found.end_reconcile(span(50.0))
        found.add_scrape(scrape(100.0))
        found.add_scrape(scrape(101.0))
        assert found.unattributed_seconds == pytest.approx(1.0)

    def test_late_line_is_not_counted_twice(self) -> None:
        found = UnattributedTime()
        found.add_scrape(scrape(0.0))
        found.end_reconcile(span(2.0))
        found.end_reconcile(span(3.0, late=True))
        found.add_scrape(scrape(3.0))
        assert found.unattributed_seconds == pytest.approx(1.0)

    def test_new_process_counts_from_zero(self) -> None:
        found = UnattributedTime()
        for total in (100.0, 110.0, 4.0, 5.0):
            found.add_scrape(scrape(total))
        assert found.unattributed_seconds == pytest.approx(15.0)

    def test_scrape_without_the_sum_is_skipped(self) -> None:
        found = UnattributedTime()
        for total in (100.0, None, 110.0):
            found.add_scrape(scrape(total))
        assert found.unattributed_seconds == pytest.approx(10.0)

    def test_unattributed_time_is_never_negative(self) -> None:
        found = UnattributedTime()
        found.add_scrape(scrape(100.0))
        found.add_scrape(scrape(101.0))
        found.end_reconcile(span(5.0))
        assert found.unattributed_seconds == 0.0

    def test_negative_span_counts_as_zero(self) -> None:
        found = UnattributedTime()
        found.add_scrape(scrape(100.0))
        found.end_reconcile(span(-1.0))
        found.add_scrape(scrape(101.0))
        assert found.unattributed_seconds == pytest.approx(1.0)

    @given(
        reconciles=st.lists(st.tuples(st.floats(0.0, 50.0), st.floats(0.0, 1.0), st.booleans()), max_size=30),
        restart=st.none() | st.integers(0, 30),
    )
    def test_unattributed_time_equals_all_uncovered_parts(
        self, reconciles: list[tuple[float, float, bool]], restart: int | None
    ) -> None:
        found, total, missing = UnattributedTime(), 0.0, 0.0
        found.add_scrape(scrape(total))
        for number, (seconds, share, is_scraped) in enumerate(reconciles):
            if number == restart:
                found.add_scrape(scrape(total))
                total = 0.0
                found.add_scrape(scrape(total))
            total += seconds
            missing += seconds * (1.0 - share)
            found.end_reconcile(span(seconds * share))
            if is_scraped:
                found.add_scrape(scrape(total))
        found.add_scrape(scrape(total))
        assert found.unattributed_seconds == pytest.approx(missing, abs=1e-6)
