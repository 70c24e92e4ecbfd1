"""Write docs/validation/conformance.md: controller-runtime's behaviours, and the tests that check them.

The behaviours are in tests/simulator/queueing/conformance.toml; tests are found by the ids in their names.
"""

import ast
import gzip
import tomllib
from pathlib import Path

import msgspec

_ROOT = Path(__file__).resolve().parent.parent
_PREFIXES = ("pq", "ml", "ct", "wu", "id", "cf", "hd", "xt")

_HEAD = """\
# Conformance with controller-runtime

`advisor/simulator/queueing` behaves like controller-runtime 0.24: its priority queue, client-go's classic queue,
the work loop, the event handlers and the client limiter. This page shows how that is checked.

## Traces of the real queues

A Go program (`tests/conformance/go`) runs random sequences of operations on the real queues in virtual time, and
records the returned keys, lengths and metrics. Tests replay them on our queues and compare after each operation.
There are {total} sequences: {priority} on the priority queue (`test_priority_traces.py`) and {classic} on
the classic one (`test_classic_traces.py`). The traces are stored in `tests/data/conformance`, so the tests
do not need Go.

After changing the controller-runtime version in its `go.mod`, record them again:

```sh
make conformance     # needs Go; shows what has changed
```

Each version gives identical files. [The README](../../tests/conformance/go/README.md) describes the format.

## Behaviours, line by line

Each row is a behaviour that upstream's tests assert, or that only its code shows (XT). Those tests are in
controller-runtime's `pkg/controller/priorityqueue` (PQ, ML), `pkg/internal/controller` (CT, WU, ID),
`pkg/controller` (CF) and `pkg/handler` (HD). CL rows show where client-go's `util/workqueue` differs. Paths are
relative to `tests`, and a row without a test gives the reason. Warmup needs no separate code here, because sources
start the same way with and without it."""


class _Line(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One behaviour of the conformance list.

    Attributes:
        says: the behaviour.
        by: further tests, whose names lack its id.
        note: the reason for a missing test or a difference.
    """

    says: str
    by: tuple[str, ...] = ()
    note: str = ""


def _list() -> dict[str, dict[str, _Line]]:
    """Return the behaviours by section and id."""
    text = (_ROOT / "tests" / "simulator" / "queueing" / "conformance.toml").read_text(encoding="utf-8")
    return msgspec.convert(tomllib.loads(text), dict[str, dict[str, _Line]])


def _functions() -> dict[str, list[str]]:
    """Map each function name in the queue and runtime tests to its file::function."""
    found: dict[str, list[str]] = {}
    for folder in ("simulator/queueing", "sidecar/runtime"):
        for path in sorted((_ROOT / "tests" / folder).glob("*.py")):
            for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
                if isinstance(node, ast.FunctionDef):
                    found.setdefault(node.name, []).append(f"{folder}/{path.name}::{node.name}")
    return found


def _ids_in(name: str) -> list[str]:
    """Return the ids in a test's name: test_ct_32_wu_16_x has CT-32 and WU-16, test_ct_51_to_54_x has four."""
    prefix, ids, is_range = "", list[str](), False
    for word in name.removeprefix("test_").split("_"):
        if word in _PREFIXES and name.startswith("test_"):
            prefix = word.upper()
        elif prefix and word.isdecimal():
            first = int(ids[-1][-2:]) + 1 if is_range else int(word)
            ids += [f"{prefix}-{number:02}" for number in range(first, int(word) + 1)]
        elif not (prefix and ids and word == "to"):
            break
        is_range = word == "to"
    return ids


def page() -> str:
    """Return the text of docs/validation/conformance.md."""
    known = _functions()
    by_id: dict[str, list[str]] = {}
    for name, places in known.items():
        for check_id in _ids_in(name):
            by_id.setdefault(check_id, []).extend(places)
    counts = [_sequences(f"{queue}-queue") for queue in ("priority", "classic")]
    parts = [_HEAD.format(total=sum(counts), priority=counts[0], classic=counts[1])]
    for title, lines in _list().items():
        rows = []
        for check_id, line in lines.items():
            named = [place for name in line.by for place in known[name]]
            checks = [f"`{place}`" for place in sorted({*by_id.get(check_id, ()), *named})]
            rows.append(f"| {check_id} | {line.says} | {'<br>'.join([*checks, *filter(None, [line.note])])} |")
        head = ("| id | what it does | checked by |", "| --- | --- | --- |")
        parts.append(f"## {title}\n\n" + "\n".join((*head, *rows)))
    return "\n\n".join(parts) + "\n"


def _sequences(name: str) -> int:
    with gzip.open(_ROOT / "tests" / "data" / "conformance" / f"{name}.jsonl.gz") as file:
        return sum(1 for _ in file)
