import json
import threading
from collections.abc import Sequence
from pathlib import Path

import pytest

from advisor.model.inputs.source_data import Subject
from advisor.sidecar.log.file_follower import FileFollower, StreamFollower
from advisor.sidecar.log.log_reader import LogBatch, LogReader
from advisor.sidecar.process import CpuBudget
from fakes.waiting import HANG_SECONDS, until

STAMP = "2026-08-21T09:14:{:02d}.000Z"


def line(second: int, message: str, **fields: object) -> bytes:
    """A line of the operator's log."""
    front = {"level": "info", "ts": STAMP.format(second), "logger": "controllers.RayCluster", "msg": message}
    own = {"RayCluster": {"name": "one", "namespace": "ns"}, "reconcileID": "id"}
    return json.dumps(front | own | fields, separators=(",", ":")).encode() + b"\n"


CONTENT = (
    b'{"level":"Level(-5)","ts":"2026-08-21T09:14:05.000Z","msg":"workqueue_items","controller":"raycluster",'
    b'"items":[{"key":{"Namespace":"ns","Name":"one"},"addedCounter":1,"priority":-100}]}\n'
)


class ReaderThread:
    """Runs a log reader in a thread."""

    def __init__(self, reader: LogReader) -> None:
        self.reader = reader
        self.stop = threading.Event()
        self.thread = threading.Thread(target=reader.run, args=(self.stop,), daemon=True)
        self.thread.start()

    def end(self) -> None:
        """Stop the reader and wait for its thread."""
        self.stop.set()
        self.thread.join(HANG_SECONDS)
        assert not self.thread.is_alive()


def subjects(batches: Sequence[LogBatch]) -> list[Subject]:
    return [record.subject for batch in batches for record in batch.records]


class TestReading:
    def test_a_file_is_read_as_it_grows(self, tmp_path: Path) -> None:
        path, received = tmp_path / "operator.log", list[LogBatch]()
        path.write_bytes(line(1, "Reconciling Ingress") + b"no JSON\n")
        run = ReaderThread(LogReader(lambda: FileFollower(path, from_start=True), received.append, CpuBudget(4.0)))
        until(lambda: subjects(received) == [Subject.LINE])
        with path.open("ab") as file:
            file.write(line(2, "Unconditional requeue after", seconds=300) + CONTENT)
        until(lambda: subjects(received) == [Subject.LINE, Subject.END])
        run.end()
        assert run.reader.lines == {"parsed": 3, "unreadable": 1, "dropped": 0}
        assert run.reader.last_time == received[-1].records[-1].time
        assert not run.reader.is_behind
        assert [content.items[0].priority for batch in received for content in batch.contents] == [-100]
        assert run.reader.problem == ""

    def test_missing_file_is_reported_once(self, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
        run = ReaderThread(
            LogReader(lambda: FileFollower(tmp_path / "no.log", from_start=True), lambda _: None, CpuBudget())
        )
        until(lambda: "does not exist yet" in run.reader.problem)
        run.end()
        assert sum("does not exist yet" in line for line in caplog.messages) == 1

    def test_unknown_log_format_shows_a_line(self) -> None:
        run = ReaderThread(
            LogReader(lambda: StreamFollower(lambda _: iter([b"one two\n"] * 3)), lambda _: None, CpuBudget(4.0))
        )
        run.thread.join(HANG_SECONDS)
        assert "one two" in run.reader.problem
        assert run.reader.lines == {"parsed": 0, "unreadable": 3, "dropped": 0}

    def test_reader_ends_with_its_stream(self) -> None:
        received = list[LogBatch]()
        pieces = [line(1, "Reconciling Ingress"), line(2, "updateRayClusterStatus")]
        run = ReaderThread(LogReader(lambda: StreamFollower(lambda _: iter(pieces)), received.append, CpuBudget(4.0)))
        run.thread.join(HANG_SECONDS)
        assert not run.thread.is_alive()
        assert subjects(received) == [Subject.LINE, Subject.LAST_LINE]

    def test_sink_failure_is_raised_and_next_run_continues(self, tmp_path: Path) -> None:
        path = tmp_path / "operator.log"
        path.write_bytes(line(1, "Reconciling Ingress"))

        def fail(_: LogBatch) -> None:
            raise ValueError("no")

        reader = LogReader(lambda: FileFollower(path, from_start=True), fail, CpuBudget(4.0))
        for _ in range(2):
            with pytest.raises(ValueError, match="no"):
                reader.run(threading.Event())
        assert reader.lines["parsed"] == 2

    def test_reader_pauses_beyond_its_cpu_budget(self, tmp_path: Path) -> None:
        path = tmp_path / "operator.log"
        path.write_bytes(line(1, "Reconciling Ingress") * 20_000)
        budget = CpuBudget(0.001, burst_seconds=0.001, longest_pause_seconds=0.2)
        received = list[LogBatch]()
        run = ReaderThread(
            LogReader(lambda: FileFollower(path, from_start=True, most_bytes=10_000), received.append, budget)
        )
        until(lambda: budget.throttled_seconds > 0.3)
        assert run.reader.is_behind
        run.end()
        assert received[0].is_behind
