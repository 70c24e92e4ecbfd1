"""Fixtures for tests that query a real Prometheus.

A folder's ``conftest.py`` imports them by name::

    from tests.prometheusserver.fixtures import prometheus_of, prometheus_tool

    __all__ = ["prometheus_of", "prometheus_tool"]

A test that takes ``prometheus_of`` runs once for each release in ``tools.installed()``; one that takes
``system_prometheus_of`` runs with the system's only. Servers live as long as the session and are shared by all
folders, so tests must not change what they hold.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from typing import Final, Protocol, cast

import pytest

from fakes.prometheus.server import served
from fakes.prometheus.targets import Target
from fakes.prometheus.tools import Tool
from tests.prometheusserver.tools import find_or_leave_out, installed

MAX_SERVERS: Final = 16
"""Maximum number of running servers; the least recently used one is stopped first."""


class PrometheusOf(Protocol):
    """Returns the address of a Prometheus that holds the given files.

    The source is a recording, a file, or the files of one history. The server starts on first use.
    """

    def __call__(
        self, source: Path | Sequence[Path], *, target: Target | None = None, flags: Sequence[str] = ()
    ) -> str: ...


Serving = Callable[[Tool, tuple[Path, ...], Target | None, tuple[str, ...]], AbstractContextManager[str]]


def _serving(
    tool: Tool, sources: tuple[Path, ...], target: Target | None, flags: tuple[str, ...]
) -> AbstractContextManager[str]:
    return served(tool, sources, target=target, flags=flags)


class Servers:
    """LRU cache of servers, keyed by content and started on first use."""

    def __init__(self, most: int = MAX_SERVERS, serving: Serving = _serving) -> None:
        self._most = most
        self._serving = serving
        # Least recently used first.
        self._running: dict[tuple[object, ...], tuple[str, ExitStack]] = {}

    def of(self, tool: Tool) -> PrometheusOf:
        """Return a server factory for one release."""

        def address(source: Path | Sequence[Path], *, target: Target | None = None, flags: Sequence[str] = ()) -> str:
            sources = (source,) if isinstance(source, Path) else tuple(source)
            return self._address(tool, tuple(path.resolve() for path in sources), target, tuple(flags))

        return address

    def _address(self, tool: Tool, sources: tuple[Path, ...], target: Target | None, flags: tuple[str, ...]) -> str:
        key = (tool, sources, target, flags)
        found = self._running.pop(key, None)
        if found is None:
            while len(self._running) >= self._most:
                self._running.pop(next(iter(self._running)))[1].close()
            with ExitStack() as stack:
                address = stack.enter_context(self._serving(tool, sources, target, flags))
                found = address, stack.pop_all()
        self._running[key] = found
        return found[0]

    def close(self) -> None:
        with ExitStack() as stack:
            for _, server in self._running.values():
                stack.push(server)
            self._running.clear()


_SERVERS: Final = pytest.StashKey[Servers]()


def get_servers(config: pytest.Config) -> Servers:
    """Return the session's servers, shared by all folders that import the fixtures."""
    if _SERVERS not in config.stash:
        servers = config.stash[_SERVERS] = Servers()
        config.add_cleanup(servers.close)
    return config.stash[_SERVERS]


@pytest.fixture(scope="session", params=installed())
def prometheus_tool(request: pytest.FixtureRequest) -> Tool:
    """Each installed release of Prometheus."""
    return find_or_leave_out(cast("str", request.param))


@pytest.fixture(scope="session")
def prometheus_of(prometheus_tool: Tool, pytestconfig: pytest.Config) -> PrometheusOf:
    """Server factory per release; an address is valid until evicted (``MAX_SERVERS``)."""
    return get_servers(pytestconfig).of(prometheus_tool)


@pytest.fixture(scope="session")
def system_prometheus_of(pytestconfig: pytest.Config) -> PrometheusOf:
    """Server factory for the system's release only."""
    return get_servers(pytestconfig).of(find_or_leave_out("system"))
