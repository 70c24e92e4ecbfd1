"""Screenshots for README and docs: of the demo, and of the pages that the walkthroughs write.

``make pictures`` writes them to docs/pictures; ``python -m tests.browser.pictures NAME...`` writes only those.
The demo is live, so its details differ between runs.
"""

import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from fakes.paths import ROOT
from fakes.waiting import HANG_SECONDS, until
from tests.browser.chromium import Watch, launch_chromium, open_page
from tests.docs.examples import run_section
from tests.served import read_port

PICTURES: Final = ROOT / "docs" / "pictures"
_WALKTHROUGHS: Final = ROOT / "docs" / "walkthroughs"
LARGEST_BYTES: Final = 200_000
_DEMO: Final = (sys.executable, "-c", "from advisor.cli import main; main()", "demo", "--listen-port", "0")


class Picture(NamedTuple):
    """A path of the demo or a file that a walkthrough writes, and the window size in pixels."""

    path: str
    width: int
    height: int
    walkthrough: str = ""


SHOWN: Final = {
    "page-fleet.png": Picture("/", 1440, 630),
    "page-overview.png": Picture("/operators/kuberay", 1440, 940),
    "page-incident.png": Picture("/incidents/2", 1440, 836),
    "page-queues.png": Picture("/queues/kuberay", 1440, 950),
    "page-advisory.png": Picture("/advisory/kuberay-staging", 1440, 950),
    "page-changes.png": Picture("/changes/kuberay", 1440, 690),
    "outage.png": Picture("outage.html", 1200, 700, "night"),
    "new-finding.png": Picture("report.html", 1200, 480, "new-finding"),
}


def main(names: Sequence[str]) -> int:
    wanted = {name: SHOWN[name] for name in names or SHOWN}
    PICTURES.mkdir(parents=True, exist_ok=True)
    if of_demo := [name for name, picture in wanted.items() if not picture.walkthrough]:
        _take_of_demo(of_demo)
    for walkthrough in sorted({picture.walkthrough for picture in wanted.values()} - {""}):
        with tempfile.TemporaryDirectory() as folder:
            run_section((_WALKTHROUGHS / f"{walkthrough}.md").read_text(encoding="utf-8"), Path(folder))
            _take([name for name in wanted if SHOWN[name].walkthrough == walkthrough], f"{Path(folder).as_uri()}/")
    return 0


def _take_of_demo(names: Sequence[str]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder) / "told"
        with log.open("w") as file, subprocess.Popen(_DEMO, stderr=file, cwd=folder) as process:
            try:
                until(lambda: "simulated operators are live" in log.read_text(), 3 * HANG_SECONDS)
                _take(names, f"http://127.0.0.1:{read_port(log)}")
            finally:
                process.terminate()


def _take(names: Sequence[str], address: str) -> None:
    with launch_chromium() as browser, open_page(browser, Watch(), timezone_id="UTC", color_scheme="light") as page:
        for name in names:
            picture = SHOWN[name]
            page.set_viewport_size({"width": picture.width, "height": picture.height})
            page.goto(address + picture.path)
            page.wait_for_load_state("networkidle")
            page.screenshot(path=PICTURES / name)
            sys.stderr.write(f"{name}: {(PICTURES / name).stat().st_size} bytes\n")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
