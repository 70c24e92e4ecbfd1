"""After a real shift, each usual question is answered on the first screen, within two clicks from the start page.

In that shift a rollout lowers the rate limit before a sweep, and later a webhook is down. It has no hot key, and no
load that needs other settings or comes again. So further operators have real recordings of those.
"""

import re
from collections.abc import Iterator
from typing import Final

import pytest
from playwright.sync_api import Browser, Page

from advisor.service.state.history import SampleHistory
from advisor.service.store.store import Store
from fakes.paths import ROOT
from fakes.reports import EXAMPLE
from fakes.service.running_service import World
from fakes.service.sidecar_history import replay_samples
from lab.shift.driver import read_shift
from lab.shift.replay import replay
from tests.analysis.report_examples import after_ten, shift_report
from tests.browser.chromium import Watch, open_page, save_screenshot, serve_app
from tests.recorded_reports import report_on
from tests.service.web.setting_changes import Watched

pytestmark = pytest.mark.release
_SHIFT: Final = ROOT / "tests" / "data" / "shift"
_HOT_KEY: Final = ROOT / "tests" / "shared" / "recordings" / "hot-key-annotation-writer"
_QUESTIONS: Final = {
    "is-it-fine-now": (("sidecar",), {"h1": "OK The operator keeps up now"}),
    "what-happened-and-to-whom": (
        ("sidecar", "webhook"),
        {"#cause": "failed calling webhook", "#length": r"\d (s|min)", "#waited": r"\d+ .*of \d teams"},
    ),
    "what-to-set-after-the-shift": (
        ("sidecar", "Advisory"),
        {"h1": "[Ss]et|Change nothing", "#settings": "Concurrency"},
    ),
    "what-to-set-and-why": (
        ("burst", "Advisory"),
        {"h1": "Set concurrency", "#effect": "about .* between", "#patch": "reconcileConcurrency"},
    ),
    "did-the-rollout-help": (("sidecar", "Advisory"), {"#earlier": "QPS 100 . 2.*no comparable load"}),
    "did-the-change-help": (("tuned",), {"#advice": r"last change helped: \d"}),
    "which-key-is-hot": (("hot", "Queues"), {"h1": "team-b/rc-001", "#keys": "Hot key since"}),
    "how-long-does-each-priority-wait": (("sidecar", "Queues"), {"#priorities": r"normal.*\d m?s.*low.*\d m?s"}),
    "which-team-causes-the-load": (("sidecar", "Queues"), {"#teams tbody tr:first-child": r"\d\d%"}),
}
"""The links to click, and what the parts of the page then show."""


@pytest.fixture(scope="module")
def page(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Page]:
    shift, history = read_shift(_SHIFT), tmp_path_factory.mktemp("shift") / "history.db"
    replay(shift, _SHIFT / "inputs", "sidecar", history=history)
    with Store.open(history, now=shift.end) as store:
        scrapes = list(replay_samples(_HOT_KEY))
        for time, exposition in scrapes:
            SampleHistory(store).keep("hot", shift.end + time - scrapes[-1][0], exposition)
        before = report_on(EXAMPLE)
        Watched("burst", store).sees(shift.end, shift_report(before, shift.end - 60.0))
        tuned = Watched("tuned", store)
        for age_seconds, report in ((3000.0, before), (1500.0, after_ten()), (0.0, after_ten())):
            tuned.sees(shift.end - age_seconds, shift_report(report, shift.end - age_seconds - 60.0))
        app, laptop = World(store=store, now=shift.end, kind="sidecar").app(), {"width": 1440, "height": 900}
        with serve_app(app) as address, open_page(browser, Watch(), base_url=address, viewport=laptop) as opened:
            yield opened


@pytest.mark.parametrize("question", _QUESTIONS)
def test_question_is_answered_within_two_clicks(page: Page, question: str) -> None:
    links, answers = _QUESTIONS[question]
    page.goto("/")
    for link in links:
        found = page.get_by_role("link", name=re.compile(rf"\b{link}\b"))
        assert found.count(), link
        with page.expect_navigation():
            found.first.click()
    save_screenshot(page, question)
    for selector, pattern in answers.items():
        part = page.locator(selector)
        assert re.search(pattern, part.text_content(), re.DOTALL)
        box = part.bounding_box()
        assert box["y"] + box["height"] <= page.viewport_size["height"]
