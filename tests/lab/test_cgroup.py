import functools
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from http.server import ThreadingHTTPServer
from pathlib import Path
from typing import Final

import httpx
import pytest

from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, UnusableExpositionError
from lab.cgroup import Container, NoContainer, make_container, serve_container

NAME: Final = "kuberay-lab-1"
POD: Final = (
    ("container", "kuberay-operator"),
    ("instance", "lab"),
    ("namespace", "kuberay"),
    ("pod", "kuberay-operator-0"),
)
V1_FILES: Final[Mapping[str, Mapping[str, str]]] = {
    "cpu": {"cpu.cfs_quota_us": "-1\n", "cpu.stat": "nr_periods 0\nnr_throttled 0\nthrottled_time 0\n"},
    "cpuacct": {"cpuacct.usage": "0\n"},
    "memory": {"memory.usage_in_bytes": "0\n", "memory.stat": "cache 0\ntotal_inactive_file 0\n"},
}
V2_FILES: Final[Mapping[str, str]] = {
    "cpu.max": "max 100000\n",
    "cpu.stat": "usage_usec 0\nuser_usec 0\nsystem_usec 0\n",
    "memory.current": "0\n",
    "memory.stat": "anon 0\ninactive_file 0\n",
}

Populate = Callable[[Path], None]


@pytest.fixture(autouse=True)
def _quick_shutdown(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the poll interval, so that servers shut down quickly."""
    serve = functools.partialmethod(ThreadingHTTPServer.serve_forever, 0.01)
    monkeypatch.setattr(ThreadingHTTPServer, "serve_forever", serve)


@contextmanager
def kernel(monkeypatch: pytest.MonkeyPatch, root: Path, populate: Populate) -> Iterator[None]:
    """Imitate cgroupfs below ``root``: mkdir creates files, and rmdir removes them."""
    mkdir, rmdir = Path.mkdir, Path.rmdir

    def make(path: Path, mode: int = 0o777, parents: bool = False, exist_ok: bool = False) -> None:
        mkdir(path, mode, parents, exist_ok)
        if path.is_relative_to(root):
            populate(path)

    def remove(path: Path) -> None:
        if path.is_relative_to(root):
            shutil.rmtree(path)
        else:
            rmdir(path)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "mkdir", make)
        patch.setattr(Path, "rmdir", remove)
        yield


def write(folder: Path, files: Mapping[str, str]) -> None:
    """Write a cgroup's files and an empty ``cgroup.procs``."""
    for name, text in {"cgroup.procs": "", **files}.items():
        (folder / name).write_text(text, encoding="utf-8")


@pytest.fixture
def root(tmp_path: Path) -> Path:
    root = tmp_path / "cgroup"
    root.mkdir()
    return root


@pytest.fixture
def first(root: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Container]:
    """A cgroup v1 container, with one hierarchy per controller."""
    for kind in V1_FILES:
        (root / kind).mkdir()
    with kernel(monkeypatch, root, lambda path: write(path, V1_FILES[path.parent.name])):
        yield make_container(NAME, root)


@pytest.fixture
def second(root: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Container]:
    """A cgroup v2 container, with a single hierarchy."""
    (root / "cgroup.controllers").write_text("cpu io memory pids\n", encoding="utf-8")
    with kernel(monkeypatch, root, lambda path: write(path, V2_FILES)):
        yield make_container(NAME, root)


def scrape(container: Container) -> Exposition:
    """Scrape the container's metrics, and parse them with the product's parser."""
    server = serve_container(container)
    try:
        answer = httpx.get(f"http://127.0.0.1:{server.server_address[1]}/metrics", trust_env=False)
    finally:
        server.shutdown()
        server.server_close()
    assert answer.status_code == 200
    parser = ExpositionParser(None, "lab")
    parser.feed(answer.content)
    return parser.finish()


def values(container: Container) -> dict[str, float]:
    """Return metric values by name, after checking their types and labels."""
    found = scrape(container)
    assert found.malformed == 0
    for sample in found.samples:
        assert sample.name in found.types
        assert set(POD) <= set(sample.labels)
        assert sample.name in SELECTION.names | SELECTION.aggregated.keys()
    return {sample.name: sample.value for sample in found.samples}


class TestVersion1:
    def test_processes_enter_each_hierarchy(self, first: Container, root: Path) -> None:
        assert first.entrances() == tuple(root / kind / NAME / "cgroup.procs" for kind in V1_FILES)

    @pytest.mark.parametrize(("cores", "quota"), [(2.5, "250000"), (0.08, "8000"), (None, "-1")])
    def test_cpu_limit_is_written_as_quota_per_period(
        self, first: Container, root: Path, cores: float | None, quota: str
    ) -> None:
        first.limit_cpu(0.5)
        first.limit_cpu(cores)
        assert (root / "cpu" / NAME / "cpu.cfs_quota_us").read_text(encoding="utf-8") == quota

    def test_figures_have_cadvisor_names_and_units(self, first: Container, root: Path) -> None:
        (root / "cpu" / NAME / "cpu.stat").write_text("nr_periods 200\nnr_throttled 50\nthrottled_time 1250000000\n")
        (root / "cpuacct" / NAME / "cpuacct.usage").write_text("31500000000\n")
        (root / "memory" / NAME / "memory.usage_in_bytes").write_text("70000000\n")
        (root / "memory" / NAME / "memory.stat").write_text("cache 9\ninactive_file 1\ntotal_inactive_file 20000000\n")
        first.limit_cpu(0.3)
        assert values(first) == {
            "container_cpu_cfs_periods_total": 200.0,
            "container_cpu_cfs_throttled_periods_total": 50.0,
            "container_cpu_cfs_throttled_seconds_total": 1.25,
            "container_cpu_usage_seconds_total": 31.5,
            "container_memory_working_set_bytes": 50e6,
            "kube_pod_container_resource_limits": 0.3,
        }

    def test_limit_series_is_absent_without_limit(self, first: Container) -> None:
        assert "kube_pod_container_resource_limits" not in values(first)
        first.limit_cpu(1.0)
        assert values(first)["kube_pod_container_resource_limits"] == 1.0
        first.limit_cpu(None)
        assert "kube_pod_container_resource_limits" not in values(first)

    def test_remove_clears_every_hierarchy(self, first: Container, root: Path) -> None:
        first.remove()
        assert list(root.rglob(NAME)) == []

    def test_cpu_and_cpuacct_may_share_a_mount(self, root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        """systemd mounts them together."""
        (root / "cpu,cpuacct").mkdir()
        (root / "memory").mkdir()
        for kind in ("cpu", "cpuacct"):
            (root / kind).symlink_to("cpu,cpuacct")
        files = {"cpu,cpuacct": {**V1_FILES["cpu"], **V1_FILES["cpuacct"]}, "memory": V1_FILES["memory"]}
        with kernel(monkeypatch, root, lambda path: write(path, files[path.parent.resolve().name])):
            container = make_container(NAME, root)
            container.limit_cpu(0.5)
            assert (root / "cpu,cpuacct" / NAME / "cpu.cfs_quota_us").read_text(encoding="utf-8") == "50000"
            assert len(values(container)) == 6
            assert len(container.entrances()) == 2
            container.remove()
        assert list(root.rglob(NAME)) == []


class TestVersion2:
    def test_processes_enter_one_folder(self, second: Container, root: Path) -> None:
        assert second.entrances() == (root / NAME / "cgroup.procs",)

    @pytest.mark.parametrize(("cores", "quota"), [(2.5, "250000 100000"), (0.08, "8000 100000"), (None, "max 100000")])
    def test_cpu_limit_is_written_as_quota_per_period(
        self, second: Container, root: Path, cores: float | None, quota: str
    ) -> None:
        second.limit_cpu(0.5)
        second.limit_cpu(cores)
        assert (root / NAME / "cpu.max").read_text(encoding="utf-8") == quota

    def test_figures_have_cadvisor_names_and_units(self, second: Container, root: Path) -> None:
        stat = (
            "usage_usec 31500000\nuser_usec 1\nsystem_usec 1\nnr_periods 200\nnr_throttled 50\nthrottled_usec 1250000\n"
        )
        (root / NAME / "cpu.stat").write_text(stat)
        (root / NAME / "memory.current").write_text("70000000\n")
        (root / NAME / "memory.stat").write_text("anon 9\ninactive_file 20000000\n")
        second.limit_cpu(0.3)
        assert values(second) == {
            "container_cpu_cfs_periods_total": 200.0,
            "container_cpu_cfs_throttled_periods_total": 50.0,
            "container_cpu_cfs_throttled_seconds_total": 1.25,
            "container_cpu_usage_seconds_total": 31.5,
            "container_memory_working_set_bytes": 50e6,
            "kube_pod_container_resource_limits": 0.3,
        }

    def test_limit_series_is_absent_without_limit(self, second: Container) -> None:
        found = values(second)
        assert "kube_pod_container_resource_limits" not in found
        assert found["container_cpu_cfs_periods_total"] == 0.0

    def test_remove_deletes_the_folder(self, second: Container, root: Path) -> None:
        second.remove()
        assert [path.name for path in root.iterdir()] == ["cgroup.controllers"]

    def test_without_the_cpu_controller_there_is_no_container(
        self, root: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        (root / "cgroup.controllers").write_text("memory pids\n", encoding="utf-8")
        files = {name: text for name, text in V2_FILES.items() if not name.startswith("cpu.max")}
        with kernel(monkeypatch, root, lambda path: write(path, files)):
            assert isinstance(make_container(NAME, root), NoContainer)
        assert [path.name for path in root.iterdir()] == ["cgroup.controllers"]


def test_each_scrape_reads_current_figures(second: Container, root: Path) -> None:
    server = serve_container(second)
    try:
        for usec in (1_000_000, 2_500_000):
            (root / NAME / "cpu.stat").write_text(f"usage_usec {usec}\n", encoding="utf-8")
            text = httpx.get(f"http://127.0.0.1:{server.server_address[1]}/metrics", trust_env=False).text
            assert f"container_cpu_usage_seconds_total{{{_labels()}}} {usec / 1e6}\n" in text
    finally:
        server.shutdown()
        server.server_close()
    second.limit_cpu(0.5)
    found = scrape(second)
    assert [dict(sample.labels).get("unit") for sample in found.samples if sample.name.startswith("kube_")] == ["core"]
    assert [dict(sample.labels).get("resource") for sample in found.samples if sample.name.startswith("kube_")] == [
        "cpu"
    ]
    assert {name for name, kind in found.types.items() if kind == "gauge"} == {
        "container_memory_working_set_bytes",
        "kube_pod_container_resource_limits",
    }


def _labels() -> str:
    return ",".join(f'{name}="{value}"' for name, value in POD if name != "instance")


class TestNoContainer:
    def test_cpu_limit_is_refused(self) -> None:
        container = NoContainer()
        container.limit_cpu(None)
        with pytest.raises(OSError, match=r"cgroup.*root"):
            container.limit_cpu(0.3)

    def test_no_container_has_no_entrances_or_samples(self) -> None:
        container = NoContainer()
        assert container.entrances() == ()
        assert list(container.samples()) == []
        with pytest.raises(UnusableExpositionError, match="no sample"):
            scrape(container)
        container.remove()

    @pytest.mark.parametrize("version", [1, 2])
    def test_unwritable_cgroups_give_no_container(
        self, root: Path, monkeypatch: pytest.MonkeyPatch, version: int
    ) -> None:
        for kind in V1_FILES:
            (root / kind).mkdir()
        if version == 2:
            (root / "cgroup.controllers").touch()

        def refuse(path: Path, *_: object, **__: object) -> None:
            raise PermissionError(13, "Permission denied", str(path))

        monkeypatch.setattr(Path, "mkdir", refuse)
        assert isinstance(make_container(NAME, root), NoContainer)

    def test_missing_cgroups_give_no_container(self, root: Path) -> None:
        assert isinstance(make_container(NAME, root), NoContainer)
        assert isinstance(make_container(NAME, root / "missing"), NoContainer)
