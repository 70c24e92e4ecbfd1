"""The service's notices and alerts about a real operator: a good change, a team's broken image, and a bad change.

The service watches the operator twice, through its sidecar and through Prometheus. Each write takes 600 ms in the
proxy, so one worker cannot keep up with a RayCluster every two seconds and twelve can, also on a busy machine.
"""

import itertools
import json
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import httpx

from fakes.http.webhook_server import Hook, serve_webhook, statuses
from fakes.ports import free_port
from fakes.processes import LabError, Process, wait_until
from lab.alerting import alerting_prometheus, list_namespace_routes
from lab.binaries import KubeRayRelease
from lab.laboratory import Laboratory
from lab.pod_starts import BROKEN_IMAGE, fail_image_pulls
from lab.ray_objects import ray_object
from lab.runner import PROGRAM
from lab.scenario import Faults, OperatorSettings, Rule
from lab.sidecar_run import sidecar

_FEW: Final = 1
_ENOUGH: Final = 12
_WRITE_MS: Final = 600.0
_ARRIVAL_SECONDS: Final = 2.0
_MAX_CLUSTERS: Final = 60
_PATIENCE_SECONDS: Final = 360.0
_RULES_SCALE: Final = 10.0
"""Alerts that wait for ten minutes wait for one."""
_SOURCES: Final = ("sidecar", "prometheus")
_CONFIG: Final = """
schedule.interval = "30s"
notify.webhook_url_file = "webhook"
[[operators]]
name = "sidecar"
args = "--qps=100 --burst=200"
sidecar.url = "{sidecar}"
[[operators]]
name = "prometheus"
args = "--qps=100 --burst=200"
prometheus.url = "{prometheus}"
"""


class _Run:
    """The steps of one run; each yields what is not as expected."""

    def __init__(self, lab: Laboratory, address: str, notices: Hook, alerts: Hook) -> None:
        self._lab, self._address, self._notices, self._alerts = lab, address, notices, alerts

    def overload(self) -> Iterator[str]:
        yield from self._wait("no overload is seen", lambda: all(map(self._is_overloaded, _SOURCES)))

    def good_change(self) -> Iterator[str]:
        yield from self._roll_out(_FEW, _ENOUGH)
        for notice in self._list_verdicts(_FEW, _ENOUGH):
            if notice["outcome"] != "better" or notice["patch"]:
                yield f"the good change is not better: {notice}"

    def broken_image(self) -> Iterator[str]:
        broken = ray_object("RayCluster", "team-a", "broken", 1)
        broken["spec"]["headGroupSpec"]["template"]["spec"]["containers"][0]["image"] = BROKEN_IMAGE
        self._lab.cluster.create_ray(broken)
        yield from self._wait("no alert about the broken image", lambda: bool(list_namespace_routes(self._alerts)))
        if (routes := list_namespace_routes(self._alerts)) != {("team-a", "team-a", "image-pull-failed", "workload")}:
            yield f"the broken image is routed as {routes}"
        for source in _SOURCES:
            if (status := self._get_status(source))["platform_state"] != "ok":
                yield f"{source}: the platform's state is not OK: {status['report']['verdict']['findings']}"
        if self._get_status("sidecar")["state"] != "warning":
            yield "the state that counts every owner does not count the broken image"

    def bad_change(self) -> Iterator[str]:
        """The image stays broken, as some always is on a shared cluster."""
        yield from self._roll_out(_ENOUGH, _FEW)
        for notice in self._list_verdicts(_ENOUGH, _FEW):
            if notice["outcome"] != "worse" or f": {_ENOUGH}" not in notice["patch"].replace("=", ": "):
                yield f"the bad change is not worse, with the patch back: {notice}"
            if not notice["verdict"].startswith(f"Concurrency changed from {_ENOUGH} to {_FEW}"):
                yield f"the headline does not name the bad change: {notice}"

    def _roll_out(self, old: int, new: int) -> Iterator[str]:
        """Replace operator and sidecar, as a new Pod does, and wait for the verdicts."""
        operator, watcher = map(self._lab.plane.processes.get, ("operator", "sidecar"))
        flags = {f"--reconcile-concurrency={old}": f"--reconcile-concurrency={new}"}
        operator.command = [flags.get(str(word), word) for word in operator.command]
        for step in (watcher.stop, operator.stop, operator.start, watcher.start):
            step()
        yield from self._wait(
            f"no verdict from each source on {old} -> {new}",
            lambda: {notice["operator"] for notice in self._list_verdicts(old, new)} == set(_SOURCES),
        )

    def _wait(self, fault: str, is_true: Callable[[], bool]) -> Iterator[str]:
        try:
            wait_until(fault, is_true, _PATIENCE_SECONDS, pause=2.0)
        except LabError as error:
            self._lab.plane.processes.check()
            yield str(error)

    def _get_status(self, source: str) -> Any:
        try:
            return httpx.get(f"{self._address}/api/v1/operators/{source}", trust_env=False, timeout=30.0).json()
        except httpx.ConnectError:
            return {}

    def _is_overloaded(self, source: str) -> bool:
        verdict = (self._get_status(source).get("report") or {}).get("verdict", {})
        return (verdict.get("finding"), verdict.get("severity")) == ("workers-saturated", "critical")

    def _list_verdicts(self, old: int, new: int) -> list[Any]:
        notices = (notice for _, _, body in self._notices.received for notice in body["notices"])
        return [notice for notice in notices if notice["kind"] == "change" and f"{old} -> {new}" in notice["title"]]


def check_notices(lab: Laboratory, release: KubeRayRelease, out: Path) -> list[str]:
    """Take all steps in a new lab, and return the faults; `out` gets the notices, alerts, history and log."""
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    fail_image_pulls(lab)
    lab.plane.set_faults(Faults(rules=(Rule(methods=("POST", "PUT", "PATCH"), delay_ms=_WRITE_MS),)))
    operator = lab.start_operator(OperatorSettings(release=release, concurrency=_FEW))
    service = f"http://127.0.0.1:{free_port()}"
    with ExitStack() as stack:
        notices, alerts = (stack.enter_context(serve_webhook(statuses(200))) for _ in range(2))
        watcher = stack.enter_context(sidecar(lab, operator, "--operator-cpu-limit", "2", "--cpu-budget", "1"))
        jobs = {"kuberay-operator": operator.metrics, "kuberay-advisor-sidecar": watcher, "kuberay-advisor": service}
        prometheus = stack.enter_context(alerting_prometheus(lab.folder, jobs, alerts.url, _RULES_SCALE))
        (lab.folder / "webhook").write_text(notices.url)
        config = lab.folder / "advisor.toml"
        config.write_text(_CONFIG.format(sidecar=watcher.removesuffix("/metrics"), prometheus=prometheus))
        options = ("--config", config, "--listen-port", str(urlsplit(service).port), "--store-path", out / "history.db")
        lab.plane.processes.start(Process("service", (*PROGRAM, "serve", *options), out / "service.log"))
        stack.enter_context(_steady_load(lab))
        run = _Run(lab, service, notices, alerts)
        faults: list[str] = []
        for step in (run.overload, run.good_change, run.broken_image, run.bad_change):
            lab.say(f"{step.__name__.replace('_', ' ')}; see {service}")
            faults += step()
    for name, hook in (("notices", notices), ("alerts", alerts)):
        (out / f"{name}.json").write_text(json.dumps([body for _, _, body in hook.received], indent=1))
    return faults


@contextmanager
def _steady_load(lab: Laboratory) -> Iterator[None]:
    """Create RayClusters at a steady rate, and delete the oldest ones."""
    stop = threading.Event()

    def create() -> None:
        for number in itertools.takewhile(lambda _: not stop.wait(_ARRIVAL_SECONDS), itertools.count()):
            lab.cluster.create_ray(ray_object("RayCluster", "team-b", f"rc-{number}", 2))
            lab.cluster.delete(lab.cluster.ray_path(f"team-b/rc-{number - _MAX_CLUSTERS}"))

    thread = threading.Thread(target=create, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
