"""Serving recordings from a real Prometheus."""

import contextlib
import gzip
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import wait_until
from fakes.prometheus import server as module
from fakes.prometheus.server import CLIENT, ServerError, create_tsdb, metrics_file, running, served
from fakes.prometheus.targets import Target, target, with_target
from fakes.prometheus.tools import Tool
from fakes.waiting import HANG_SECONDS
from tests.prometheusserver.direct_queries import Labels, instant, samples
from tests.prometheusserver.fixtures import PrometheusOf
from tests.support import skip_unless_linux

LABEL = re.compile(r'(\w+)="([^"]*)"')
RECORDINGS = ("standby-replica", "throttled-one-worker")


def parse_samples(lines: list[str]) -> dict[Labels, list[tuple[float, float]]]:
    """Parse samples by series; label escapes are not supported."""
    found: dict[Labels, list[tuple[float, float]]] = {}
    for line in lines:
        if not line.startswith("#"):
            series, value, time = line.rsplit(" ", 2)
            key = frozenset([("__name__", series.partition("{")[0]), *LABEL.findall(series)])
            found.setdefault(key, []).append((float(time), float(value)))
    return found


def query_samples(address: str, start: float, end: float) -> dict[Labels, list[tuple[float, float]]]:
    """Query samples by series from the API."""
    return {
        labels: [(float(time), float(value)) for time, value in values]
        for labels, values in samples(address, start, end).items()
    }


def read_lines(recording: Path) -> list[str]:
    return gzip.decompress(metrics_file(recording).read_bytes()).decode().splitlines()


def get_time_range(lines: list[str]) -> tuple[float, float]:
    times = [float(line.rpartition(" ")[2]) for line in lines if not line.startswith("#")]
    return min(times), max(times)


def find_server_pids(address: str) -> list[int]:
    """Return the PIDs of processes started with this listen address."""
    skip_unless_linux()
    wanted = f"--web.listen-address={address.removeprefix('http://')}".encode()
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if wanted in path.read_bytes().split(b"\0"):
                found.append(int(path.parent.name))
    return found


@pytest.fixture
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Redirect ``tempfile`` to an empty folder."""
    folder = tmp_path / "temporary"
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    return folder


@pytest.mark.parametrize("name", RECORDINGS)
@pytest.mark.long
def test_every_sample_of_a_recording_is_stored(prometheus_of: PrometheusOf, data: Path, name: str) -> None:
    lines = read_lines(data / "recordings" / name)
    stored = query_samples(prometheus_of(data / "recordings" / name), *get_time_range(lines))
    wanted = parse_samples(lines)
    assert {key: len(found) for key, found in stored.items()} == {key: len(found) for key, found in wanted.items()}
    assert stored == wanted


def test_families_of_unknown_type_are_stored(prometheus_tool: Tool, tmp_path: Path) -> None:
    """The product writes buckets, sums and counts as separate families."""
    text = (
        '# TYPE w_bucket unknown\nw_bucket{le="1.0",instance="a"} 1 10.5\nw_bucket{le="+Inf",instance="a"} 2 10.5\n'
        '# TYPE w_count unknown\nw_count{instance="a"} 2 10.5\n# TYPE w_sum unknown\nw_sum{instance="a"} 2.5 10.5\n'
        '# TYPE adds counter\nadds_total{instance="a"} 7 10.5\nadds_total{instance="a"} 8 12.5\n# EOF\n'
    )
    (tmp_path / "a.om").write_text(text, encoding="utf-8")
    with served(prometheus_tool, tmp_path / "a.om") as address:
        assert query_samples(address, 10, 13) == parse_samples(text.splitlines())


@pytest.mark.long
def test_plain_gzip_list_and_stream_give_the_same_data(prometheus_tool: Tool, data: Path, tmp_path: Path) -> None:
    recording = data / "recordings" / "standby-replica"
    plain = tmp_path / "metrics.om"
    plain.write_bytes(gzip.decompress(metrics_file(recording).read_bytes()))
    lines = read_lines(recording)
    wanted = parse_samples(lines)
    for source in (recording / "metrics.om.gz", plain, [recording]):
        with served(prometheus_tool, source) as address:
            assert query_samples(address, *get_time_range(lines)) == wanted
    create_tsdb(prometheus_tool, [(f"{line}\n" for line in lines)], tmp_path / "tsdb")
    with running(prometheus_tool, tmp_path / "tsdb") as address:
        assert query_samples(address, *get_time_range(lines)) == wanted


@pytest.mark.parametrize("added", [target({"cluster": "eu", "job": 'a"b\\', "pod": "p"}, "replace")])
def test_target_labels_are_on_every_series(prometheus_of: PrometheusOf, data: Path, added: Target) -> None:
    recording = data / "recordings" / "standby-replica"
    lines = read_lines(recording)
    found = query_samples(prometheus_of(recording, target=added), *get_time_range(lines))
    assert all(set(added.labels) <= labels for labels in found)
    assert sum(map(len, found.values())) == sum(map(len, parse_samples(lines).values()))


def test_target_labels_are_added_to_streamed_text(prometheus_tool: Tool, tmp_path: Path) -> None:
    text = ["# TYPE a gauge\n", "a 1 5\na 2 6\n", 'b{job="own"} 1 5\n', "# EOF\n"]
    added = target({"job": "new"})
    create_tsdb(prometheus_tool, [text], tmp_path, target=added)
    with running(prometheus_tool, tmp_path) as address:
        assert query_samples(address, 5, 6) == parse_samples("".join(with_target(text, added)).splitlines())


@pytest.mark.long
def test_samples_of_any_date_are_kept(prometheus_tool: Tool, tmp_path: Path) -> None:
    times = [631152000.0, 1795980809.0, 2556144000.0]
    parts = [[f'a{{x="1"}} {number} {time}\n', "# EOF\n"] for number, time in enumerate(times)]
    create_tsdb(prometheus_tool, parts, tmp_path)
    with running(prometheus_tool, tmp_path) as address:
        assert [instant(address, "a", time)[0]["value"][1] for time in times] == ["0", "1", "2"]


def test_consecutive_files_form_one_history(prometheus_tool: Tool, tmp_path: Path) -> None:
    for number in range(2):
        text = f"a {number} {1000 + number}\n# EOF\n"
        (tmp_path / f"{number}.om").write_text(text, encoding="utf-8")
    with served(prometheus_tool, [tmp_path / "0.om", tmp_path / "1.om"]) as address:
        assert samples(address, 1000, 1001) == {frozenset({("__name__", "a")}): [[1000, "0"], [1001, "1"]]}


def test_server_scrapes_nothing(prometheus_of: PrometheusOf, data: Path) -> None:
    lines = read_lines(data / "recordings" / "standby-replica")
    address = prometheus_of(data / "recordings" / "standby-replica")
    targets = httpx.get(f"{address}/api/v1/targets", **CLIENT).json()["data"]
    assert targets["activeTargets"] == []
    names = httpx.get(f"{address}/api/v1/label/__name__/values", **CLIENT).json()["data"]
    assert set(names) == {dict(labels)["__name__"] for labels in parse_samples(lines)}


def test_process_and_folder_are_removed_on_exit(prometheus_tool: Tool, data: Path, temporary: Path) -> None:
    with served(prometheus_tool, data / "recordings" / "standby-replica") as address:
        assert find_server_pids(address)
        assert list(temporary.iterdir())
    assert find_server_pids(address) == []
    assert list(temporary.iterdir()) == []
    with pytest.raises(httpx.ConnectError):
        httpx.get(f"{address}/-/ready", **CLIENT)


def test_process_and_folder_are_removed_on_exception(prometheus_tool: Tool, data: Path, temporary: Path) -> None:
    serving = served(prometheus_tool, data / "recordings" / "standby-replica")
    with pytest.raises(KeyboardInterrupt) as raised, serving as address:
        raise KeyboardInterrupt(address)
    assert find_server_pids(str(raised.value)) == []
    assert list(temporary.iterdir()) == []


@pytest.mark.long
def test_server_dies_when_the_test_process_is_killed(prometheus_tool: Tool, data: Path, temporary: Path) -> None:
    program = (
        "import sys, time; from pathlib import Path; sys.path.insert(0, sys.argv[1]);"
        "from fakes.prometheus.server import served; from lab.prometheus_builds import find\n"
        "with served(find(sys.argv[2]), Path(sys.argv[3])) as address: print(address, flush=True); time.sleep(600)"
    )
    arguments: list[str | Path] = [ROOT, prometheus_tool.name, data / "recordings" / "standby-replica"]
    with subprocess.Popen(
        [sys.executable, "-c", program, *arguments],
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "TMPDIR": str(temporary)},
    ) as tests:
        assert tests.stdout is not None
        address = tests.stdout.readline().strip()
        assert find_server_pids(address)
        tests.send_signal(signal.SIGKILL)
    wait_until("the server's end", lambda: not find_server_pids(address), HANG_SECONDS, pause=0.01)


@pytest.mark.parametrize(
    ("text", "said"),
    [("no metric at all\n", "invalid syntax"), ("a 1 5\n", "EOF"), ("a 1\n# EOF\n", "timestamp")],
    ids=["words", "cut", "without time"],
)
def test_invalid_openmetrics_is_rejected_with_file_name(
    prometheus_tool: Tool, tmp_path: Path, temporary: Path, text: str, said: str
) -> None:
    (tmp_path / "bad.om").write_text(text, encoding="utf-8")
    with pytest.raises(ServerError, match=rf"bad\.om: (?s:.*){said}"), served(prometheus_tool, tmp_path / "bad.om"):
        pytest.fail("it was served")
    assert list(temporary.iterdir()) == []


@pytest.mark.parametrize(
    "content", [None, b"no gzip", gzip.compress(b"a 1 5\n# EOF\n" * 99, mtime=0)[:-20]], ids=["none", "plain", "cut"]
)
def test_unreadable_file_is_named(prometheus_tool: Tool, tmp_path: Path, content: bytes | None) -> None:
    path = tmp_path / "metrics.om.gz"
    if content is not None:
        path.write_bytes(content)
    with pytest.raises(ServerError, match=r"metrics\.om\.gz: "), served(prometheus_tool, path):
        pytest.fail("it was served")


def test_start_failure_includes_the_log(prometheus_tool: Tool, tmp_path: Path) -> None:
    with pytest.raises(ServerError, match=r"(?s)ended with.*--no-such-flag"):
        running(prometheus_tool, tmp_path, flags=["--no-such-flag"]).__enter__()


def test_flags_reach_the_server(prometheus_tool: Tool, tmp_path: Path) -> None:
    create_tsdb(prometheus_tool, [["a 1 5\nb 1 5\n", "# EOF\n"]], tmp_path)
    with running(prometheus_tool, tmp_path, flags=["--query.max-samples=1"]) as address:
        answer = httpx.get(f"{address}/api/v1/query", params={"query": '{__name__!=""}', "time": "5"}, **CLIENT)
    assert answer.status_code == 422
    assert "too many samples" in answer.json()["error"]


@pytest.fixture
def taken() -> Iterator[int]:
    """A port that is bound but not listening."""
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        yield one.getsockname()[1]


def ports(*numbers: int) -> Iterator[list[int]]:
    return iter([[number] for number in numbers])


def test_port_in_use_is_retried_with_another(
    prometheus_tool: Tool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, taken: int
) -> None:
    offered = ports(taken, *free_ports(1))
    monkeypatch.setattr(module, "free_ports", lambda count: next(offered))
    with running(prometheus_tool, tmp_path) as address:
        assert not address.endswith(f":{taken}")
        assert httpx.get(f"{address}/-/ready", **CLIENT).is_success


def test_other_prometheus_on_the_port_is_not_used(
    prometheus_of: PrometheusOf, prometheus_tool: Tool, data: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = prometheus_of(data / "recordings" / "standby-replica")
    offered = ports(int(other.rpartition(":")[2]), *free_ports(1))
    monkeypatch.setattr(module, "free_ports", lambda count: next(offered))
    with running(prometheus_tool, tmp_path) as address:
        assert address != other


def test_port_retries_are_limited(
    prometheus_tool: Tool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, taken: int
) -> None:
    monkeypatch.setattr(module, "free_ports", lambda count: [taken])
    with pytest.raises(ServerError, match="address already in use"):
        running(prometheus_tool, tmp_path).__enter__()
