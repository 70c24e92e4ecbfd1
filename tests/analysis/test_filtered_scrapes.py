"""What `curl .../metrics | grep WORD` leaves of a real operator's metrics never gets a false answer."""

import json
import re
from collections.abc import Sequence
from pathlib import Path
from random import Random
from typing import Final

import pytest

from advisor.diagnosis.engine import is_cause
from advisor.model.finding import FindingCode
from advisor.model.report import Report
from tests.pastes import analyse_files, list_scrape_times, paste, save
from tests.support import SHARED, run

DRAWS: Final = 40
BACKLOG_KEYS: Final = 20
MANY_ERRORS: Final = 50
SCRAPES_APART: Final = 10
FAMILY: Final = re.compile(r"(\w+?)(?:_bucket|_sum|_count)?[{ ]")
DEPTH: Final = "workqueue_depth"
ERRORS: Final = ("controller_runtime_reconcile_errors_total", "controller_runtime_reconcile_total")
BACKLOGS: Final = (
    "recordings/saturated-one-worker",
    "recordings/saturated-classic-queue",
    "recordings/throttled-client",
    "recordings-1.8.0/api-server-slow-1.8.0",
    "recordings-1.8.0/cpu-limited-1.8.0",
    "recordings-1.8.0/restart-resync-1.8.0",
)
FAILURES: Final = ("recordings/errors-quota-refused", "recordings-1.8.0/errors-quota-refused-1.8.0")
HEALTHY: Final = ("recordings/healthy-steady", "recordings-1.8.0/healthy-steady-1.8.0")


def read_scrapes(recording: str) -> list[tuple[float, list[str]]]:
    """Return the time and the lines of each scrape."""
    path = SHARED / recording / "metrics.om.gz"
    return [(time, paste(time, path).splitlines(keepends=True)) for time in list_scrape_times(path)]


def get_family(line: str) -> str:
    return FAMILY.match(line)[1]


def add_up(lines: Sequence[str], family: str) -> float:
    return sum(float(line.split()[-1]) for line in lines if get_family(line) == family)


def find_deepest(scrapes) -> int:
    return max(range(len(scrapes)), key=lambda index: add_up(scrapes[index][1], DEPTH))


def analyse_subset(scrapes, last: int, kept: str, random: Random, folder: Path) -> tuple[Report, str]:
    """Analyse drawn families, always with ``kept``, of one scrape or of two; also return what was drawn."""
    share = random.choice((0.1, 0.4, 0.8))
    all_families = sorted(set(map(get_family, scrapes[last][1])))
    families = {kept, *(family for family in all_families if random.random() < share)}
    indexes = sorted(random.choice(({last}, {max(0, last - SCRAPES_APART), last})))
    files = []
    for index in indexes:
        time, lines = scrapes[index]
        if text := "".join(line for line in lines if get_family(line) in families):
            files.append(save(folder / f"{index}.txt", text, time))
    return analyse_files(*files), f"scrapes {indexes} with {sorted(families)}"


def is_called_healthy(report: Report) -> bool:
    return any(first.code is FindingCode.HEALTHY for first in (*report.findings[:1], *report.candidates[:1]))


@pytest.mark.parametrize("recording", BACKLOGS)
@pytest.mark.long
def test_any_metrics_with_a_backlog_are_not_called_healthy(recording, tmp_path):
    scrapes, random = read_scrapes(recording), Random(recording)
    deep = [index for index, (_, lines) in enumerate(scrapes) if add_up(lines, DEPTH) >= BACKLOG_KEYS]
    for _ in range(DRAWS):
        report, drawn = analyse_subset(scrapes, random.choice(deep), DEPTH, random, tmp_path)
        assert not is_called_healthy(report), drawn


@pytest.mark.parametrize("recording", FAILURES)
@pytest.mark.long
def test_any_metrics_with_failures_are_not_called_healthy(recording, tmp_path):
    scrapes, random = read_scrapes(recording), Random(recording)
    errors = [add_up(lines, ERRORS[0]) for _, lines in scrapes]
    failing = [
        index
        for index in range(SCRAPES_APART, len(scrapes))
        if errors[index] - errors[index - SCRAPES_APART] >= MANY_ERRORS
    ]
    for _ in range(DRAWS):
        report, drawn = analyse_subset(scrapes, random.choice(failing), random.choice(ERRORS), random, tmp_path)
        assert not is_called_healthy(report), drawn


@pytest.mark.parametrize("recording", HEALTHY)
@pytest.mark.long
def test_any_metrics_of_a_healthy_operator_get_no_cause(recording, tmp_path):
    scrapes, random = read_scrapes(recording), Random(recording)
    for _ in range(DRAWS):
        last = random.randrange(SCRAPES_APART, len(scrapes))
        report, drawn = analyse_subset(scrapes, last, "workqueue_adds_total", random, tmp_path)
        assert not any(map(is_cause, report.findings)), drawn


def save_queue(folder: Path, *lines: str) -> Path:
    """Save lines of the form "depth 100" as work queue metrics of RayClusters."""
    text = "".join('workqueue_{}{{name="raycluster"}} {}\n'.format(*line.split()) for line in lines)
    return save(folder / "grep.txt", text, 0.0)


SHORT_WAITS: Final = ("queue_duration_seconds_sum 2", "queue_duration_seconds_count 500")
QUICK_WORK: Final = ("work_duration_seconds_sum 50", "work_duration_seconds_count 500")


@pytest.mark.parametrize(
    ("lines", "is_healthy"),
    [
        (("depth 0", *SHORT_WAITS), True),
        (("depth 3", *SHORT_WAITS, *QUICK_WORK), True),
        (("depth 100", *SHORT_WAITS, *QUICK_WORK), False),
        ((*SHORT_WAITS, *QUICK_WORK), False),
    ],
)
def test_short_finished_waits_show_health_only_beside_a_short_queue(lines, is_healthy, tmp_path):
    assert is_called_healthy(analyse_files(save_queue(tmp_path, *lines))) is is_healthy


def test_depth_alone_is_the_headline_and_the_step_needs_no_prometheus(tmp_path, capsys):
    run("analyze", str(save_queue(tmp_path, "depth 640")))
    out = capsys.readouterr().out
    assert "640 RayClusters are in the queue" in out
    assert "| grep -E" in out
    assert "sum(" not in out


@pytest.mark.long
def test_advised_grep_keeps_the_metrics_that_decide(tmp_path):
    (question, *_) = analyse_files(save_queue(tmp_path, "depth 640")).ask
    pattern = re.search(r"grep -E '(.*)'", question.how)[1]
    for recording in ("recordings/saturated-one-worker", "recordings/throttled-client"):
        scrapes = read_scrapes(recording)
        deepest = find_deepest(scrapes)
        files = [
            save(tmp_path / f"{time}.txt", "".join(line for line in lines if re.search(pattern, line)), time)
            for time, lines in (scrapes[deepest], scrapes[deepest + SCRAPES_APART])
        ]
        expected = json.loads((SHARED / recording / "expected.json").read_text())
        assert analyse_files(*files).findings[0].code == expected["primary"]


def test_metric_that_a_whole_scrape_lacks_is_not_asked_for_by_another_scrape(tmp_path):
    scrapes = read_scrapes("recordings/throttled-client")
    time, lines = scrapes[find_deepest(scrapes) + SCRAPES_APART]
    text = "".join(line for line in lines if "rest_client_r" not in line or "requests_total" in line)
    ways = {question.figure: question.how for question in analyse_files(save(tmp_path / "all.txt", text, time)).ask}
    assert ways["client.limiter_wait_seconds_mean"].startswith("'Waited for")
