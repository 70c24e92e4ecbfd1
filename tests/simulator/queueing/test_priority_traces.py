"""Traces of controller-runtime v0.24.1's priority queue replayed on ours."""

from collections import Counter
from pathlib import Path

import pytest

from advisor.simulator.queueing.priority_queue import PriorityQueue
from tests.simulator.queueing.traces import Trace, first_difference, read_traces

FILE = Path("conformance") / "priority-queue.jsonl.gz"


def difference(trace: Trace, *, ordered: bool = True) -> str | None:
    """Replay a trace on a default queue; return the first difference."""
    return first_difference(PriorityQueue(), trace, ordered=ordered)


@pytest.mark.long
def test_queue_matches_every_recorded_trace(data: Path) -> None:
    traces = list(read_traces(data / FILE))
    assert len(traces) >= 1500
    assert [text for trace in traces if (text := difference(trace)) is not None] == []


@pytest.mark.long
def test_traces_cover_every_operation_and_option(data: Path) -> None:
    seen: Counter[str] = Counter()
    for trace in read_traces(data / FILE):
        seen.update(label for label in trace["metrics"] if label.startswith("depth{e"))
        for op in trace["ops"]:
            seen[op["op"]] += 1
            seen.update(name for name in op if name not in {"op", "keys", "len"})
            seen["several at once"] += len(op.get("out", ())) > 1
            seen["told to stop"] += "shut_down" in op.get("out", ())
    operations = ("add", "add_after", "get", "done", "forget", "num_requeues", "sleep", "shut_down")
    answers = ("several at once", "told to stop")
    options = ("after_ns", "rate_limited", "priority", "requeues", "out")
    for name in (*operations, *options, *answers):
        assert seen[name] >= 50, name
    assert seen["depth{exceeded_cardinality_limit}"] >= 5


def test_queue_matches_traces_with_sorted_handoffs(shared: Path) -> None:
    traces = list(read_traces(shared / FILE))
    assert len(traces) >= 400
    assert [text for trace in traces if (text := difference(trace, ordered=False)) is not None] == []


def test_altered_trace_is_reported_as_different(data: Path) -> None:
    for name, change in (("len", 99), ("out", ["k0@77"]), ("requeues", 99)):
        trace = next(candidate for candidate in read_traces(data / FILE) if any(name in op for op in candidate["ops"]))
        next(op for op in trace["ops"] if name in op)[name] = change
        assert f"'{name}': " in (difference(trace) or "")
    trace = next(read_traces(data / FILE))
    trace["metrics"]["adds_total"] += 1
    assert "metrics" in (difference(trace) or "")
