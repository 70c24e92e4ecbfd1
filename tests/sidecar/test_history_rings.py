import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import Key
from advisor.model.signal import Window
from advisor.sidecar.history_rings import RecordRing, condense_records
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.work.history import KeyTotals
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"
WINDOW = Window(0.0, 1e12)


def line(
    time: float,
    subject: Subject = Subject.LINE,
    *,
    name: str = "one",
    identity: str = "a",
    controller: str = "raycluster",
) -> LogRecord:
    return LogRecord(
        time=time, subject=subject, controller=controller, namespace="ns", name=name, reconcile_id=identity
    )


def totals(records: list[LogRecord]) -> dict[Key, KeyTotals]:
    """Return the totals by key that an analysis computes from the records."""
    digest = LogDigest()
    for record in records:
        digest.add(record)
    return digest.totals(WINDOW)


@st.composite
def logs(draw: st.DrawFn) -> list[LogRecord]:
    """Draw a log with interleaved reconciles of several keys."""
    open_ids = dict.fromkeys(["one", "two", "three"], 0)
    subjects = st.sampled_from([Subject.LINE] * 6 + [Subject.POD_CREATED, Subject.ERROR, Subject.END])
    records = []
    for time in range(draw(st.integers(0, 60))):
        name = draw(st.sampled_from(sorted(open_ids)))
        open_ids[name] += draw(st.integers(0, 5)) == 0
        records.append(line(float(time), draw(subjects), name=name, identity=f"{name}-{open_ids[name]}"))
    return records


class TestCondensed:
    def test_condensing_keeps_first_last_and_significant_lines(self) -> None:
        first, created, last = line(1), line(3, Subject.POD_CREATED), line(6)
        other = line(4, name="two", identity="b")
        assert condense_records([first, line(2), created, other, line(5), last]) == [first, created, other, last]

    def test_lines_without_reconcile_id_are_kept(self) -> None:
        lines = [line(1, identity=""), line(2, identity=""), line(3, identity="")]
        assert condense_records(lines) == lines

    @given(logs())
    @pytest.mark.long
    def test_condensed_log_gives_the_same_totals(self, records: list[LogRecord]) -> None:
        assert totals(condense_records(records)) == totals(records)


class TestRecordRing:
    @given(logs(), st.integers(1, 7))
    @pytest.mark.long
    def test_ring_gives_the_same_totals_for_any_batching(self, records: list[LogRecord], pieces: int) -> None:
        ring = RecordRing()
        for at in range(0, len(records), pieces):
            ring.add(condense_records(records[at : at + pieces]))
        assert totals(ring.records()) == totals(records)

    def test_ring_is_bounded_and_keeps_the_newest(self) -> None:
        ring = RecordRing(most=10)
        for number in range(100):
            ring.add([line(number, name=f"n{number}", identity=str(number)), line(number + 0.5, identity=str(number))])
        kept = ring.records()
        assert len(kept) <= 20
        assert {record.time for record in kept} >= {99.0, 98.0}
        assert min(record.time for record in kept) >= 80.0

    def test_resize_shrinks_the_ring_immediately(self) -> None:
        ring = RecordRing(most=10)
        ring.add([line(number, Subject.POD_CREATED) for number in range(10)])
        ring.resize(0.2)
        assert [record.time for record in ring.records()] == [8.0, 9.0]

    def test_leader_lines_are_kept_and_other_keyless_lines_dropped(self) -> None:
        ring = RecordRing()
        lost = LogRecord(time=1.0, subject=Subject.LEADER_LOST)
        ring.add([lost, LogRecord(time=2.0, subject=Subject.LINE)])
        assert ring.records() == [lost]

    def test_real_log_shrinks_to_a_third_with_same_totals(self) -> None:
        records = list(RecordingSource(EXAMPLE).log())
        ring = RecordRing()
        ring.add(condense_records(records))
        assert len(ring.records()) < len(records) / 3
        assert totals(ring.records()) == totals(records)
