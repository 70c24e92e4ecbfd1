"""More of the same evidence, or unrelated healthy lines, never make an answer worse."""

import json
import random
import re
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from advisor.model.report import Report
from advisor.reasons.matching import find_quoted_message
from advisor.report.summary.action_wording import describe_action
from fakes.paths import ROOT
from tests.sources.pastes.pasting import EXAMPLES, read

START = datetime(2026, 9, 3, 8, 30, tzinfo=UTC)
_ROWS = [line.split(" | ") for line in (ROOT / "tests/reasons/messages.txt").read_text(encoding="utf-8").splitlines()]
_MATCHES = {row[1]: match for row in _ROWS if row[0] == "log" and (match := find_quoted_message(row[1]))}
ERRORS = [text for text, match in _MATCHES.items() if not (match.kind == "cluster-not-ready" and match.is_vague)]
"""The known messages of a log, without the waits that each healthy start logs."""
ASKS_FOR_LOG = re.compile(r"give (?:that|the operator's|several minutes of the) log|read the errors", re.IGNORECASE)
ERROR_LINE = re.compile(r"\bWarning\b|\bERROR\b|\"error\"|^E\d{4} |^\w+Error: ")


def make_line(seconds, name, reconcile, error=""):
    line = {
        "level": "error" if error else "info",
        "ts": (START + timedelta(seconds=seconds)).isoformat(timespec="milliseconds"),
        "logger": "controllers.RayCluster",
        "msg": "Reconciler error" if error else "reconcilePods",
        "RayCluster": {"name": name, "namespace": "team-a"},
        "reconcileID": f"{name}-{reconcile}",
    }
    return seconds, json.dumps(line | ({"error": error} if error else {}))


def make_log(error, *, failures=1, clusters=1, healthy=0, seconds=1):
    """Return a log with failed reconciles of some RayClusters, and lines of healthy ones in the same time."""
    lines = [make_line(seconds * index / healthy, f"fine-{index % 50}", index) for index in range(healthy)]
    for index in range(1, failures + 1):
        time, name = seconds * index / failures, f"sweep-{index % clusters}"
        lines += [make_line(time - 0.002, name, index), make_line(time, name, index, error)]
    return "".join(f"{line}\n" for _, line in sorted(lines))


@pytest.mark.parametrize("seed", range(8))
@pytest.mark.long
def test_longer_log_keeps_the_fix_of_its_error_and_is_not_asked_for(analyse, seed):
    draw, worse = random.Random(seed), []
    for error in draw.sample(ERRORS, 12):
        size = {
            "failures": draw.choice([1, 3, 15, 20, 40, 150]),
            "clusters": draw.choice([1, 4, 40]),
            "healthy": draw.choice([0, 30, 400]),
            "seconds": draw.choice([5, 100, 600]),
        }
        fix = read(make_log(error)).reasons[0].fix
        answer = describe_action(msgspec.convert(analyse(make_log(error, **size)), Report)).text
        if fix not in answer or ASKS_FOR_LOG.search(answer):
            worse.append(f"{size} of {error!r}: {answer}")
    assert not worse, "\n".join(worse)


def test_long_log_with_an_unknown_error_is_not_asked_for(analyse):
    report = msgspec.convert(analyse(make_log("the gadget is askew", failures=40, clusters=40, seconds=300)), Report)
    assert report.findings[0].code == "error-retries"
    assert not ASKS_FOR_LOG.search(describe_action(report).text)


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.long
def test_paste_keeps_its_cause_with_repeated_error_lines_and_healthy_pods(seed):
    draw, lost = random.Random(seed), []
    for name, example in EXAMPLES.items():
        if example.kind == "none":
            continue
        times = draw.choice([2, 20, 250])
        lines = [f"{line}\n" * (times if ERROR_LINE.search(line) else 1) for line in example.text.splitlines()]
        pods = [f"shop-{index}   1/1   Running   0   3d\n" for index in range(draw.choice([1, 30]))]
        reasons = read("".join((*lines, "\n$ kubectl get pods -n web\n", *pods))).reasons
        if [reason.kind for reason in reasons[:1]] != [example.kind]:
            lost.append((name, times))
    assert lost == []


def test_described_objects_without_a_fault_are_not_asked_for_again(analyse):
    cluster = "kind: RayCluster\nmetadata:\n  name: train\nstatus:\n  state: ready\n"
    head = "kind: Pod\nmetadata:\n  name: train-head-k2x9q\nstatus:\n  phase: Running\n"
    assert "describe" in analyse(cluster)["findings"][0]["next_steps"][0]
    assert "describe" not in analyse(f"{cluster}---\n{head}")["findings"][0]["next_steps"][0]


@pytest.mark.parametrize(
    "size", [{"healthy": 400, "seconds": 100}, {"clusters": 4, "seconds": 600}], ids=["hot object", "all fail"]
)
@pytest.mark.long
def test_refusal_by_the_limiter_keeps_its_fix_when_the_log_is_long_enough_for_figures(analyse, size):
    error = "client rate limiter Wait returned an error: rate: Wait(n=1) would exceed context deadline"
    report = msgspec.convert(analyse(make_log(error, failures=150, **size)), Report)
    assert "Raise QPS" in describe_action(report).text
