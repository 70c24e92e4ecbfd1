"""The demo's outage fails jobs that have succeeded, and its pages and README lead to them."""

from collections.abc import Iterator

import httpx
import pytest

from advisor.cli.serving.demo_history import STORED_START
from advisor.cli.serving.live_demo import OPENING_SECONDS, STORY, LiveDemo
from advisor.cli.serving.past_service import FixedClock
from advisor.knowledge.deadlines import SUBMITTER_TIMEOUT_SECONDS
from advisor.model.harm import FAILED_JOB, Harm, select_harms
from advisor.service.demo.story import MAIN, SWEEP_NAMESPACE
from fakes.paths import ROOT
from fakes.waiting import HANG_SECONDS
from tests.messages import Mentions
from tests.service.web.pages import ParsedPage

pytestmark = [pytest.mark.long, pytest.mark.untraced]
OUTAGE_ID = 3
CRASH = STORY.get_number("crash")


@pytest.fixture(scope="module")
def demo() -> Iterator[LiveDemo]:
    live = LiveDemo(0, FixedClock(STORED_START + OPENING_SECONDS))
    try:
        live.open()
        yield live
    finally:
        live.end()


def list_failed_jobs(demo: LiveDemo) -> list[Harm]:
    return select_harms(demo.advisor.store.record.get_details(OUTAGE_ID).harms, FAILED_JOB)


def read_page(demo: LiveDemo, path: str) -> ParsedPage:
    return ParsedPage(httpx.get(demo.address + path, trust_env=False, timeout=HANG_SECONDS).raise_for_status().text)


def test_only_jobs_that_ended_long_before_the_operator_was_back_are_failed(demo):
    down_at, back_at = (STORED_START + STORY.get_begin(number) for number in (CRASH, CRASH + 1))
    failed = list_failed_jobs(demo)
    assert 0 < len(failed) < sum(len(chapter.sweep_run_seconds) for chapter in STORY.chapters)
    for job in failed:
        assert job.namespace == SWEEP_NAMESPACE
        assert down_at <= job.since < back_at - SUBMITTER_TIMEOUT_SECONDS
        assert job.until == pytest.approx(back_at, abs=2.0)


@pytest.mark.parametrize("path", ["", f"operators/{MAIN}"])
def test_first_pages_link_to_the_failed_jobs(demo, path):
    page = read_page(demo, path)
    assert f"/incidents/{OUTAGE_ID}" in page.hrefs()
    assert f"failed {len(list_failed_jobs(demo))} RayJobs" in page.text


def test_readme_has_the_figures_of_the_outage(demo):
    down_seconds, count = STORY.chapters[CRASH].down_seconds, len(list_failed_jobs(demo))
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    assert readme == Mentions(f"down for {down_seconds:.0f} s ... fails {count} jobs ... failed {count} RayJobs")
