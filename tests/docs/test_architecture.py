"""The architecture page matches the code."""

import inspect
import re
import sys
import time
from pathlib import Path
from types import FrameType
from typing import Final

import pytest

import advisor
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from fakes.http.servers import sequence, serving, snapshots
from fakes.paths import ROOT
from fakes.service.running_service import World
from tests.service.scheduling.inline_plans import GOING, configured, make_inline_plan

PAGE: Final = (ROOT / "docs" / "architecture.md").read_text(encoding="utf-8")
PACKAGE: Final = Path(inspect.getfile(advisor)).parent
STEP: Final = re.compile(r"^\| \d+ \| `([\w/]+\.py)` \| `([\w.]+)` \|", re.MULTILINE)
FIGURE: Final = "controllers.raycluster.queue_wait_seconds_mean"


def test_every_named_file_exists() -> None:
    named = [path for path in re.findall(r"`([\w/*]+\.\w+)`", PAGE) if "/" in path and "NAME" not in path]
    assert named
    assert [path for path in named if not any(PACKAGE.glob(path)) and not any(ROOT.glob(path))] == []


def test_every_package_is_listed_once() -> None:
    table = PAGE.split("## From the wire")[0]
    named = [name for row in re.findall(r"^\| (`.+?) \|", table, re.MULTILINE) for name in re.findall(r"`(\w+)`", row)]
    packages = {path.parent.name for path in PACKAGE.glob("*/__init__.py")}
    assert sorted(named) == sorted(packages | {"errors"})


@pytest.mark.long
def test_listed_functions_are_called_in_order() -> None:
    steps, called = STEP.findall(PAGE.split("## From a file")[0]), dict[tuple[str, str], None]()

    def note(frame: FrameType, event: str, _: object) -> None:
        if event == "call":
            called[frame.f_code.co_filename, frame.f_code.co_qualname] = None

    world = World(now=time.time())
    with serving(sequence(snapshots())) as server:
        config = configured({"name": "eu", "scrape": {"urls": [server.url], "interval": "1s"}})
        watched = make_inline_plan(config, history=SampleHistory(world.store))
        sys.setprofile(note)
        try:
            for _ in snapshots():
                watched.scrapes[0].once()
            report = watched.targets[0].analyse(GOING)
            StoreSink(world.store, Notifier(NotifyRules(), {}), list).report("eu", world.now, report)
            text = world.client().get("/reports/latest/eu").text
        finally:
            sys.setprofile(None)
    assert FIGURE in PAGE
    assert FIGURE in text.replace("<wbr>", "")
    assert len(steps) <= 12
    listed = [(str(PACKAGE / path), name) for path, name in steps]
    assert [function for function in called if function in listed] == listed
