"""What command and service say while the kubelet kills the operator again and again, and whether their patch helps."""

import json
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from fakes.http.webhook_server import Hook, serve_webhook, statuses
from fakes.paths import ROOT
from fakes.processes import wait_until
from lab.node.installation import install_as_readme, uninstall
from lab.node.machine import NODE_ADDRESS, Node
from lab.node.probes.analysis import analyze, names_cause
from lab.node.probes.operator import Operator
from lab.node.probes.platform import Platform
from lab.node.replicas import run_kubectl
from lab.node.runner import fetch_latest_report

MAX_ANSWER_SECONDS: Final = 120.0
"""After the second kill."""
_LOOP_SECONDS: Final = 300
_CALM_SECONDS: Final = 90.0
"""Without the patch, the kubelet would kill the operator twice in this time."""
_POLL_SECONDS: Final = 3.0
_SECRET: Final = "advisor-webhook"


def try_kills(platform: Platform, out: Path, say: Callable[[str], None]) -> list[str]:
    """Double the finished jobs under the installed chart, follow the advice, and return the bars that are missed."""
    node, operator = platform.node, Operator(platform)
    with serve_webhook(statuses(204), NODE_ADDRESS) as hook:
        try:
            platform.add_jobs(2 * platform.job_count)
            operator.start()
            _install(node, hook)
            wait_until("the second kill", lambda: operator.read().restarts >= 2, _LOOP_SECONDS, pause=1.0)
            faults = _ask_command_and_service(platform, out, say)
            notices = [notice for _, _, body in hook.received for notice in body["notices"]]
            (out / "notices.json").write_text(json.dumps(notices, indent=2), encoding="utf-8")
            kinds = [notice["kind"] for notice in notices]
            say(f"{operator.read().restarts} restarts with {platform.job_count} finished jobs; notices: {kinds}")
            if "new" not in kinds or "resolved" in kinds:
                faults.append(f"during the kills, the notices were {kinds}")
            return faults + _follow_advice(operator, out, say)
        finally:
            uninstall(node)
            run_kubectl(node, "delete", "secret", _SECRET, "--ignore-not-found")
            operator.stop()


def _install(node: Node, hook: Hook) -> None:
    run_kubectl(node, "create", "secret", "generic", _SECRET, f"--from-literal=url={hook.url}")
    install_as_readme(node, f"--set serve.notify.webhook.existingSecret={_SECRET} --wait")


def _ask_command_and_service(platform: Platform, out: Path, say: Callable[[str], None]) -> list[str]:
    """Call this at the second kill. It returns when `MAX_ANSWER_SECONDS` have passed and the commands have ended."""
    node = platform.node
    begin = time.monotonic()
    answer_seconds: dict[str, float] = {}

    def note_answer(speaker: str, text: str) -> None:
        if names_cause(text, platform.job_count):
            answer_seconds.setdefault(speaker, time.monotonic() - begin)

    with ThreadPoolExecutor() as pool:
        as_text = pool.submit(lambda: note_answer("command", analyze(node, ROOT, out / "command.txt")))
        as_json = pool.submit(analyze, node, ROOT, out / "command.json", "--output=json")
        while time.monotonic() - begin < MAX_ANSWER_SECONDS:
            if report := fetch_latest_report(node):
                (out / "service.json").write_text(json.dumps(report, indent=2), encoding="utf-8")
                note_answer("service", json.dumps([report["verdict"], report["findings"][0]]))
            time.sleep(_POLL_SECONDS)
        as_text.result()
        as_json.result()
    say(
        "; ".join(f"the {speaker} named the cause after {seconds:.0f} s" for speaker, seconds in answer_seconds.items())
    )
    in_time = {speaker for speaker, seconds in answer_seconds.items() if seconds <= MAX_ANSWER_SECONDS}
    return [f"the {speaker} did not name the cause in time" for speaker in sorted({"command", "service"} - in_time)]


def _follow_advice(operator: Operator, out: Path, say: Callable[[str], None]) -> list[str]:
    """Run the commands of the command's patch, if the service has the same values, and see whether the kills end."""
    command, service = (json.loads((out / f"{name}.json").read_text("utf-8")) for name in ("command", "service"))
    faults = []
    if _get_cpu_cores(command) != _get_cpu_cores(service):
        faults.append(f"the command advises {_get_cpu_cores(command)} cores, and the service {_get_cpu_cores(service)}")
    lines = [patch["command"] for patch in command["advice"]["patches"] if patch["command"]]
    if not lines:
        return [*faults, "the command gives no patch"]
    for line in lines:
        say(line)
        operator.platform.node.run("sh", "-euc", line)
    operator.wait_until_ready()
    time.sleep(_CALM_SECONDS)
    report = fetch_latest_report(operator.platform.node)
    (out / "service-after.json").write_text(json.dumps(report, indent=2), encoding="utf-8")
    restarts = operator.read().restarts
    say(f"after the patch: {restarts} restarts in {_CALM_SECONDS:.0f} s")
    if restarts:
        faults.append("the patch has not ended the kills")
    return faults


def _get_cpu_cores(report: Mapping[str, Any]) -> float | None:
    cores: float | None = report["advice"]["cpu_cores"].get("value")
    return cores
