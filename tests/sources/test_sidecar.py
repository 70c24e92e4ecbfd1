import gzip
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import msgspec
import pytest

from advisor.analysis import Options, load_source, make_report
from advisor.errors import InputFormatError, InputNotFoundError
from advisor.model.inputs.source_data import Selection, Series, Setup
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.openmetrics_writer import series_lines
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url
from fakes.http.servers import EXAMPLE, send, serving
from tests.messages import Mentions
from tests.sources.fake_sidecar import files, root, serve_files

TINY: Final = b"# TYPE workqueue_depth gauge\nworkqueue_depth 1 10.000\n# EOF\n"
DEPTH: Final = Selection(frozenset({"workqueue_depth"}), {})


@contextmanager
def open_source(held: dict[str, bytes]) -> Iterator[SidecarSource]:
    """Yield a source backed by a fake sidecar with these files."""
    with serving(serve_files(held)) as server, SidecarSource(parse_sidecar_url(root(server)), ScrapeAccess()) as source:
        yield source


class TestAddress:
    @pytest.mark.parametrize(
        ("url", "path", "instance"),
        [
            ("http://pod:8090", "", "pod:8090"),
            ("http://pod:8090/", "", "pod:8090"),
            ("http://pod:8090/metrics", "", "pod:8090"),
            (
                "https://api/api/v1/namespaces/ray/pods/op:8090/proxy/",
                "/api/v1/namespaces/ray/pods/op:8090/proxy",
                "api:443",
            ),
        ],
    )
    def test_sidecar_url_gives_path_and_instance(self, url: str, path: str, instance: str) -> None:
        found = parse_sidecar_url(url)
        assert (found.path, found.instance) == (path, instance)

    @pytest.mark.parametrize("url", ["pod:8090", "ftp://pod", "http://pod/?a=b", "http://pod/#a", "http://a b"])
    def test_invalid_sidecar_url_is_refused(self, url: str) -> None:
        with pytest.raises(ValueError, match=r"URL|http"):
            parse_sidecar_url(url)


class TestReading:
    @pytest.mark.long
    def test_sidecar_gives_the_same_report_as_its_recording(self) -> None:
        with open_source(files()) as source:
            served = make_report(load_source(source), Options())
        recorded = make_report(load_source(RecordingSource(EXAMPLE)), Options())
        assert served.source.kind == "sidecar"
        assert served.source.notes == recorded.source.notes == ()
        assert served.source.samples == recorded.source.samples
        assert served.source.object_changes == recorded.source.object_changes > 0
        assert served.source.log_lines > 0
        for mine, theirs in zip(served.findings, recorded.findings, strict=True):
            assert (mine.code, mine.severity, mine.confidence) == (theirs.code, theirs.severity, theirs.confidence)
            assert [evidence.value for evidence in mine.evidence] == [evidence.value for evidence in theirs.evidence]
        assert {name: figure.value for name, figure in served.figures.items()} == {
            name: figure.value for name, figure in recorded.figures.items()
        }

    def test_origin_names_the_sidecar(self) -> None:
        with (
            serving(serve_files({"metrics.om": TINY})) as server,
            SidecarSource(parse_sidecar_url(server.url), ScrapeAccess()) as source,
        ):
            assert source.series(DEPTH).origin == f"sidecar {server.endpoint.instance}"

    def test_path_prefix_is_kept(self) -> None:
        with serving(serve_files({"metrics.om": TINY}, "/proxy")) as server:
            with SidecarSource(parse_sidecar_url(f"{root(server)}/proxy"), ScrapeAccess()) as source:
                assert source.series(DEPTH).sample_count() == 1
            assert {handler.path.rpartition("/")[0] for handler in server.requests} == {"/proxy/v1/recording"}

    def test_headers_are_sent(self) -> None:
        with serving(serve_files({"metrics.om": TINY})) as server:
            with SidecarSource(parse_sidecar_url(server.url), ScrapeAccess({"X-Scope": "a"})) as source:
                source.series(DEPTH)
            assert [handler.headers["X-Scope"] for handler in server.requests] == ["a"] * 5

    def test_temporary_folder_is_removed_on_exit(self) -> None:
        with open_source({"metrics.om": TINY}) as source:
            source.series(DEPTH)
            folder = source._folder
            assert folder is not None
            assert folder.is_dir()
        assert not folder.exists()
        assert list(source.log()) == []

    def test_setup_is_known_after_samples_are_read(self) -> None:
        setup = Setup(version="1.7.0", args=("--qps=5",), start=1.0, end=2.0)
        with open_source({"metrics.om": TINY, "setup.json": msgspec.json.encode(setup)}) as source:
            assert (source.setup(), list(source.changes())) == (Setup(), [])
            source.series(DEPTH)
            assert source.setup() == setup


class TestProblems:
    def test_missing_sidecar_error_names_url_and_curl_command(self) -> None:
        with (
            serving(serve_files({})) as server,
            SidecarSource(parse_sidecar_url(server.url), ScrapeAccess()) as source,
            pytest.raises(InputNotFoundError) as caught,
        ):
            source.series(DEPTH)
        url = f"{root(server)}/v1/recording/metrics.om"
        assert str(caught.value) == Mentions(f"{url} ... 404 ... curl -v {url}")

    def test_html_page_is_not_a_recording(self) -> None:
        with (
            serving(lambda handler: send(handler, b"<html>", kind="text/html")) as server,
            SidecarSource(parse_sidecar_url(server.url), ScrapeAccess()) as source,
            pytest.raises(InputNotFoundError, match=r"HTML page.*application/openmetrics-text"),
        ):
            source.series(DEPTH)

    def test_sidecar_without_samples_is_an_error(self) -> None:
        with (
            open_source({"metrics.om": b"# EOF\n"}) as source,
            pytest.raises(InputFormatError, match="no sample"),
        ):
            source.series(DEPTH)

    def test_missing_log_objects_and_setup_are_noted(self) -> None:
        with open_source({"metrics.om": TINY}) as source:
            assert source.series(DEPTH).sample_count() == 1
            assert (list(source.log()), list(source.changes()), source.setup()) == ([], [], Setup())
            notes = {note.where: note.message for note in source.notes}
        assert notes == dict.fromkeys(("log.jsonl", "objects.jsonl", "setup.json"), "status 404 Not Found")

    def test_damaged_lines_are_skipped_and_counted(self) -> None:
        held = files()
        held["log.jsonl"] = b'{"time":1.0,"subject":"start"}\n{"time":2.0,"subject":"of-a-later-version"}\n{"tim\n'
        held["objects.jsonl"] = b"[]\n" + held["objects.jsonl"]
        with open_source(held) as source:
            source.series(SELECTION)
            assert [record.time for record in source.log()] == [1.0]
            assert source.log_lines == 3
            assert len(list(source.changes())) > 0
            messages = [f"{note.where}: {note.message}" for note in source.notes]
        assert messages[0] == Mentions("log.jsonl ... 2 of 3 ... JSON")
        assert messages[1].startswith("objects.jsonl: 1 of ")


def test_no_series_gives_only_the_eof_marker() -> None:
    empty: list[Series] = []
    assert list(series_lines(empty)) == ["# EOF"]


@pytest.mark.parametrize("name", ["log.jsonl", "log.jsonl.gz", "log (1).txt"])
@pytest.mark.long
def test_saved_sidecar_log_is_read_as_part_of_recording(tmp_path, name):
    log = files()["log.jsonl"]
    (tmp_path / "metrics.om").write_bytes(TINY)
    (tmp_path / name).write_bytes(gzip.compress(log) if name.endswith(".gz") else b"\n" + log)
    source = RecordingSource(tmp_path)
    assert list(source.log()) == list(RecordingSource(EXAMPLE).log())
    assert source.log_lines == log.count(b"\n")


def test_operator_log_named_like_sidecar_log_is_read(tmp_path):
    (tmp_path / "metrics.om").write_bytes(TINY)
    (tmp_path / "log.jsonl.gz").write_bytes((EXAMPLE / "operator.log.gz").read_bytes())
    assert list(RecordingSource(tmp_path).log()) == list(RecordingSource(EXAMPLE).log())
