"""Runs README's `analyze`, and reads its report as a user would."""

import re
import subprocess
from pathlib import Path

from fakes.processes import LabError
from lab.node.machine import USER, Node


def analyze(node: Node, checkout: Path, out: Path, *options: str) -> str:
    """Run that checkout's command with the manual's role. Return its report, which is also saved in `out`."""
    command = ("env", f"PYTHONPATH={checkout}", "kubectl", "kuberay-advisor", "analyze", *options)
    done = subprocess.run(node.enter(*command, user=USER), capture_output=True, text=True, check=False)
    if done.returncode:
        raise LabError(f"analyze fails: {done.stderr}")
    out.write_text(done.stdout, encoding="utf-8")
    out.with_suffix(".log").write_text(done.stderr, encoding="utf-8")
    return done.stdout


def has_probe_warning(report: str) -> bool:
    """Whether a short report names the liveness probe, and has a patch with a CPU limit."""
    text = " ".join(report.split())
    return "liveness probe" in text and re.search(r"\bPatch\b.*\bcpu\b", text) is not None


def names_cause(text: str, job_count: int) -> bool:
    """Whether a text names the probe, the CPU limit and the number of jobs."""
    text = " ".join(text.split()).replace(f"{job_count:,}", str(job_count))
    return all(re.search(words, text) for words in ("probe", "CPU", rf"\b{job_count}\b[^.]{{0,40}}Jobs"))
