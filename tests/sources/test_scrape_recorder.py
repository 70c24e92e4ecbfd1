import gzip
import itertools
import json
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

import msgspec
import pytest

from advisor.analysis import Options, load_source, make_report
from advisor.errors import InputNotFoundError, OutputError
from advisor.model.report import Report
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics import openmetrics_writer
from advisor.sources.metrics.openmetrics_reader import read_openmetrics
from advisor.sources.metrics.scraping import (
    ScrapePlan,
    ScrapeSource,
    ScrapeSummary,
    Scraping,
    SilentReporter,
    distinguish_endpoints,
)
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.pseudonyms import Pseudonyms
from advisor.sources.recordings.recorder import Recorder, RecordingDetails
from advisor.sources.recordings.recording import RecordingSource
from fakes.http.servers import EXAMPLE, FastClock, Server, answer, sequence, serving, snapshots
from fakes.reports import UNSIMULATED
from tests.messages import Mentions

PLAN = ScrapePlan(36.0, 2.0)
ARGS = ("ray-operator", "--reconcile-concurrency", "1", "--watch-namespace=team-a,team-b", "--qps=100.0", "--burst=200")
BESIDE = RecordingDetails(EXAMPLE / "operator.log.gz", EXAMPLE / "objects.jsonl.gz", "1.7.0", ARGS)
OTHERS = (
    "errors-quota-refused",
    "hot-key-big-scale-up",
    "expectation-blocked",
    "verbose-log",
)
UP = b"workqueue_depth 1\n"


def record(
    folder: Path,
    *servers: Server,
    beside: RecordingDetails = BESIDE,
    pseudonyms: Pseudonyms | None = None,
    plan: ScrapePlan = PLAN,
    all_series: bool = False,
) -> tuple[Recorder, ScrapeSummary]:
    """Record the servers with a clock that never waits."""
    recorder = Recorder(folder, beside, pseudonyms)
    endpoints = distinguish_endpoints([server.endpoint for server in servers])
    selection = None if all_series else SELECTION
    scraping = Scraping(endpoints, ScrapeAccess(), plan, selection, reporter=SilentReporter(), clock=FastClock())
    return recorder, recorder.record(scraping, plan)


def analyse_recording(folder: Path, options: Options = UNSIMULATED) -> Report:
    return make_report(load_source(RecordingSource(folder)), options)


def get_figures(report: Report) -> dict[str, float]:
    return {name: figure.value for name, figure in report.figures.items()}


@pytest.mark.long
def test_a_recording_gives_the_same_figures_as_the_live_scrape(tmp_path: Path) -> None:
    bodies = snapshots()
    with serving(sequence(bodies)) as first, serving(sequence(bodies)) as second:
        record(tmp_path / "out", first, beside=RecordingDetails())
        # One address, so that all but the port is the same.
        source = ScrapeSource([second.endpoint], ScrapeAccess(), PLAN, clock=FastClock())
        live = make_report(load_source(source), UNSIMULATED)
    recorded = analyse_recording(tmp_path / "out")
    assert get_figures(recorded) == get_figures(live)
    assert [finding.code for finding in recorded.findings] == [finding.code for finding in live.findings]
    assert recorded.advice == live.advice
    assert recorded.source.notes == live.source.notes == ()
    assert recorded.source.samples == live.source.samples


@pytest.mark.long
def test_folder_has_metrics_log_objects_and_setup(tmp_path: Path) -> None:
    with serving(sequence(snapshots())) as server:
        recorder, outcome = record(tmp_path / "new" / "out", server)
    folder = tmp_path / "new" / "out"
    names = ["metrics.om.gz", "objects.jsonl.gz", "operator.log.gz", "setup.json"]
    assert sorted(path.name for path in folder.iterdir()) == names
    assert json.loads((folder / "setup.json").read_text(encoding="utf-8")) == {
        "version": "1.7.0",
        "args": list(ARGS),
        "start": outcome.start,
        "end": outcome.end,
        "scrape_interval_seconds": 2.0,
    }
    assert (outcome.end - outcome.start, outcome.ok, recorder.problems) == (36.0, 19, [])
    for name in ("operator.log.gz", "objects.jsonl.gz"):
        assert gzip.decompress((folder / name).read_bytes()) == gzip.decompress((EXAMPLE / name).read_bytes())
    report = analyse_recording(folder)
    assert report.findings[0].code == "workers-saturated"
    assert report.settings.qps.value == 100.0


def test_unused_series_are_recorded_only_on_request(tmp_path: Path) -> None:
    body = UP + b'go_goroutines 5\nkuberay_cluster_info{name="a"} 1\nkuberay_cluster_info{name="b"} 1\n'
    with serving(answer(body)) as server:
        record(tmp_path / "few", server, beside=RecordingDetails(), plan=ScrapePlan(2.0, 2.0))
        record(tmp_path / "all", server, beside=RecordingDetails(), plan=ScrapePlan(2.0, 2.0), all_series=True)
    few, every = (gzip.decompress((tmp_path / name / "metrics.om.gz").read_bytes()) for name in ("few", "all"))
    assert b"go_goroutines" not in few
    assert b'name="a"' not in few
    assert b"go_goroutines" in every
    assert b'name="a"' in every
    stores = [read_openmetrics(tmp_path / name / "metrics.om.gz", SELECTION)[0] for name in ("few", "all")]
    counts = [list(store.get("kuberay_cluster_info")[0].values) for store in stores]
    assert counts == [[2.0, 2.0], [2.0, 2.0]]


class TestPseudonyms:
    def names(self, folder: Path) -> set[str]:
        """Return all names in the recording's log and objects."""
        found: set[str] = set()
        for line in gzip.decompress((folder / "objects.jsonl.gz").read_bytes()).splitlines():
            change = json.loads(line)
            found.update((change["namespace"], change["name"], change.get("cluster") or ""))
        text = gzip.decompress((folder / "operator.log.gz").read_bytes()).decode()
        found.update(re.findall(r'"(?:name|namespace|podName)":"([^"]+)"', text))
        return found - {""}

    @pytest.mark.parametrize(
        ("all_series", "options"),
        [(False, UNSIMULATED), (True, UNSIMULATED), pytest.param(False, Options(), marks=pytest.mark.release)],
        ids=["used series", "all series", "simulated advice"],
    )
    @pytest.mark.long
    def test_anonymising_removes_all_names_and_keeps_findings(
        self, tmp_path: Path, options: Options, *, all_series: bool
    ) -> None:
        names = self.names(EXAMPLE)
        assert {"team-a", "rc-000"} <= names
        pseudonyms = Pseudonyms()
        bodies = [body + b'kuberay_cluster_info{name="rc-secret",namespace="team-a"} 1\n' for body in snapshots()]
        with serving(sequence(bodies)) as first, serving(sequence(bodies)) as second:
            record(tmp_path / "plain", first, all_series=all_series)
            record(tmp_path / "clean", second, pseudonyms=pseudonyms, all_series=all_series)
        # No name contains a quote, and most of the quoted parts repeat.
        text = "\n".join(set(read_files(tmp_path / "clean").split('"')))
        survivors = [name for name in (*names, "rc-secret", "127.0.0.1", "10.0.0.", "/var/") if name in text]
        assert survivors == []
        plain, clean = (analyse_recording(tmp_path / target, options) for target in ("plain", "clean"))
        assert get_figures(clean) == get_figures(plain)
        for part in ("advice", "findings", "verdict"):
            shown = json.loads(msgspec.json.encode(getattr(clean, part)))
            assert without_names(getattr(plain, part), names, pseudonyms) == shown
        assert {(key.namespace, key.name, key.busy_seconds) for key in clean.keys if key.busy_share > 0.012} == {
            (pseudonyms.get(key.namespace), pseudonyms.get(key.name), key.busy_seconds)
            for key in plain.keys
            if key.busy_share > 0.012
        }

    @pytest.mark.parametrize(
        "name",
        ["errors-quota-refused", "hot-key-big-scale-up", "expectation-blocked", "verbose-log"],
    )
    @pytest.mark.long
    def test_anonymising_error_heavy_logs_keeps_findings(self, shared: Path, tmp_path: Path, name: str) -> None:
        folder = shared / "recordings" / name
        log = next(path for path in (folder / "operator.stdout.log.gz", folder / "operator.log.gz") if path.exists())
        beside = RecordingDetails(log, folder / "objects.jsonl.gz", "1.7.0", ())
        with serving(answer(UP)) as server:
            for target, pseudonyms in (("plain", None), ("clean", Pseudonyms())):
                record(tmp_path / target, server, beside=beside, pseudonyms=pseudonyms, plan=ScrapePlan(2.0, 2.0))
        for target in ("plain", "clean"):
            # Use the operator's real samples, which contain no object names.
            shutil.copy(folder / "metrics.om.gz", tmp_path / target / "metrics.om.gz")
            (tmp_path / target / "setup.json").unlink()
        text = read_files(tmp_path / "clean", ("operator.log.gz", "objects.jsonl.gz"))
        assert re.findall(r"rc-0|team-[a-z]|g0-worker|job-0|quota-", text) == []
        plain, clean = analyse_recording(tmp_path / "plain"), analyse_recording(tmp_path / "clean")
        assert get_figures(clean) == get_figures(plain)
        ranked = [[(finding.code, finding.severity) for finding in report.findings] for report in (plain, clean)]
        assert ranked[0] == ranked[1]
        knobs = [
            [(name, knob.direction, knob.value) for name, knob in report.advice.knobs()] for report in (plain, clean)
        ]
        assert knobs[0] == knobs[1]

    def test_unreadable_lines_are_dropped(self, tmp_path: Path) -> None:
        log, objects = tmp_path / "log", tmp_path / "objects"
        log.write_text("team-a is down\n{}\n", encoding="utf-8")
        objects.write_text("team-a\n[]\n", encoding="utf-8")
        with serving(answer(UP)) as server:
            record(
                tmp_path / "out", server, beside=RecordingDetails(log, objects, "team-a", ()), pseudonyms=Pseudonyms()
            )
        assert "team-a" not in read_files(tmp_path / "out")

    def test_version_number_survives_anonymising(self, tmp_path: Path) -> None:
        with serving(answer(UP)) as server:
            record(tmp_path / "out", server, beside=RecordingDetails(version="v1.7.0-rc.1"), pseudonyms=Pseudonyms())
        assert json.loads((tmp_path / "out" / "setup.json").read_bytes())["version"] == "v1.7.0-rc.1"


def read_files(folder: Path, names: Sequence[str] = ()) -> str:
    """Concatenate the named files, or all files, decompressing as needed."""
    paths = [folder / name for name in names] or sorted(folder.iterdir())
    data = [path.read_bytes() for path in paths]
    return "\n".join(
        (gzip.decompress(content) if content.startswith(b"\x1f\x8b") else content).decode() for content in data
    )


def without_names(part: object, names: set[str], pseudonyms: Pseudonyms) -> object:
    """Return part of a report as JSON data, with pseudonyms for names."""
    text = msgspec.json.encode(part).decode()
    return json.loads(re.sub(r"[\w-]+", lambda word: pseudonyms.get(word[0]) if word[0] in names else word[0], text))


class TestTrouble:
    def test_non_empty_folder_is_refused(self, tmp_path: Path) -> None:
        (tmp_path / "file").touch()
        with pytest.raises(OutputError, match="not empty"):
            Recorder(tmp_path, RecordingDetails(), None)
        assert [entry.name for entry in tmp_path.iterdir()] == ["file"]

    def test_file_as_output_folder_is_refused(self, tmp_path: Path) -> None:
        (tmp_path / "file").touch()
        with pytest.raises(OutputError, match="cannot be written"):
            Recorder(tmp_path / "file", RecordingDetails(), None)

    @pytest.mark.parametrize("exists", [False, True])
    def test_failed_recording_leaves_nothing_behind(self, tmp_path: Path, *, exists: bool) -> None:
        folder = tmp_path / "out"
        if exists:
            folder.mkdir()
        with serving(answer(b"", 500)) as server, pytest.raises(InputNotFoundError):
            record(folder, server)
        assert folder.exists() == exists
        assert list(tmp_path.rglob("*")) == ([folder] if exists else [])

    def test_vanished_log_is_reported_and_samples_are_kept(self, tmp_path: Path) -> None:
        with serving(answer(UP)) as server:
            recorder, _ = record(tmp_path / "out", server, beside=RecordingDetails(log=tmp_path / "gone"))
        assert recorder.problems == [Mentions(f"{tmp_path / 'gone'} ... No such file")]
        assert RecordingSource(tmp_path / "out").series(SELECTION).sample_count() == 2 * 19  # with the durations

    def test_damaged_log_is_copied_as_far_as_readable(self, tmp_path: Path) -> None:
        log = tmp_path / "log.gz"
        log.write_bytes(gzip.compress(b"a\nb\n")[:-8])
        with serving(answer(UP)) as server:
            recorder, _ = record(tmp_path / "out", server, beside=RecordingDetails(log=log))
        assert gzip.decompress((tmp_path / "out" / "operator.log.gz").read_bytes()) == b"a\nb\n"
        assert "compressed" in recorder.problems[0]

    def test_full_disk_is_an_error_and_keeps_written_data(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        count = itertools.count()

        def full(*_: object) -> None:
            if next(count) == 3:
                raise OSError(28, "No space left on device")

        monkeypatch.setattr(openmetrics_writer.GzipLines, "flush", full)
        with serving(answer(UP)) as server, pytest.raises(OutputError, match="No space left") as failed:
            record(tmp_path / "out", server)
        assert failed.value.where == str(tmp_path / "out")
        assert (tmp_path / "out" / "metrics.om.gz").exists()

    def test_dropped_series_are_reported(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(openmetrics_writer, "_MAX_SERIES", 1)
        with serving(answer(UP + b'workqueue_depth{x="1"} 1\n')) as server:
            recorder, _ = record(tmp_path / "out", server, beside=RecordingDetails())
        assert recorder.problems == [Mentions("too many series ... 38")]
