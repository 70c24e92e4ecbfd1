"""``analyze --write-patch``, alone and in the jobs that open a pull request."""

import gzip
import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from fakes.paths import ROOT
from tests.support import UNSIMULATED_FLAG, run

EXAMPLE = str(ROOT / "advisor" / "examples" / "saturated-one-worker")
JOBS = ROOT / "helm" / "gitops" / "pull-request"
BEFORE, AFTER = b"reconcileConcurrency: 1 # default\r\n", b"reconcileConcurrency: 10 # default\r\n"


@pytest.fixture(autouse=True)
def values(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    Path("values.yaml").write_bytes(BEFORE)
    return tmp_path / "values.yaml"


def analyze(*more: str, recording: str | Path = EXAMPLE) -> int:
    return run("analyze", "--recording", str(recording), "--write-patch", "values.yaml", *more)


def test_summary_has_forecast_and_runnable_check(values: Path, shared: Path, capsys) -> None:
    assert analyze("--output", "json", "--out", "old report.json") == 0
    assert values.read_bytes() == AFTER
    summary = capsys.readouterr().out
    assert summary.startswith("Set KubeRay operator concurrency to 10\n\n`workers-saturated`")
    assert "`values.yaml: reconcileConcurrency`: `1` to `10`" in summary
    assert "| mean queue wait | 9.1 s |" in summary
    assert all(caveat in summary for caveat in ("100m", "1 core", "none was written", "to go back"))
    assert "as advised" not in summary
    after = f"--recording '{shared}/recordings/after-ten-workers'"
    for line in summary.split("```")[1].splitlines()[1:]:
        assert run(*shlex.split(line.replace("--kubernetes", after))[1:]) == 0
    assert "concurrency" in capsys.readouterr().out


@pytest.mark.long
def test_without_advice_or_with_the_setting_in_place_nothing_is_written(values: Path, shared: Path, capsys) -> None:
    values.write_bytes(AFTER)
    inode = values.stat().st_ino
    assert analyze("--fail-on", "critical") == 1
    assert "is `10` already" in capsys.readouterr().out
    assert analyze(recording=shared / "recordings" / "healthy-steady") == 0
    assert capsys.readouterr().out.startswith("No file was changed\n")
    assert (values.stat().st_ino, values.read_bytes()) == (inode, AFTER)


@pytest.mark.long
def test_one_refused_setting_prevents_all_writes(values: Path, data: Path, capsys) -> None:
    values.write_text(text := "kubeClient: {qps: 20, burst: $BURST}\n")
    assert analyze(UNSIMULATED_FLAG, recording=data / "recordings" / "throttled-one-worker") == 2
    assert "$BURST" in capsys.readouterr().err
    assert values.read_text() == text


@pytest.mark.parametrize(
    ("more", "code", "message"),
    [
        (("--output", "json"), 2, "give --out FILE"),
        (("--out", "./values.yaml"), 2, "would overwrite"),
        (("--profile", "kueue"), 2, "only files of KubeRay"),
        (("--write-patch", "gone", "--recording", "not-read"), 3, "neither a file nor"),
    ],
)
@pytest.mark.long
def test_invalid_options_leave_the_file_unchanged(
    values: Path, more: tuple[str, ...], code: int, message: str, capsys
) -> None:
    assert analyze(*more) == code
    assert message in capsys.readouterr().err
    assert values.read_bytes() == BEFORE


@pytest.mark.parametrize("name", ["github-actions.yaml", "gitlab-ci.yaml"])
@pytest.mark.long
def test_job_pushes_one_commit_and_opens_one_pull_request(name: str, tmp_path: Path) -> None:
    """The Git host is a bare repository that records its push options, and a fake ``gh``."""
    job = yaml.safe_load((JOBS / name).read_text())
    script = job["jobs"]["advise"]["steps"][-1]["run"] if "jobs" in job else job["tune-kuberay-operator"]["script"][0]
    options = f"--recording '{EXAMPLE}' --cautious {UNSIMULATED_FLAG}"
    script = script.replace('--prometheus "$PROMETHEUS_URL" --last 7d', options)
    start = f"import sys; sys.path[:] = {sys.path!r}; from advisor.cli import main; main()"
    programs = f"""
        kuberay-advisor() {{ {shlex.join([sys.executable, "-c", start])} "$@"; }}
        gh() {{ echo "$@" >> requests; }}
    """
    environ = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "GITHUB_STEP_SUMMARY": "summary"}
    environ |= {"SETTINGS_FILE": "values.yaml", "BRANCH": "advice", "remote": "host"}

    def shell(text: str) -> str:
        return subprocess.check_output(["bash", "-euc", programs + text], env=environ, text=True)

    shell("""
        git init -q --bare host && git -C host config receive.advertisePushOptions true && mkdir -p host/hooks
        printf '#!/bin/sh\\nenv | grep ^GIT_PUSH >> ../requests\\n' | install /dev/stdin host/hooks/post-receive
        git init -q && git remote add origin host && git add values.yaml
        git -c user.name=a -c user.email=a@example.invalid commit -qm Start
    """)
    shell(script)
    subject = "Set KubeRay operator concurrency to 4"
    requests = Path("requests").read_text()
    assert all(part in requests for part in ("create", subject, "kuberay-advisor compare"))
    shell(script)
    assert Path("requests").read_text() == requests
    assert shell("git -C host log --format=%s advice").splitlines() == [subject, "Start"]
    assert shell("git -C host show --format= --numstat advice") == "1\t1\tvalues.yaml\n"


@pytest.mark.parametrize(("limit", "is_raised"), [("200m", True), ("4", False)])
@pytest.mark.long
def test_advice_starts_from_the_cpu_limit_in_the_file(values: Path, limit: str, capsys, *, is_raised: bool) -> None:
    values.write_text(f"reconcileConcurrency: 1\nresources:\n  limits:\n    cpu: {limit}\n")
    metrics = shutil.copytree(EXAMPLE, Path("throttling-unknown")) / "metrics.om.gz"
    lines = gzip.decompress(metrics.read_bytes()).splitlines(keepends=True)
    metrics.write_bytes(gzip.compress(b"".join(line for line in lines if b"_cfs_" not in line)))
    assert analyze("--output", "json", "--out", "report.json", recording=metrics.parent) == 0
    cpu = json.loads(Path("report.json").read_text())["advice"]["cpu_cores"]
    assert (cpu["current"], cpu["direction"]) == ((0.2, "raise") if is_raised else (4, "keep"))
    assert (f"cpu: {limit}\n" not in values.read_text()) is is_raised
    assert "100m" not in capsys.readouterr().out


@pytest.mark.long
def test_minimum_does_not_lower_the_cpu_limit_in_the_file(values: Path, capsys) -> None:
    values.write_text("reconcileConcurrency: 1\nresources: {limits: {cpu: 4}}\n")
    assert analyze() == 0
    assert values.read_text() == "reconcileConcurrency: 10\nresources: {limits: {cpu: 4}}\n"
    assert "rolled out?" not in capsys.readouterr().out
