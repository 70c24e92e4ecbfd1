"""Every command of the skill and of the HolmesGPT toolset, run in a shell."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from jinja2 import Template

from advisor.service.mcp.tools import TOOLS
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import get_metrics_path, install_operator, read_idle_metrics
from fakes.paths import ROOT
from fakes.reports import example
from tests.cli.live_cluster import observe_patiently
from tests.prometheusserver.fixtures import system_prometheus_of
from tests.service.mcp.clients import RECORDINGS, SATURATED, run_service
from tests.support import UNSIMULATED_FLAG, run

pytestmark = pytest.mark.long

__all__ = ["system_prometheus_of"]

SKILL = ROOT / "integrations" / "skills" / "kuberay-advisor" / "SKILL.md"
TOOLSET = yaml.safe_load((ROOT / "integrations" / "holmesgpt-toolset.yaml").read_bytes())["toolsets"]["kuberay-advisor"]


def run_shell(script, folder, code=0, **variables):
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    env = {**os.environ, "PATH": path, **{name: str(value) for name, value in variables.items()}}
    done = subprocess.run(["bash", "-euc", script], cwd=folder, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == code, f"{script}\n{done.stderr}"
    return done.stdout + done.stderr


@pytest.fixture
def run_inline(tmp_path, monkeypatch, capsys):
    """Run a shell script, with its advisor commands in-process to save startup time."""
    monkeypatch.chdir(tmp_path)

    def run_script(script, **variables):
        calls = run_shell(f"kuberay-advisor() {{ printf '%s\\0' \"$@\"; echo; }}\n{script}", tmp_path, **variables)
        for call in calls.splitlines():
            assert run(*call.split("\0")[:-1]) == 0, f"{script}\n{capsys.readouterr().err}"
        return "".join(capsys.readouterr())

    return run_script


def test_the_skill_has_the_front_matter_of_the_specification():
    """Source: agentskills/agentskills, docs/specification.mdx."""
    front = yaml.safe_load(SKILL.read_text(encoding="utf-8").split("---\n")[1])
    assert set(front) == {"name", "description", "license", "compatibility"}
    assert front["name"] == SKILL.parent.name
    assert len(front["description"]) <= 1024
    assert len(front["compatibility"]) <= 500


def test_every_command_of_the_skill_runs(tmp_path, system_prometheus_of, run_inline, monkeypatch):
    blocks = re.findall(r"^```\w*\n(.*?)^```", SKILL.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    saturated = "Finding: workers-saturated"
    expected = (saturated, "Finding: ", saturated, "\nask (", "-> 4 workers, QPS 200 with burst 400", "It got better")
    observe_patiently(monkeypatch)
    api = ApiServer()
    install_operator(api)
    api.proxied[get_metrics_path()] = read_idle_metrics
    with served(api) as address, run_service(tmp_path, {}) as service:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", address)
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        variables = {
            "SERVICE_URL": service.address,
            "CONTEXT": yaml.safe_load(kubeconfig.read_text())["current-context"],
            "DURATION": "2s",
            "PROMETHEUS_URL": system_prometheus_of(SATURATED),
            "UNTIL": example().source.window.end,
            "OPERATOR": "",
            "RECORDING": SATURATED,
            "RECORDING_AFTER": RECORDINGS / "after-ten-workers",
        }
        for block, text in zip(blocks, expected, strict=True):
            assert text in run_inline(block, **variables)
    assert api.verbs == {"GET"}


def render_tool(name, given):
    """Render a command as YAMLTool does in HolmesGPT's holmes/core/tools.py."""
    (tool,) = (tool for tool in TOOLSET["tools"] if tool["name"] == f"kuberay_{name}")
    assert set(re.findall(r"{{ (\w+) }}", tool["command"])) == set(tool["parameters"])
    assert set(tool["parameters"]) == set(TOOLS[name].__struct_fields__) - {"refresh"}
    options = shlex.join(["--recording", str(SATURATED), UNSIMULATED_FLAG])
    command = tool["command"].replace("$KUBERAY_ADVISOR_INPUT", options)
    return Template(command).render({key: shlex.quote(str(value)) for key, value in given.items()})


CALLS = {
    "diagnose": ({"operator": None}, "--reconcile-concurrency from 1 to "),
    "why": ({"name": "rayjob/train"}, "lists no such object"),
    "list_operators": ({}, "critical workers-saturated"),
    "what_if": ({"concurrency": 4, "qps": "off", "cpu": None}, "-> 4 workers, no limiter"),
    "top_load": ({}, "Top namespaces"),
    "start_phases": ({}, "operator's queue"),
    "check_change": ({}, "No change of settings"),
    "explain": ({"name": "hot-key"}, "What not to do"),
}


@pytest.mark.parametrize("name", TOOLS)
def test_every_command_of_the_toolset_runs(name, run_inline):
    given, expected = CALLS[name]
    assert expected in run_inline(render_tool(name, given))


def test_the_toolset_has_each_tool_and_its_prerequisite_holds(tmp_path):
    assert [tool["name"] for tool in TOOLSET["tools"]] == [f"kuberay_{name}" for name in TOOLS]
    assert "version" in run_shell(TOOLSET["prerequisites"][0]["command"], tmp_path)


def test_toolset_parameter_cannot_inject_options_or_commands(tmp_path):
    assert "must be one of" in run_shell(
        render_tool("diagnose", {"operator": "x --facts y $(touch z)"}), tmp_path, code=3
    )
    assert not list(tmp_path.iterdir())
