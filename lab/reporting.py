"""The tables of ``lab/trials.md``."""

import datetime as dt
import json
import os
import platform
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from fakes.processes import LabError
from lab.binaries import versions
from lab.scenario import load_scenario
from lab.suite import ADVISED, LOOP, Loop, Run, check_recording
from lab.verdicts import Answer


def rewrite(document: Path, text: str, section: str = "runs") -> None:
    """Replace the text between a section's begin and end markers."""
    first, last = f"<!-- {section}: begin -->\n", f"<!-- {section}: end -->\n"
    before, begin, rest = document.read_text(encoding="utf-8").partition(first)
    _, end, after = rest.partition(last)
    if not begin or not end:
        raise LabError(f"{document} has no place for the tables: {first.strip()} and {last.strip()}")
    document.write_text(f"{before}{first}{text}{last}{after}", encoding="utf-8")


def tables(runs: Sequence[Run], shared: Mapping[str, Path]) -> str:
    """Return all tables, including the verdicts on the reference recordings."""
    return "\n".join([*_heading(runs), *_verdicts(runs, shared), *_loops(runs)])


def _heading(runs: Sequence[Run]) -> Iterator[str]:
    times = [run.measured["load_start"] for run in runs]
    days = sorted({dt.datetime.fromtimestamp(time, dt.UTC).date().isoformat() for time in times})
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    yield f"Runs of {' and '.join(dict.fromkeys((days[0], days[-1])))}: {len(runs)}."
    yield ""
    system = f"{platform.system()} {platform.release()}"
    yield f"Machine: {os.cpu_count()} cores, {memory:.0f} GiB, {system}; everything on it."
    yield f"Versions: {', '.join(f'{name} {version}' for name, version in versions())}."
    yield ""


def row(*cells: object) -> str:
    """Return a row of a Markdown table."""
    return f"| {' | '.join(str(cell) for cell in cells)} |"


def table(*names: str) -> Iterator[str]:
    """Yield the head of a Markdown table."""
    yield row(*names)
    yield row(*["---"] * len(names))


def _verdicts(runs: Sequence[Run], shared: Mapping[str, Path]) -> Iterator[str]:
    yield "### Verdicts, compared with the reference recordings"
    yield ""
    yield from table("scenario", "KubeRay", "runs", "verdict", "right", "verdict on the reference recording", "right")
    for name in dict.fromkeys(run.scenario for run in runs if run.scenario != ADVISED):
        same = [run for run in runs if run.scenario == name]
        verdicts = " / ".join(dict.fromkeys(f"{run.finding}: {run.advice}" for run in same))
        right = f"{sum(not run.faults for run in same)} of {len(same)}"
        release = load_scenario(name).operator.release
        yield row(name, release, len(same), verdicts, right, *_check_reference(shared.get(name)))
    yield ""


def _check_reference(folder: Path | None) -> tuple[str, str]:
    """Return the verdict on a reference recording, and its faults or "yes"."""
    if folder is None:
        return "no such recording", ""
    key: dict[str, Any] = json.loads((folder / "expected.json").read_text(encoding="utf-8"))
    run = check_recording(Answer.of(key) if "primary" in key else None, folder.name, folder, {})
    return f"{run.finding}: {run.advice}", "; ".join(run.faults) or "yes"


def _loops(runs: Sequence[Run]) -> Iterator[str]:
    if all(run.scenario != ADVISED for run in runs):
        return
    yield "### Effect of the advice"
    yield ""
    yield from table(
        "run",
        "workers",
        "mean wait in the load (s)",
        "predicted for the verdict's episode (s)",
        "measured there (s)",
        "inside",
        "compare says",
    )
    for after in (run for run in runs if run.scenario == ADVISED):
        before = next((run for run in runs if run.folder == after.folder.parent / LOOP), None)
        if before is None:
            continue
        loop = Loop.of(before, after)
        yield row(
            after.folder.parent.name,
            f"{loop.workers_before} -> {loop.workers_after}",
            f"{loop.wait_before:.2f} -> {loop.wait_after:.2f}",
            f"{loop.check.then:.2f} ({loop.check.low:.2f} to {loop.check.high:.2f})",
            "unknown" if loop.check.measured is None else f"{loop.check.measured:.2f}",
            loop.check.result.value,
            loop.outcome.value,
        )
    yield ""
