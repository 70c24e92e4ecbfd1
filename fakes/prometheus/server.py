"""A real Prometheus on loopback, with data from OpenMetrics text.

A server dies with the thread that started it, so start it from the main thread.
"""

import gzip
import json
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import httpx

from fakes.ports import free_ports
from fakes.processes import DIE_WITH_PARENT, LabError, Process, wait_until
from fakes.programs import find_program
from fakes.prometheus.targets import Target, with_target
from fakes.prometheus.tools import Tool
from fakes.waiting import HANG_SECONDS

Command = Sequence[str | Path]
Text = Path | Iterable[str]
"""OpenMetrics text: a recording folder, a plain or gzip file, or chunks of whole lines."""

_START_SECONDS: Final = 120.0
_TRIES: Final = 3
CLIENT: Final[Mapping[str, Any]] = {"trust_env": False, "verify": False, "timeout": HANG_SECONDS}
"""Options of httpx for these servers. They have no TLS, and loading certificates costs more than a request."""
_SETTINGS: Final = (
    # Keep samples of any date.
    "--storage.tsdb.retention.time=100y",
    # Disable compaction, so that it does not run during measurements.
    "--storage.tsdb.min-block-duration=2h",
    "--storage.tsdb.max-block-duration=2h",
)


class ServerError(Exception):
    """Block creation or server start failed; carries the program's output."""


@contextmanager
def served(
    tool: Tool, source: Path | Sequence[Path], *, target: Target | None = None, flags: Sequence[str] = ()
) -> Iterator[str]:
    """Run a temporary Prometheus that holds the source, and yield its address.

    Several files are parts of one history. Recordings have the same labels, so two must never share a server.

    Raises:
        ServerError: the text is not OpenMetrics with times, or the server does not start.
    """
    with tempfile.TemporaryDirectory(prefix="prometheusserver-") as name:
        tsdb = Path(name) / "tsdb"
        create_tsdb(tool, [source] if isinstance(source, Path) else source, tsdb, target=target)
        with running(tool, tsdb, flags=flags) as address:
            yield address


def create_tsdb(tool: Tool, texts: Iterable[Text], tsdb: Path, *, target: Target | None = None) -> None:
    """Convert OpenMetrics texts to TSDB blocks, one text at a time.

    A text is read once for each two hours that it spans, so a long history is best given as one text for each.

    Raises:
        ServerError: a text is not OpenMetrics with times.
    """
    tsdb.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="prometheusserver-") as name:
        plain = Path(name) / "metrics.om"
        for text in texts:
            try:
                _write_plain(text, plain, target)
            except (OSError, ValueError, EOFError) as error:
                raise ServerError(f"{text if isinstance(text, Path) else 'text'}: {error}") from error
            command: list[str | Path] = [tool.promtool, "tsdb", "create-blocks-from", "openmetrics", plain, tsdb]
            done = subprocess.run([*DIE_WITH_PARENT, *command], capture_output=True, text=True, check=False)
            if done.returncode:
                output = (done.stderr or done.stdout).strip()
                raise ServerError(f"{text if isinstance(text, Path) else 'text'}: {output}")


def metrics_file(source: Path) -> Path:
    """Return a recording's metrics file, or the path itself if no folder."""
    return source / "metrics.om.gz" if source.is_dir() else source


def _write_plain(text: Text, plain: Path, target: Target | None) -> None:
    """Write an uncompressed file: promtool uses mmap, so pipes and gzip fail."""
    if isinstance(text, Path):
        path = metrics_file(text)
        if path.suffix == ".gz":
            with gzip.open(path, "rb") as packed, plain.open("wb") as file:
                shutil.copyfileobj(packed, file)
        else:
            shutil.copyfile(path, plain)
        if target is None:
            return
        source = plain.with_suffix(".source")
        plain.rename(source)
        with (
            source.open(encoding="utf-8", newline="\n") as lines,
            plain.open("w", encoding="utf-8", newline="\n") as file,
        ):
            file.writelines(with_target(lines, target))
        source.unlink()
    else:
        with plain.open("w", encoding="utf-8", newline="\n") as file:
            file.writelines(text if target is None else with_target(text, target))


@contextmanager
def running(tool: Tool, tsdb: Path, *, flags: Sequence[str] = ()) -> Iterator[str]:
    """Run a Prometheus on these blocks without scraping, and yield its address.

    Raises:
        ServerError: it does not start.
    """

    def command(listen: str) -> Command:
        own = ("--config.file=/dev/null", f"--storage.tsdb.path={tsdb}", f"--web.listen-address={listen}")
        return (tool.prometheus, *own, *_SETTINGS, *flags)

    def is_ready(address: str) -> bool:
        # Another test's server may have taken the port first.
        return _get(f"{address}/-/ready").is_success and str(tsdb) in _get(f"{address}/api/v1/status/flags").text

    with _listening(f"prometheus {tool.version}", command, is_ready) as address:
        yield address


@contextmanager
def scraping_prometheus(folder: Path, config: Mapping[str, object]) -> Iterator[str]:
    """Run the system's Prometheus with this configuration, and yield its address."""
    program, file = find_program("prometheus"), folder / "prometheus.yaml"
    file.write_text(json.dumps(config))

    def command(listen: str) -> Command:
        return (
            program,
            f"--config.file={file}",
            f"--storage.tsdb.path={folder / 'tsdb'}",
            f"--web.listen-address={listen}",
        )

    with _listening("prometheus", command, lambda url: str(file) in _get(f"{url}/api/v1/status/flags").text) as address:
        yield address


@contextmanager
def victoria_metrics(folder: Path, texts: Iterable[Iterable[str]]) -> Iterator[str]:
    """Run a single-node VictoriaMetrics that holds these OpenMetrics texts, and yield its address."""
    program = find_program("victoria-metrics")

    def command(listen: str) -> Command:
        return (program, f"-storageDataPath={folder}", f"-httpListenAddr={listen}", "-retentionPeriod=100y")

    with _listening("victoria-metrics", command, lambda url: str(folder) in _get(f"{url}/flags").text) as address:
        for text in texts:
            content = "".join(text)
            httpx.post(f"{address}/api/v1/import/prometheus", content=content, **CLIENT).raise_for_status()
        _get(f"{address}/internal/force_flush").raise_for_status()
        yield address


@contextmanager
def alertmanager(folder: Path, config: Path) -> Iterator[str]:
    """Run an Alertmanager without peers, and yield its address."""
    program = find_program("prometheus-alertmanager")

    def command(listen: str) -> Command:
        own = (f"--config.file={config}", f"--storage.path={folder}", f"--web.listen-address={listen}")
        return (program, *own, "--cluster.listen-address=")

    with _listening("alertmanager", command, lambda url: "versionInfo" in _get(f"{url}/api/v2/status").text) as address:
        yield address


def _get(url: str) -> httpx.Response:
    return httpx.get(url, **CLIENT)


@contextmanager
def _listening(name: str, command: Callable[[str], Command], is_ready: Callable[[str], bool]) -> Iterator[str]:
    """Run a server on a free port; try again if another process takes the port first."""
    reason = LabError("")
    for _ in range(_TRIES):
        (port,) = free_ports(1)
        listen = f"127.0.0.1:{port}"
        with tempfile.TemporaryDirectory(prefix="prometheusserver-") as folder:
            process = Process(name, command(listen), Path(folder) / "server.log")
            try:
                try:
                    process.start()
                    _wait(process, f"http://{listen}", is_ready)
                except LabError as error:
                    reason = error
                    continue
                yield f"http://{listen}"
                return
            finally:
                process.stop(signal.SIGKILL)
    raise ServerError(str(reason)) from reason


def _wait(process: Process, address: str, is_ready: Callable[[str], bool]) -> None:
    def is_responding() -> bool:
        process.check()
        try:
            return is_ready(address)
        except httpx.HTTPError:
            return False

    wait_until(f"{process.name} at {address}", is_responding, _START_SECONDS, pause=0.05)
