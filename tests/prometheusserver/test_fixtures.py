from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from fakes.prometheus.targets import Target, target
from fakes.prometheus.tools import Tool
from tests.prometheusserver.fixtures import PrometheusOf, Servers, get_servers

OLD, NEW = (Tool(name, "0", Path(name), Path(name)) for name in ("old", "new"))
A, B, C = (Path(f"/{name}") for name in "abc")


class Stub:
    """Fake servers that record starts and stops."""

    def __init__(self) -> None:
        self.started: list[Path] = []
        self.ended: list[Path] = []
        self.refused: Path | None = None

    @contextmanager
    def serving(
        self, tool: Tool, sources: tuple[Path, ...], added: Target | None, flags: tuple[str, ...]
    ) -> Iterator[str]:
        if self.refused in sources:
            raise ValueError("not this one")
        self.started.append(sources[0])
        yield f"address {len(self.started)}"
        self.ended.append(sources[0])


@pytest.fixture
def stub() -> Stub:
    return Stub()


def test_same_recording_reuses_its_server(stub: Stub) -> None:
    of = Servers(serving=stub.serving).of(OLD)
    assert of(A) == of(A) == of([A]) == "address 1"
    assert stub.started == [A]


def test_other_release_recording_target_or_flag_gets_own_server(stub: Stub) -> None:
    servers = Servers(serving=stub.serving)
    of = servers.of(OLD)
    all_of = [of(A), of(B), of(A, target=target({"job": "a"})), of(A, flags=["--x"]), servers.of(NEW)(A)]
    assert len(set(all_of)) == 5


def test_least_recently_used_server_is_stopped(stub: Stub) -> None:
    of = Servers(most=2, serving=stub.serving).of(OLD)
    for path in (A, B, A, C):
        of(path)
    assert stub.ended == [B]
    of(B)
    assert stub.started == [A, B, C, B]
    assert stub.ended == [B, A]


def test_close_stops_and_forgets_all_servers(stub: Stub) -> None:
    servers = Servers(serving=stub.serving)
    servers.of(OLD)(A)
    servers.of(OLD)(B)
    servers.close()
    assert sorted(stub.ended) == [A, B]
    assert servers.of(OLD)(A) == "address 3"


def test_failed_start_is_not_cached(stub: Stub) -> None:
    stub.refused = A
    servers = Servers(serving=stub.serving)
    for _ in range(2):
        with pytest.raises(ValueError, match="not this one"):
            servers.of(OLD)(A)
    assert servers.of(OLD)(B) == "address 1"


def test_folders_share_the_sessions_servers(pytestconfig: pytest.Config) -> None:
    assert get_servers(pytestconfig) is get_servers(pytestconfig)


def test_real_server_is_reused(prometheus_of: PrometheusOf, data: Path) -> None:
    recording = data / "recordings" / "standby-replica"
    assert prometheus_of(recording) == prometheus_of(recording)


def test_system_fixture_shares_the_system_server(
    system_prometheus_of: PrometheusOf, prometheus_of: PrometheusOf, prometheus_tool: Tool, data: Path
) -> None:
    recording = data / "recordings" / "standby-replica"
    same = system_prometheus_of(recording) == prometheus_of(recording)
    assert same == (prometheus_tool.name == "system")
