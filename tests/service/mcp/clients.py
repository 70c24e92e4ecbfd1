"""The SDK's client for tests without an event loop, and servers to connect it to."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import httpx2
import pytest
from anyio.from_thread import BlockingPortal, start_blocking_portal
from mcp import Client, StdioServerParameters
from mcp.client.stdio import stdio_client
from mcp.client.streamable_http import streamable_http_client

from advisor.analysis import Options
from advisor.service.configuration.settings import load_config
from advisor.service.mcp.answer_text import MAX_BYTES
from advisor.service.mcp.local_operators import LocalOperators
from advisor.service.mcp.server import create_server
from advisor.service.server import Advisor
from advisor.service.store.store import Store
from advisor.sources.fleet_file import FleetEntry
from fakes.paths import ROOT
from fakes.service.running_service import NOW, StoppedCalendar
from tests.service.web.whatif_requests import TINY, WhatIfWorld
from tests.support import PATIENT_MAIN, run

SATURATED = ROOT / "advisor" / "examples" / "saturated-one-worker"
RECORDINGS = ROOT / "tests" / "data" / "recordings"
PROGRAM = (sys.executable, "-c", PATIENT_MAIN)


@dataclass
class Agent:
    portal: BlockingPortal
    client: Client

    def request(self, method: str, *arguments: object):
        return self.portal.call(partial(getattr(self.client, method), *arguments))

    def call(self, tool: str, *, fails: bool = False, **arguments: object) -> str:
        """Return a tool's answer, retrying while the work continues."""
        while True:
            result = self.request("call_tool", tool, arguments)
            (content,) = result.content
            if "the work continues" not in content.text:
                assert result.is_error == fails, content.text
                assert len(content.text.encode()) <= MAX_BYTES
                return content.text


@contextmanager
def connect(server: object) -> Iterator[Agent]:
    with start_blocking_portal() as portal, portal.wrap_async_context_manager(Client(server)) as client:
        yield Agent(portal, client)


def connect_stdio(*options: object):
    arguments = [*PROGRAM[1:], "mcp", *map(str, options)]
    parameters = StdioServerParameters(command=PROGRAM[0], args=arguments, env=dict(os.environ))
    return connect(stdio_client(parameters, errlog=sys.__stderr__))


def connect_command(*options: object):
    """Connect to the server that the command builds, in this process, which saves the SDK's import."""
    calls = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("advisor.service.mcp.server.serve_stdio", calls.append)
        assert run("mcp", *map(str, options)) == 0
    return connect(create_server(*calls))


@contextmanager
def connect_http(url: str, token: str, mode: str = "auto") -> Iterator[Agent]:
    http = httpx2.AsyncClient(headers={"Authorization": f"Bearer {token}"}, timeout=120.0, trust_env=False)
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(http),
        portal.wrap_async_context_manager(Client(streamable_http_client(url, http_client=http), mode=mode)) as client,
    ):
        yield Agent(portal, client)


def make_operators(options: Options | None = None, **source: object) -> LocalOperators:
    """One operator with a source as in a fleet file."""
    entry = FleetEntry(name="one", **{key: str(value) for key, value in source.items()})
    return LocalOperators(lambda: {"one": entry}, options or Options(), wait_seconds=None)


@contextmanager
def run_service(folder: Path, settings: dict[str, object]) -> Iterator[Advisor]:
    """A service with a fresh report of one saturated operator."""
    with Store.open(folder / "history.db", now=NOW) as store:
        WhatIfWorld(store=store).watched("one")
    flags = {"listen.port": 0, "store.path": str(folder / "history.db"), **settings}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("advisor.service.server.RunLimits", lambda **_: TINY)
        advisor = Advisor(load_config(None, {}, flags), StoppedCalendar())
    advisor.start()
    try:
        yield advisor
    finally:
        advisor.stop()
