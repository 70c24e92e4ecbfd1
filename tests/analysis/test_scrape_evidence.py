from pathlib import Path
from typing import Final

import pytest

from advisor.analysis.inputs.scrape_evidence import ScrapeEvidence, derive_scrape_evidence
from advisor.model.inputs.facts import ControllerFacts
from advisor.model.inputs.source_data import Setup
from advisor.sources.forms import FileSpec, open_files
from tests.pastes import STARTED, list_scrape_times, paste, save
from tests.support import run

TIMES: Final = list_scrape_times()
FIRST, BUSY, LATER, IDLE = TIMES[6], TIMES[8], TIMES[13], TIMES[-1]
LAST_GC: Final = "go_memstats_last_gc_time_seconds"


def read_evidence(*files: Path) -> ScrapeEvidence:
    with open_files([FileSpec(path) for path in files]) as contents:
        assert contents.errors == ()
        return derive_scrape_evidence(contents.scrapes, Setup())


def join_notes(evidence: ScrapeEvidence) -> str:
    return "; ".join(note.message for note in evidence.notes)


def raycluster(evidence: ScrapeEvidence, *, average: bool = False) -> ControllerFacts:
    return (evidence.average if average else evidence.exact).controllers["raycluster"]


def test_one_scrape_gives_gauges_and_means_since_start(tmp_path: Path) -> None:
    evidence = read_evidence(save(tmp_path / "now.txt", paste(BUSY), BUSY))
    average = raycluster(evidence, average=True)
    assert (average.depth_mean, average.active_workers_mean) == (100.0, 1.0)
    assert average.reconcile_seconds_mean == pytest.approx(0.225, rel=0.1)
    assert raycluster(evidence) == ControllerFacts(max_concurrent_reconciles=1.0)
    assert "33.3 s since" in join_notes(evidence)
    assert "a second scrape" in join_notes(evidence)


def test_rate_follows_from_currently_busy_workers(tmp_path: Path) -> None:
    average = raycluster(read_evidence(save(tmp_path / "now.txt", paste(BUSY), BUSY)), average=True)
    assert average.reconciles_per_second == pytest.approx(1 / 0.225, rel=0.1)
    assert average.queue_wait_seconds_mean is None


def test_long_idle_uptime_gives_no_rate_for_a_busy_scrape(tmp_path: Path) -> None:
    text = paste(BUSY).replace(
        "process_start_time_seconds 1.79598066824e+09", f"process_start_time_seconds {BUSY - 86400}"
    )
    average = raycluster(read_evidence(save(tmp_path / "now.txt", text, BUSY)), average=True)
    assert (average.reconciles_per_second, average.queue_wait_seconds_mean) == (None, None)
    assert average.active_workers_mean == 1.0


def test_idle_scrape_gives_totals_over_uptime_as_rates(tmp_path: Path) -> None:
    evidence = read_evidence(save(tmp_path / "idle.txt", paste(IDLE), IDLE))
    total = sum(
        float(line.split()[1])
        for line in paste(IDLE).splitlines()
        if line.startswith('controller_runtime_reconcile_total{controller="raycluster"')
    )
    rate = raycluster(evidence, average=True).reconciles_per_second
    assert rate == pytest.approx(total / (IDLE - STARTED), rel=0.01)


@pytest.mark.parametrize("written", [STARTED - 1e6, IDLE])
def test_last_gc_time_corrects_an_implausible_file_time(written: float, tmp_path: Path) -> None:
    start, now = STARTED - 40000.0, IDLE
    text = paste(IDLE).replace("1.79598066824e+09", str(start)) + f"{LAST_GC} {now - 60.0}\n"
    rate = raycluster(read_evidence(save(tmp_path / "idle.txt", text, written)), average=True).reconciles_per_second
    exact = raycluster(read_evidence(save(tmp_path / "idle.txt", text, now)), average=True).reconciles_per_second
    assert rate is not None
    assert rate == pytest.approx(exact, rel=0.01)


def test_file_older_than_the_process_gives_no_rate(tmp_path: Path) -> None:
    timed = raycluster(read_evidence(save(tmp_path / "idle.txt", paste(IDLE), IDLE)), average=True)
    untimed = raycluster(read_evidence(save(tmp_path / "idle.txt", paste(IDLE), STARTED - 1e6)), average=True)
    assert untimed.reconciles_per_second is None
    assert untimed.reconcile_seconds_mean == timed.reconcile_seconds_mean is not None


def test_two_scrapes_give_rates_between_them(tmp_path: Path) -> None:
    files = [save(tmp_path / f"{at}.txt", paste(at), at) for at in (LATER, FIRST)]
    evidence = read_evidence(*files)
    exact = raycluster(evidence)
    assert exact.active_workers_mean == pytest.approx(1.0, abs=0.05)
    assert exact.reconciles_per_second == pytest.approx(4.4, abs=0.3)
    assert exact.queue_wait_seconds_mean is not None
    assert evidence.average.controllers == {}
    assert "14 s between" in join_notes(evidence)


def test_scrapes_without_times_give_means_but_no_rates(tmp_path: Path) -> None:
    evidence = read_evidence(save(tmp_path / "both.txt", paste(FIRST) + paste(LATER), LATER))
    exact = raycluster(evidence)
    assert exact.reconciles_per_second is None
    assert exact.reconcile_seconds_mean == pytest.approx(0.225, rel=0.1)
    assert "curl --include" in join_notes(evidence)


def test_date_headers_time_the_scrapes_in_one_file(tmp_path: Path) -> None:
    answers = [
        f"HTTP/1.1 200 OK\nDate: {date}\n\n{paste(at)}"
        for at, date in ((FIRST, "Sun, 29 Nov 2026 19:31:37 GMT"), (LATER, "Sun, 29 Nov 2026 19:31:51 GMT"))
    ]
    exact = raycluster(read_evidence(save(tmp_path / "both.txt", "".join(answers), 0.0)))
    assert exact.reconciles_per_second == pytest.approx(4.4, abs=0.3)


def test_scrape_of_another_process_is_left_out(tmp_path: Path) -> None:
    other = paste(FIRST).replace("1.79598066824e+09", "1.79590000000e+09")
    files = save(tmp_path / "other.txt", other, FIRST), save(tmp_path / "now.txt", paste(LATER), LATER)
    assert "another process: 1" in join_notes(read_evidence(*files))


@pytest.mark.parametrize("is_first_cut", [True, False])
@pytest.mark.parametrize("end", ["controller_runtime_reconcile_total", "workqueue_depth"])
def test_cut_scrape_is_not_compared_with_a_whole_one(tmp_path: Path, end: str, is_first_cut: bool) -> None:
    cut_time, whole_time = (FIRST, LATER) if is_first_cut else (LATER, FIRST)
    cut = save(tmp_path / "cut.txt", paste(cut_time).partition(end)[0], cut_time)
    whole = save(tmp_path / "whole.txt", paste(whole_time), whole_time)
    evidence = read_evidence(cut, whole)
    assert evidence.average == read_evidence(whole).average
    assert "lack metrics of the others: 1" in join_notes(evidence)


@pytest.mark.parametrize("lost", ["", 'max_concurrent_reconciles{controller="raycluster"'])
def test_long_queue_shows_busy_workers_without_their_gauge(tmp_path: Path, lost: str) -> None:
    lines = paste(BUSY).splitlines(keepends=True)
    text = "".join(line for line in lines if "active_workers" not in line and not (lost and lost in line))
    average = raycluster(read_evidence(save(tmp_path / "now.txt", text, BUSY)), average=True)
    assert (average.active_workers_mean, average.queue_wait_seconds_mean) == (1.0, None)


def test_all_clear_of_a_filtered_scrape_is_only_for_its_controllers(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    text = "".join(line for line in paste(BUSY).splitlines(keepends=True) if "rayjob" in line)
    run("analyze", str(save(tmp_path / "grep.txt", text, BUSY)))
    out = capsys.readouterr().out
    assert "Nothing holds rayjob back" in out
    assert "raycluster" in out


def test_all_clear_without_counters_of_errors_is_only_about_the_queue(tmp_path, capsys):
    text = "".join(
        f'workqueue_{name}{{controller="{controller}",name="{controller}"}} {value}\n'
        for name, value in (("depth", 0), ("queue_duration_seconds_sum", 0.1), ("queue_duration_seconds_count", 500))
        for controller in ("raycluster", "rayjob", "rayservice")
    )
    run("analyze", str(save(tmp_path / "grep.txt", text, IDLE)))
    assert "No queue holds the operator back" in capsys.readouterr().out


def test_duplicate_scrape_counts_once(tmp_path: Path) -> None:
    evidence = read_evidence(save(tmp_path / "both.txt", paste(BUSY) * 2, BUSY))
    assert "one scrape" in join_notes(evidence)


def read_lines(tmp_path: Path, *lines: str) -> ScrapeEvidence:
    text = "".join(f"{line}\n" for line in lines).replace("@", "controller_runtime_").replace("{", '{controller="a",')
    return read_evidence(save(tmp_path / "cut.txt", text.replace(",}", "}"), BUSY))


@pytest.mark.parametrize(
    ("lines", "ratio"),
    [
        (['@reconcile_total{result="error"} 5', '@reconcile_total{result="requeue"} 0'], None),
        (["@reconcile_errors_total{} 5", '@reconcile_total{result="success"} 5'], None),
        (['@reconcile_total{result="error"} 5', '@reconcile_total{result="success"} 15'], 0.25),
    ],
)
def test_share_of_errors_needs_all_results(tmp_path: Path, lines: list[str], ratio: float | None) -> None:
    assert read_lines(tmp_path, *lines).average.controllers["a"].error_ratio == ratio


def test_cut_histogram_and_cut_codes_give_no_figure(tmp_path: Path) -> None:
    facts = read_lines(
        tmp_path,
        "@max_concurrent_reconciles{} 1",
        '@reconcile_time_seconds_bucket{le="0.005"} 3',
        'rest_client_requests_total{code="409",method="PUT"} 7',
    ).average
    assert (facts.controllers["a"].reconcile_seconds_p99, facts.client.conflict_ratio) == (None, None)


@pytest.mark.parametrize(("active", "depth", "is_used"), [(1, 2, False), (1, 500, False), (7, 500, True), (1, 1, True)])
def test_depth_beside_free_workers_is_no_backlog(tmp_path: Path, active: int, depth: int, is_used: bool) -> None:
    lines = (f"@active_workers{{}} {active}", "@max_concurrent_reconciles{} 8", f"workqueue_depth{{}} {depth}")
    evidence = read_lines(tmp_path, *lines)
    assert evidence.average.controllers["a"].depth_mean == (depth if is_used else None)
    assert ("is not used" in join_notes(evidence)) != is_used
