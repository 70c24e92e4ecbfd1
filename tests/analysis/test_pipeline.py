import shutil
from pathlib import Path

import pytest

from advisor.analysis import Options, analyse, override
from advisor.analysis.options import SHARED_NAMES
from advisor.diagnosis.thresholds import Thresholds
from advisor.errors import NothingToAnalyseError, UnknownNameError
from advisor.model.inputs.policy import Policy
from advisor.model.report import Report
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED
from tests.messages import Mentions

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


@pytest.fixture(scope="module")
def report() -> Report:
    return analyse(RecordingSource(EXAMPLE), UNSIMULATED)


def test_the_shipped_example_is_small() -> None:
    assert sum(path.stat().st_size for path in EXAMPLE.iterdir()) <= 200_000


@pytest.mark.long
def test_progress_names_each_step() -> None:
    steps: list[str] = []
    analyse(RecordingSource(EXAMPLE), UNSIMULATED, steps.append)
    assert steps == ["reading metrics", "reading the log", "reading object changes", "computing signals"]


def test_verdict_names_its_episode(report: Report) -> None:
    assert report.verdict.startswith("At 19:31:31 UTC, for 27 s, ")
    assert [episode.episode.kind.value for episode in report.episodes if episode.is_verdict] == ["load"]


@pytest.mark.long
def test_episodes_cover_the_window_without_gaps(report: Report) -> None:
    windows = [episode.episode.window for episode in report.episodes]
    assert windows[0].start == report.source.window.start
    assert windows[-1].end == report.source.window.end
    assert [window.end for window in windows[:-1]] == [window.start for window in windows[1:]]


@pytest.mark.long
def test_a_metrics_file_alone_is_enough(tmp_path: Path) -> None:
    alone = tmp_path / "some.om.gz"
    shutil.copy(EXAMPLE / "metrics.om.gz", alone)
    report = analyse(RecordingSource(alone), Options())
    assert report.findings[0].code.value == "workers-saturated"
    assert report.advice.concurrency.value >= 8
    assert (report.settings.version, report.settings.version_inferred) == ("1.7+", True)
    assert report.advice.qps.current is None
    reasons = {figure.name: figure.reason for figure in report.missing}
    assert reasons["log.throttle_lines"] == Mentions("no operator log")
    assert "keys" not in report.figures
    assert report.keys == ()


@pytest.mark.long
def test_figures_carry_unit_quality_and_origin(report: Report) -> None:
    figure = report.figures["controllers.raycluster.queue_wait_seconds_mean"]
    assert (figure.unit, figure.quality) == ("seconds", "exact")
    assert figure.value == pytest.approx(9.0992, abs=0.0001)
    assert figure.origin == (
        "delta workqueue_queue_duration_seconds_sum / delta workqueue_queue_duration_seconds_count of raycluster "
        "[metrics.om.gz]"
    )


def test_derived_figures_follow_from_the_signals(report: Report) -> None:
    figures = report.figures
    raycluster = {name.split(".")[-1]: figure.value for name, figure in figures.items() if ".raycluster." in name}
    workers = raycluster["max_concurrent_reconciles"]
    assert figures["throughput_per_second"].value == raycluster["reconciles_per_second"]
    assert figures["needed_workers"].value == pytest.approx(workers / 0.7)
    assert figures["drain_seconds"].value == pytest.approx(
        raycluster["backlog_peak"] * raycluster["work_seconds_mean"] / workers
    )
    write = figures["client.write_api_seconds_mean"].value
    assert figures["bucket_demand_per_second"].value == pytest.approx(workers / write)
    assert figures["limiter_wait_seconds"].value == 0.0


def test_a_gap_in_the_scrapes_is_noted(tmp_path: Path) -> None:
    lines = ["# TYPE controller_runtime_active_workers gauge"]
    lines += [f'controller_runtime_active_workers{{controller="raycluster"}} 0 {time}' for time in (0, 2, 4, 6, 60, 62)]
    path = tmp_path / "gap.om"
    path.write_text("\n".join([*lines, "# EOF", ""]), encoding="utf-8")
    (note,) = analyse(RecordingSource(path), Options()).source.notes
    assert (note.where, note.message) == ("gap.om", Mentions("no samples ... 54 s ... after 00:00:06"))


def test_staggered_replica_scrapes_do_not_distort_gap_detection(tmp_path: Path) -> None:
    lines = ["# TYPE controller_runtime_active_workers gauge"]
    for offset, pod in enumerate(("a", "b", "c")):
        times = [2.0 * step + 0.05 * offset for step in range(20) if step not in (10, 11, 12, 13)]
        lines += [
            f'controller_runtime_active_workers{{controller="raycluster",instance="{pod}"}} 0 {time}' for time in times
        ]
    path = tmp_path / "replicas.om"
    path.write_text("\n".join([*lines, "# EOF", ""]), encoding="utf-8")
    (note,) = analyse(RecordingSource(path), Options()).source.notes
    assert note.message == Mentions("no samples ... 10 s ... after 00:00:18")


def test_one_scrape_is_nothing_to_analyse(tmp_path: Path) -> None:
    path = tmp_path / "one.om"
    path.write_text('controller_runtime_active_workers{controller="raycluster"} 0 1\n# EOF\n', encoding="utf-8")
    with pytest.raises(NothingToAnalyseError, match="fewer than two scrapes") as caught:
        analyse(RecordingSource(path), Options())
    assert caught.value.exit_code == 4
    assert caught.value.hint


def test_unrelated_metrics_are_nothing_to_analyse(tmp_path: Path) -> None:
    path = tmp_path / "other.om"
    path.write_text("http_requests_total 1 1\nhttp_requests_total 2 2\n# EOF\n", encoding="utf-8")
    with pytest.raises(NothingToAnalyseError):
        analyse(RecordingSource(path), Options())


def test_settings_are_overridden_by_name() -> None:
    options = override(Options(), ("thresholds.wait_target_seconds=10", " policy.largest_step = 2"))
    assert options.thresholds.wait_target_seconds == 10.0
    assert options.policy.largest_step == 2.0
    assert options.thresholds.wait_warning_seconds == Options().thresholds.wait_warning_seconds
    assert options.cut_rules == Options().cut_rules


@pytest.mark.parametrize("name", SHARED_NAMES)
@pytest.mark.parametrize(("first", "last"), [("thresholds", "policy"), ("policy", "thresholds")])
def test_threshold_and_alias_are_one_setting(name: str, first: str, last: str) -> None:
    options = override(Options(), (f"{first}.{name}=0.4", f"{last}.{name}=0.5"))
    assert getattr(options.thresholds, name) == getattr(options.policy, name) == 0.5
    default = getattr(Options().thresholds, name)
    assert getattr(Policy(), name) == default
    assert override(options, (f"{first}.{name}={default}",)) == Options()


def test_alias_given_in_python_sets_the_threshold() -> None:
    assert Options(policy=Policy(target_utilisation=0.5)) == Options(thresholds=Thresholds(target_utilisation=0.5))


@pytest.mark.long
def test_an_overridden_bound_changes_the_advice() -> None:
    options = override(Options(), ("policy.cautious=true", "policy.largest_step=2"))
    assert analyse(RecordingSource(EXAMPLE), options).advice.concurrency.value == 2


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("nothing.here=1", "there is no section 'nothing'"),
        ("thresholds.nothing=1", "thresholds has no 'nothing'"),
        ("thresholds.wait_target_seconds=soon", "Expected `float`"),
        ("thresholds.fewest_errors=1.5", "Expected `int`"),
        ("thresholds.wait_warning_seconds=nan", "NaN"),
        ("policy.target_utilisation=0", "Expected `float` >="),
        ("policy.largest_step=inf", "Expected `float` <="),
        ("comparison.load_factor=0", "Expected `float` >"),
        ("thresholds", "thresholds has no ''"),
    ],
)
def test_invalid_override_exits_with_2_and_names_it(text: str, message: str) -> None:
    with pytest.raises(UnknownNameError) as caught:
        override(Options(), (text,))
    assert message in caught.value.message
    assert caught.value.where == f"--set {text}"
    assert caught.value.exit_code == 2
