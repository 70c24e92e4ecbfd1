"""Fixtures and settings that all tests share."""

import contextlib
import gc
import importlib
import os
import signal
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Final

import hypothesis
import pytest

from advisor.simulator.simulation import Simulation
from fakes.http.servers import FastClock
from fakes.paths import ROOT
from tests.cpu_times import recording_times
from tests.long_cases import mark_long_cases
from tests.shards import SHARD, has_tests_of_shard
from tests.simulation_cache import CALLERS, simulate_once
from tests.support import (
    EXTERNAL,
    FAST_GO,
    MISSING_PROGRAM,
    PATIENT_SCRAPES,
    SHARED,
    Golden,
    golden_from,
    leaving_out_missing_programs,
    link_entries,
)
from tests.tracing import PROCESS_COVERAGE, untraced, without_tracing

# Variables of the caller's shell that change what commands print or which servers they contact.
_LEAKING: Final = frozenset(
    {
        "CLICOLOR",
        "CLICOLOR_FORCE",
        "COLORTERM",
        "FORCE_COLOR",
        "KUBECONFIG",
        "MAKEFLAGS",
        "MAKELEVEL",
        "MFLAGS",
        "NO_COLOR",
        "PAGER",
        "TERM",
        "TTY_COMPATIBLE",
        "TTY_INTERACTIVE",
    }
)
_LEAKING_PREFIXES: Final = ("AWS_", "KUBERAY_ADVISOR_", "KUBERNETES_")
_TIMES_PATH: Final = os.environ.get("ADVISOR_TEST_TIMES")

# A shell that runs the tests in the background leaves SIGINT ignored, and what tests start would ignore it too.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# Property tests try the same examples in each run. `make test-all` tries more of them, and `make fuzz` new ones.
# Timing varies on busy machines, so deadlines and the speed check are off.
_SEEDED: Final = hypothesis.settings(
    max_examples=25, derandomize=True, deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.register_profile("short", _SEEDED)
hypothesis.settings.register_profile("thorough", _SEEDED, max_examples=150)
hypothesis.settings.register_profile("random", _SEEDED, max_examples=150, derandomize=False, print_blob=True)
hypothesis.settings.load_profile("short")


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    """Leave out the tests of other shards."""
    if SHARD and not has_tests_of_shard(collection_path, SHARD):
        return True
    return None


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, object, object]:
    """Apply the marker `long_except`. This hook sees all cases of a test, even if the caller has selected only one."""
    collected = yield
    if isinstance(collected, list):
        mark_long_cases(collected)
    return collected


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark the tests that also read the folder `ADVISOR_SHARED`."""
    if {"all_shared", "all_keyed"}.intersection(getattr(item, "fixturenames", ())):
        item.add_marker("external_data")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector from repeatedly scanning all modules and tests."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(50_000)  # at the default, collecting takes 6 % of the tests' time
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Save CPU time in a test and in the processes that it or its fixtures start, and record what they still use."""
    timing = recording_times(item.nodeid, Path(_TIMES_PATH)) if _TIMES_PATH else contextlib.nullcontext()
    tracing = without_tracing() if item.get_closest_marker("untraced") else contextlib.nullcontext()
    with timing, tracing, pytest.MonkeyPatch.context() as patch:
        if not item.get_closest_marker("process_coverage"):
            patch.delenv(PROCESS_COVERAGE, raising=False)
        # A real operator or API server must behave as in production.
        if not item.get_closest_marker("release") and not item.path.is_relative_to(ROOT / "tests" / "lab"):
            for name, value in FAST_GO.items():
                patch.setenv(name, value)
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup() -> Generator[None, object, object]:
    """Leave a test out if one of its fixtures starts a server that is not installed."""
    with leaving_out_missing_programs():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, object, object]:
    """Leave a test out if it starts a server that is not installed."""
    with leaving_out_missing_programs():
        return (yield)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Count tests skipped for missing programs. `make test` repeats that, and the failures, after the last shard."""
    stats = terminalreporter.stats
    count = sum(MISSING_PROGRAM in str(report.longrepr) for report in stats.get("skipped", ()))
    line = f"{count} tests were skipped because programs are missing. Run: sudo make system-deps\n" if count else ""
    terminalreporter.write(line, yellow=True)
    if path := os.environ.get("ADVISOR_TEST_SUMMARY"):
        failures = [f"FAILED {report.nodeid}\n" for outcome in ("failed", "error") for report in stats.get(outcome, ())]
        with Path(path).open("a", encoding="utf-8") as file:
            file.writelines([*failures, line])


@pytest.fixture(autouse=True)
def _clean_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give each test the same terminal and no settings from the caller's shell."""
    for name in list(os.environ):
        if name in _LEAKING or name.startswith(_LEAKING_PREFIXES) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "25")


@pytest.fixture(autouse=True, scope="module")
def _fast_simulator(request: pytest.FixtureRequest) -> Iterator[None]:
    """Outside the simulator's own tests, reuse its runs and do not trace its event loop."""
    with pytest.MonkeyPatch.context() as patch:
        if not request.path.is_relative_to(ROOT / "tests" / "simulator"):
            patch.setattr(Simulation, "advance", untraced(Simulation.advance))
            for module in CALLERS:
                patch.setattr(module, "simulate", simulate_once)
        yield


@pytest.fixture
def patient_scrapes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep a command's scrapes even if they start late or take longer than their interval."""
    for name, value in PATIENT_SCRAPES.items():
        monkeypatch.setattr(f"advisor.sources.metrics.scraping.{name}", value)


@pytest.fixture
def instant_scrapes(patient_scrapes: None, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run a command's scrapes in virtual time."""
    # The command comes first: imported after the other change, it would keep the virtual clock for all later tests.
    for module in ("advisor.cli.analyzing.record", "advisor.sources.metrics.scraping"):
        monkeypatch.setattr(importlib.import_module(module), "Clock", FastClock)


@pytest.fixture(scope="session")
def shared() -> Path:
    """The repository's recordings and cases."""
    return SHARED


@pytest.fixture(scope="session")
def all_shared(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The repository's recordings and cases, and those outside it if there are any."""
    return link_entries([SHARED, *EXTERNAL], tmp_path_factory.mktemp("shared"))


@pytest.fixture(scope="session")
def all_keyed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """As `all_shared`, but where both have a recording or case, the repository's: its keys are the corrected ones."""
    return link_entries([*EXTERNAL, SHARED], tmp_path_factory.mktemp("keyed"))


@pytest.fixture(
    params=[slice(None, None, 4), pytest.param(slice(None), marks=pytest.mark.release)], ids=["some", "all"]
)
def sample(request: pytest.FixtureRequest) -> slice:
    """Select the cases of a costly test: every fourth, or all for releases."""
    return request.param


@pytest.fixture(scope="session")
def data() -> Path:
    """The folder of the tests' own input files."""
    return ROOT / "tests" / "data"


@pytest.fixture(scope="session")
def golden() -> Golden:
    """Golden files in tests/golden."""
    return golden_from(os.environ, ROOT / "tests" / "golden")
