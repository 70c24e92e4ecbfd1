"""Draw the timeline of a lab shift for the manual: what waited at which minute, and what the service said.

    python -m lab.shift.picture FOLDER docs/pictures/timeline-NAME.svg

The waits come from the driver's record, truth.json. The states and notices are those of the service that read the
watcher: from replay-sidecar.jsonl if the shift has been replayed, and otherwise from live.jsonl.

timeline-recommendation.svg shows the first 18 minutes of the shift `stream` of ``make lab-backlogs``.
timeline-incident.svg shows a shift with three faults in a row, replayed with ``python -m lab.shift replay``.
Another run has other minutes, so rewrite the example of the page together with its picture.
"""

import argparse
import math
import textwrap
from collections.abc import Mapping, Sequence
from itertools import groupby, pairwise
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from lab.shift.channels import Said, read_said
from lab.shift.driver import Shift, read_shift
from lab.shift.truth import Truth
from lab.shift.waits import Request, Turn
from scripts.diagrams import Drawing

_SOURCE: Final = "sidecar"
_WIDTH: Final = 900
_LEFT: Final = 100
_RIGHT: Final = 880
_CHART_TOP: Final = 44
_CHART_BOTTOM: Final = 214
_BAR_HEIGHT: Final = 26
_MARKER_WIDTH: Final = 20
_WORKERS_TOP: Final = 250
_CAUSES_TOP: Final = 284
_STATES_TOP: Final = 318
_NOTICES_TOP: Final = 352
_LIST_TOP: Final = 412
_LINE_HEIGHT: Final = 18
_LINE_CHARACTERS: Final = 100
_CHARACTER_PIXELS: Final = 8
_SAMPLE_SECONDS: Final = 5
_STATE_KINDS: Final = {"ok": "work", "warning": "time", "critical": "bad", "unknown": "plain"}
"""The colour of each state, as a kind of box of `Drawing`."""


class Span(NamedTuple):
    """One box of a bar; times are Unix seconds."""

    since: float
    until: float
    label: str
    kind: str = "plain"


class Waiting(NamedTuple):
    """The requests whose next step is the operator's at a Unix time, and those of them that are late by then."""

    time: float
    all_count: int
    late_count: int


def count_waiting(requests: Sequence[Request], time: float) -> Waiting:
    """Count the requests that wait at a time. Only what a request has waited so far makes it late."""
    all_count = 0
    late_count = 0
    for request in requests:
        if any(turn.since <= time < turn.until for turn in request.turns):
            past_turns = [Turn(turn.since, min(turn.until, time)) for turn in request.turns if turn.since <= time]
            all_count += 1
            late_count += msgspec.structs.replace(request, turns=past_turns).is_late
    return Waiting(time, all_count, late_count)


def draw_timeline(shift: Shift, requests: Sequence[Request], said: Sequence[Said]) -> str:
    """Return the picture as SVG."""
    notices = [statement for statement in said if statement.channel == "notice"]
    groups = [list(group) for _, group in groupby(notices, key=lambda notice: _format_minute(shift, notice.time))]
    texts = [[line for notice in group for line in _describe_notice(notice.body)] for group in groups]
    drawing = Drawing(
        _WIDTH,
        _LIST_TOP + _LINE_HEIGHT * sum(map(len, texts)),
        "Timeline of a run with a real KubeRay operator",
        "The requests that waited for the operator in each minute, its reconcile workers, and the causes, states and "
        "notices that the advisor's service reported.",
    )
    _draw_chart(drawing, shift, requests)
    _draw_bar(drawing, shift, "workers", _WORKERS_TOP, _list_workers(shift))
    _draw_bar(drawing, shift, "cause", _CAUSES_TOP, _list_phases(said))
    _draw_bar(drawing, shift, "state", _STATES_TOP, _list_states(shift, said))

    drawing.words((20, _NOTICES_TOP + 18), "notices", strong=True)
    top = _LIST_TOP
    left = 0
    for number, (group, lines) in enumerate(zip(groups, texts, strict=True), start=1):
        time = group[0].time
        left = max(_to_x(shift, time) - _MARKER_WIDTH // 2, left + _MARKER_WIDTH)  # beside the one before, not on it
        drawing.box((left, _NOTICES_TOP, _MARKER_WIDTH, _BAR_HEIGHT), (str(number),), "queue")
        drawing.words((20, top), str(number), strong=True)
        drawing.words((42, top), f"minute {_format_minute(shift, time)}")
        for line in lines:
            drawing.words((140, top), line)
            top += _LINE_HEIGHT
    return drawing.text()


def _to_x(shift: Shift, time: float) -> int:
    share = (time - shift.start) / (shift.end - shift.start)
    return round(_LEFT + (_RIGHT - _LEFT) * min(1.0, max(0.0, share)))


def _format_minute(shift: Shift, time: float) -> str:
    return f"{(time - shift.start) / 60.0:.1f}"


def _draw_chart(drawing: Drawing, shift: Shift, requests: Sequence[Request]) -> None:
    length_seconds = round(shift.end - shift.start)
    samples = [count_waiting(requests, shift.start + seconds) for seconds in range(0, length_seconds, _SAMPLE_SECONDS)]
    peak_count = max(1, *(sample.all_count for sample in samples))
    tick_count: int = 10 ** math.floor(math.log10(peak_count))
    top_count = tick_count * math.ceil(peak_count / tick_count)

    def to_y(count: int) -> int:
        return round(_CHART_BOTTOM - (_CHART_BOTTOM - _CHART_TOP) * count / top_count)

    drawing.words((20, 26), "Requests that wait for the operator", strong=True)
    for left, kind, label in ((660, "queue", "still in time"), (790, "bad", "late")):
        drawing.dot(left, 21, kind)
        drawing.words((left + 14, 26), label)
    for count in range(0, top_count + 1, tick_count):
        drawing.line((_LEFT, to_y(count)), (_RIGHT, to_y(count)), "#e1e4e8")
        drawing.words((_LEFT - 22, to_y(count) + 4), str(count), middle=True)

    places = [_to_x(shift, sample.time) for sample in samples]
    for kind, counts in (
        ("queue", [sample.all_count for sample in samples]),
        ("bad", [sample.late_count for sample in samples]),
    ):
        outline = zip(places, map(to_y, counts), strict=True)
        drawing.area([(places[0], _CHART_BOTTOM), *outline, (places[-1], _CHART_BOTTOM)], kind)

    drawing.words((20, _CHART_BOTTOM + 22), "minute", strong=True)
    for minute in range(0, length_seconds // 60 + 1, 2):
        x = _to_x(shift, shift.start + 60.0 * minute)
        drawing.line((x, _CHART_BOTTOM), (x, _CHART_BOTTOM + 6))
        drawing.words((x, _CHART_BOTTOM + 22), str(minute), middle=True)


def _draw_bar(drawing: Drawing, shift: Shift, title: str, top: int, spans: Sequence[Span]) -> None:
    drawing.words((20, top + 18), title, strong=True)
    for span in spans:
        left = _to_x(shift, span.since)
        width = _to_x(shift, span.until) - left
        drawing.box((left, top, width, _BAR_HEIGHT), (), span.kind)
        if _CHARACTER_PIXELS * len(span.label) <= width:
            drawing.words((left + width / 2, top + 18), span.label, middle=True)


def _list_workers(shift: Shift) -> list[Span]:
    ends = [*(time for time, _ in shift.settings[1:]), shift.end]
    return [
        Span(since, until, str(settings.concurrency))
        for (since, settings), until in zip(shift.settings, ends, strict=True)
    ]


def _list_phases(said: Sequence[Said]) -> list[Span]:
    """Return the phases of the incidents, as the service had them at the end."""
    listings = [statement.body["incidents"] for statement in said if statement.channel == "incidents"]
    phases = (phase for incident in listings[-1] for phase in incident["phases"])
    return [Span(phase["since"], phase["until"], phase["cause"] or "open", "time") for phase in phases]


def _list_states(shift: Shift, said: Sequence[Said]) -> list[Span]:
    readings = (statement for statement in said if statement.channel == "state")
    runs = groupby(readings, key=lambda reading: reading.body["platform_state"])
    begins = [(next(run).time, state) for state, run in runs]
    return [
        Span(since, until, "OK" if state == "ok" else state, _STATE_KINDS[state])
        for (since, state), (until, _) in pairwise([*begins, (shift.end, "")])
    ]


def _describe_notice(notice: Mapping[str, Any]) -> list[str]:
    """Return the kind and title of a notice, with its verdict or the first sentence of its next step."""
    next_step = notice["next_step"].partition("\n")[0].partition(". ")[0].removesuffix(".")
    sentences = (
        f"{notice['kind']}: {notice['title']}",
        notice["outcome"] and f"Verdict: {notice['outcome']}",
        next_step,
    )
    return textwrap.wrap(". ".join(filter(None, sentences)) + ".", _LINE_CHARACTERS, break_on_hyphens=False)


def main(arguments: Sequence[str] | None = None) -> None:
    """Draw one shift."""
    parser = argparse.ArgumentParser(description="Draw the timeline of a lab shift.")
    parser.add_argument("folder", type=Path, help="the shift's folder")
    parser.add_argument("picture", type=Path, help="the SVG file to write")
    options = parser.parse_args(arguments)

    replayed = options.folder / f"replay-{_SOURCE}.jsonl"
    statements = read_said(replayed if replayed.exists() else options.folder / "live.jsonl")
    said = [statement for statement in statements if statement.source == _SOURCE]
    truth = msgspec.json.decode((options.folder / "truth.json").read_bytes(), type=Truth)
    options.picture.write_text(draw_timeline(read_shift(options.folder), truth.requests, said), encoding="utf-8")


if __name__ == "__main__":
    main()
