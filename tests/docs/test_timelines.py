"""The script that draws a lab shift for the manual."""

from pathlib import Path
from typing import Final
from xml.etree import ElementTree as ET

import msgspec
import pytest

from lab.scenario import OperatorSettings
from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.picture import count_waiting, main
from lab.shift.truth import Truth
from lab.shift.waits import Request, Turn

_REQUEST: Final = Request("start", "RayCluster team-a/demo", pod_count=0, turns=[Turn(0.0, 8.0), Turn(60.0, 70.0)])
"""Its Pods start between its two turns. It becomes late 2 s into the second one."""


@pytest.mark.parametrize(
    ("time", "all_count", "late_count"), [(5, 1, 0), (30, 0, 0), (61, 1, 0), (63, 1, 1), (70, 0, 0)]
)
def test_request_waits_only_in_its_turns_and_is_late_once_they_add_up(
    time: int, all_count: int, late_count: int
) -> None:
    assert count_waiting([_REQUEST], time) == (time, all_count, late_count)


def test_picture_has_what_the_service_said_from_the_watcher(tmp_path: Path) -> None:
    settings = [(0.0, OperatorSettings(release="1.8.0", concurrency=7))]
    Shift(seed=1, start=0.0, end=240.0, settings=settings, happenings=[]).write(tmp_path)
    (tmp_path / "truth.json").write_bytes(msgspec.json.encode(Truth([], [_REQUEST], [])))
    notice = {"kind": "new", "title": "Workers are busy", "outcome": None, "next_step": "Add workers. Restart now."}
    phase = {"since": 0.0, "until": 70.0, "cause": "workers-saturated"}
    said = [
        Said(0.0, "sidecar", "state", {"platform_state": "ok"}),
        Said(90.0, "sidecar", "state", {"platform_state": "critical"}),
        Said(90.0, "sidecar", "notice", notice),
        Said(90.0, "prometheus", "notice", notice | {"title": "From another source"}),
        Said(90.0, "sidecar", "incidents", {"incidents": [{"phases": [phase]}]}),
    ]
    (tmp_path / "live.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(said))

    main([str(tmp_path), str(tmp_path / "timeline.svg")])

    texts = set(ET.parse(tmp_path / "timeline.svg").getroot().itertext())
    assert {"7", "workers-saturated", "OK", "critical", "minute 1.5", "new: Workers are busy. Add workers."} <= texts
    assert not any("another source" in text for text in texts)
