"""Screenshots for README and docs: of the demo, and of the pages that the walkthroughs write.

``make pictures`` writes them to docs/pictures; ``python -m tests.browser.pictures NAME...`` writes only those.
The demo's clock stands still for each picture, so a picture changes only with its page or the demo's history.
"""

import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from playwright.sync_api import Page

from advisor.cli.serving.demo_history import STORED_START
from advisor.cli.serving.live_demo import OPENING_SECONDS, STORY, LiveDemo
from advisor.cli.serving.past_service import FixedClock
from fakes.paths import ROOT
from tests.browser.chromium import Watch, launch_chromium, open_page
from tests.docs.examples import run_section

PICTURES: Final = ROOT / "docs" / "pictures"
_WALKTHROUGHS: Final = ROOT / "docs" / "walkthroughs"
LARGEST_BYTES: Final = 200_000
_STORY_START: Final = STORED_START + (13 * 24 + 10) * 3600.0
"""A working day at ten in the morning."""


def _get_end(chapter: str) -> float:
    """Return the time of the story just before a chapter ends."""
    return STORY.get_begin(STORY.get_number(chapter) + 1) - 1.0


class Picture(NamedTuple):
    """A path of the demo or a file that a walkthrough writes, and the window size in pixels."""

    path: str
    width: int
    height: int
    walkthrough: str = ""
    story_seconds: float = OPENING_SECONDS  # the moment of the demo that is shown


SHOWN: Final = {
    "page-fleet.png": Picture("/", 1440, 656),
    "page-overview.png": Picture("/operators/kuberay", 1440, 960),
    "page-failed-jobs.png": Picture("/incidents/3", 1440, 958, story_seconds=_get_end("fixed")),
    "page-incident.png": Picture("/incidents/2", 1440, 836),
    "page-queues.png": Picture("/queues/kuberay", 1440, 916, story_seconds=_get_end("hot key")),
    "page-advisory.png": Picture("/advisory/kuberay", 1440, 630, story_seconds=_get_end("stream")),
    "page-changes.png": Picture("/changes/kuberay", 1440, 690),
    "outage.png": Picture("outage.html", 1200, 700, "night"),
    "new-finding.png": Picture("report.html", 1200, 480, "new-finding"),
}


def main(names: Sequence[str]) -> int:
    PICTURES.mkdir(parents=True, exist_ok=True)
    with launch_chromium() as browser, open_page(browser, Watch(), timezone_id="UTC", color_scheme="light") as page:
        for name in names or SHOWN:
            picture = SHOWN[name]
            source = _run_walkthrough(picture.walkthrough) if picture.walkthrough else _open_demo(picture.story_seconds)
            with source as address:
                _take(page, name, address)
    return 0


@contextmanager
def _open_demo(story_seconds: float) -> Iterator[str]:
    """Serve the demo's history up to a time of its story, and yield the address."""
    demo = LiveDemo(0, FixedClock(_STORY_START + story_seconds), story_seconds)
    try:
        demo.open()
        yield demo.address.removesuffix("/")
    finally:
        demo.end()


@contextmanager
def _run_walkthrough(walkthrough: str) -> Iterator[str]:
    """Run a walkthrough's commands, and yield the address of their folder."""
    with tempfile.TemporaryDirectory() as folder:
        run_section((_WALKTHROUGHS / f"{walkthrough}.md").read_text(encoding="utf-8"), Path(folder))
        yield f"{Path(folder).as_uri()}/"


def _take(page: Page, name: str, address: str) -> None:
    picture = SHOWN[name]
    page.set_viewport_size({"width": picture.width, "height": picture.height})
    page.clock.set_fixed_time(_STORY_START + picture.story_seconds)
    page.goto(address + picture.path)
    page.wait_for_load_state("networkidle")
    page.screenshot(path=PICTURES / name)
    page.goto("about:blank")  # or the page would ask a demo that has ended for news
    sys.stderr.write(f"{name}: {(PICTURES / name).stat().st_size} bytes\n")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
