"""Replays a shift in virtual time: the real service, with its defaults, over the recorded inputs.

One source is a sidecar that is fed with the inputs. The other is a real Prometheus that holds only the operator's and
its container's series; the service's queries end at its own time, so it sees nothing of the future.
"""

import itertools
import random
import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final
from unittest import mock

import httpx
import msgspec

from advisor.service.configuration.settings import Config, load_config
from advisor.service.scheduling import targets
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask
from advisor.service.server import Advisor
from advisor.service.state.notices import Notice
from fakes.prometheus.server import create_tsdb, running
from fakes.prometheus.tools import system_tool
from fakes.waiting import HANG_SECONDS
from lab.scenario import OperatorSettings
from lab.shift.channels import INSTALL_SECONDS, LOOP_GAUGE, STATE_SECONDS, Said, read_channels, read_harms
from lab.shift.driver import Shift
from lab.shift.exports import format_prometheus_samples
from lab.shift.monitoring import format_operator
from lab.shift.orders import ORDER_SECONDS, parse_pages, read_pages
from lab.shift.replayed_sidecar import ReplayedSidecar
from lab.shift.virtual_clock import VirtualClock, VirtualEvent

ANALYSIS_SECONDS: Final = 10.0
"""The virtual time that an analysis takes, with the start of its process."""
_UNTIMED_THREADS: Final = ("server", "waitress", "sidecar", "Thread-", "AnyIO")


class _ReplayedAdvisor(Advisor):
    """The service; all its pauses take virtual time, and its notices are noted instead of sent."""

    def __init__(self, config: Config, clock: VirtualClock, said: list[Said]) -> None:
        self._said = said
        super().__init__(config, clock)
        self._stop = VirtualEvent(clock)

    def _notify(self, notices: Sequence[Notice]) -> None:
        now = self._clock.wall()
        self._said += [Said(now, notice.operator, "notice", msgspec.to_builtins(notice)) for notice in notices]


def replay(
    shift: Shift, inputs: Path, source: str, *, has_forecasts: bool = True, history: Path | None = None
) -> list[Said]:
    """Return what the service says about a shift from one source; forecasts take most of the time."""
    with ExitStack() as stack:
        stack.enter_context(
            mock.patch.object(targets, "run_in_worker", partial(_run_here, has_forecasts=has_forecasts))
        )
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kuberay-shift-")))
        sidecar = None
        if source == "sidecar":
            sidecar = stack.enter_context(closing(ReplayedSidecar(inputs)))
            url = sidecar.url
        else:
            create_tsdb(system_tool(), [format_prometheus_samples(inputs)], folder / "tsdb")
            url = stack.enter_context(running(system_tool(), folder / "tsdb"))

        def configure(settings: OperatorSettings) -> Config:
            (folder / "advisor.toml").write_text(format_operator(source, url, settings), encoding="utf-8")
            flags = {"listen.port": 0, "store.path": str(history or folder / "history.db"), "whatif.at_a_time": 0}
            return load_config(folder / "advisor.toml", {}, flags)

        return _run_service(shift, source, configure, sidecar)


@contextmanager
def serve_virtually(config: Config, now: float, said: list[Said]) -> Iterator[tuple[Advisor, VirtualClock]]:
    """Yield a started service and its clock; its notices are added to ``said``."""
    others = set(threading.enumerate())
    clock = VirtualClock(now, lambda one: one not in others and not one.name.startswith(_UNTIMED_THREADS))
    with ExitStack() as stack:
        stack.enter_context(mock.patch.object(targets, "run_in_background", partial(_take_virtual_time, clock)))
        advisor = _ReplayedAdvisor(config, clock, said)
        stack.callback(advisor.stop)
        stack.callback(clock.release)
        advisor.start()
        yield advisor, clock


def _run_service(
    shift: Shift, source: str, configure: Callable[[OperatorSettings], Config], sidecar: ReplayedSidecar | None
) -> list[Said]:
    installed = shift.start + INSTALL_SECONDS
    said: list[Said] = []
    rollouts = list(shift.settings)
    # The service spreads its analyses at random.
    random.seed(shift.seed)
    if sidecar is not None:
        for now in _count_seconds(shift.start - INSTALL_SECONDS, installed):
            sidecar.advance(now)
    with ExitStack() as stack:
        advisor, clock = stack.enter_context(serve_virtually(configure(rollouts.pop(0)[1]), installed, said))
        client = stack.enter_context(
            httpx.Client(base_url=advisor.address, trust_env=False, verify=False, timeout=HANG_SECONDS)
        )
        for step, now in enumerate(_count_seconds(installed, shift.end)):
            clock.advance(now)
            if sidecar is not None:
                sidecar.advance(now)
            if rollouts and rollouts[0][0] <= now:
                advisor.apply(configure(rollouts.pop(0)[1]))
            if step % ORDER_SECONDS == 0:
                pages = read_pages(client, source)
                said += [Said(now, source, "texts", pages), Said(now, source, "orders", parse_pages(pages))]
            if step % STATE_SECONDS == 0:
                said += [Said(now, source, channel, body) for channel, body in read_channels(client, source)]
                if sidecar is not None:
                    said.append(Said(now, source, "reconciles", sidecar.count_reconciles()))
                    loops = [sample.labels for sample in sidecar.list_samples() if sample.name == LOOP_GAUGE]
                    said.append(Said(now, source, "loops", loops))
    if sidecar is not None:
        said.append(Said(shift.end, source, "harms", read_harms(sidecar.url)))
    return said


def _count_seconds(since: float, until: float) -> Iterator[float]:
    return itertools.takewhile(lambda now: now < until, itertools.count(since))


def _run_here(
    analyse: Callable[[AnalysisTask], AnalysisResult], task: AnalysisTask, _seconds: float, *, has_forecasts: bool
) -> AnalysisResult:
    """Analyse without a process of its own, whose start would cost more than the analysis."""
    if not has_forecasts:
        policy = msgspec.structs.replace(task.options.policy, most_simulated_pods=0.0)
        task = replace(task, options=msgspec.structs.replace(task.options, policy=policy))
    return analyse(task)


def _take_virtual_time(clock: VirtualClock, work: Callable[[], AnalysisResult], _name: str) -> Future[AnalysisResult]:
    """Run an analysis in the calling thread, and return its outcome after `ANALYSIS_SECONDS`."""
    future = Future[AnalysisResult]()
    try:
        future.set_result(work())
    except Exception as error:  # noqa: BLE001 - raised where the result is read
        future.set_exception(error)
    clock.pause(threading.Event(), ANALYSIS_SECONDS)
    return future
