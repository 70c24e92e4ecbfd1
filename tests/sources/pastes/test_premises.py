"""A fix is an order only if the rest of the paste supports its premise; otherwise it says what it depends on."""

import json

import pytest

from tests.sources.logs.ray.logs import status
from tests.sources.pastes.pasting import read
from tests.support import run

ADD_WORKERS = "Add such a worker group"
DEPENDS = "If `ray status` shows too little"
ENOUGH_IN_TOTAL = "that much free in total"
EIGHT_GPUS = "{'GPU': 1.0} * 8 (PACK): 1+ pending placement groups"
PINNED = "{'node:192.0.2.7': 0.001, 'GPU': 1.0} * 1, {'GPU': 1.0} * 7 (PACK): 1+ pending placement groups"
UNFULFILLED = "Error: No available node types can fulfill resource request {'GPU': 1.0}. Add suitable node types\n"
PODS = (
    "NAME READY STATUS RESTARTS AGE\n"
    "chat-k8d2p-head-x7k2p 1/1 Running 0 3h\n"
    "chat-k8d2p-gpu-worker-b4c9z 0/1 SchedulingGated 0 52m\n"
)
WORKLOADS = "NAME                          QUEUE   RESERVED IN   ADMITTED   FINISHED   AGE\n"
ADMITTED = "raycluster-chat-k8d2p-7c1e9   main    gpu           True                  52m\n"
FINISHED = "raycluster-chat-k8d2p-0a0a0   main    gpu           True       True       3h\n"
PENDING = "raycluster-chat-k8d2p-1b1b1   main                                        52m\n"
CANCELED = "client rate limiter Wait returned an error: context canceled"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (status(EIGHT_GPUS, usage="4.0/8.0 GPU"), ADD_WORKERS),
        (status(EIGHT_GPUS, usage="0.0/8.0 GPU (0.0 used of 4.0 reserved in placement groups)"), ADD_WORKERS),
        (status(EIGHT_GPUS, usage="2.0/10.0 GPU (2.0 used of 2.0 reserved in placement groups)"), ENOUGH_IN_TOTAL),
        (status(EIGHT_GPUS, usage="0.0/8.0 GPU"), ENOUGH_IN_TOTAL),
        (status(EIGHT_GPUS, "{'TPU': 4.0}: 1+ pending tasks/actors", usage="0.0/8.0 GPU"), ADD_WORKERS),
        (status("{'memory': 4000000000.0}: 1+ pending tasks/actors"), ADD_WORKERS),
        (status("{'memory': 3000000000.0}: 1+ pending tasks/actors"), ENOUGH_IN_TOTAL),
        (UNFULFILLED + status(EIGHT_GPUS, usage="0.0/4.0 GPU"), ADD_WORKERS),
        (UNFULFILLED + status(EIGHT_GPUS, usage="0.0/8.0 GPU"), ENOUGH_IN_TOTAL),
        (UNFULFILLED, ADD_WORKERS),
        (UNFULFILLED.replace("{", "{'node:192.0.2.7': 0.001, "), "no new worker can offer"),
        (status(PINNED, usage="0.0/8.0 GPU"), "more workers do not help"),
        (status(PINNED, usage="0.0/4.0 GPU"), "More workers help only the other bundles"),
        (status(PINNED.replace("192.0.2.7", "__internal_head__"), usage="0.0/8.0 GPU"), "to the head"),
        (f"Demands:\n {EIGHT_GPUS}\n", DEPENDS),
    ],
    ids=lambda value: value if len(value) < 50 else "",
)
def test_workers_are_ordered_only_if_resources_are_short(text, words):
    (reason,) = read(text).reasons
    assert words in reason.fix
    assert (ADD_WORKERS in reason.fix) == (words == ADD_WORKERS)


@pytest.mark.parametrize(
    ("rows", "is_admitted"),
    [
        (ADMITTED, True),
        (FINISHED + ADMITTED, True),
        (" ".join(ADMITTED.split()), True),
        (ADMITTED.replace("raycluster-chat-k8d2p", "rayjob-chat").replace("7c1e9", "7c1e9" + " " * 10), True),
        (ADMITTED + PENDING, False),
        (FINISHED, False),
        (ADMITTED.replace("chat", "else"), False),
        ("", False),
    ],
)
def test_gate_is_left_to_kueues_controller_only_if_no_workload_waits(rows, is_admitted):
    (reason,) = read(f"{PODS}\n{WORKLOADS}{rows}\n").reasons
    assert ("already admitted" in reason.summary) == is_admitted
    assert (reason.owner == "platform") == is_admitted


def test_admission_counts_although_it_is_the_latest_date_of_the_paste():
    admitted = {"type": "Admitted", "status": "True", "lastTransitionTime": "2026-03-10T09:00:00Z"}
    workload = {"kind": "Workload", "metadata": {"name": "rayjob-chat-7c1e9"}, "status": {"conditions": [admitted]}}
    (reason,) = read(PODS, json.dumps(workload, indent=2)).reasons
    assert "already admitted" in reason.summary


def test_suspended_job_is_not_sent_to_its_admitted_workload():
    jobs = "NAME   JOB STATUS   DEPLOYMENT STATUS   AGE\nchat                Suspended           52m\n"
    (reason,) = read(f"{jobs}\n{WORKLOADS}rayjob-chat-7c1e9 main gpu True 52m\n").reasons
    assert "already admitted" in reason.summary
    assert "spec.suspend is still true" in reason.fix


def log(*entries):
    """Return a log of messages by their second; `CANCELED` is logged as an error."""
    lines = []
    for second, message in entries:
        time = f"2026-03-10T09:{second // 60:02}:{second % 60:02}Z"
        lines.append(json.dumps({"level": "error" if message == CANCELED else "info", "ts": time, "msg": message}))
    return "\n".join(lines) + "\n"


@pytest.mark.parametrize(
    ("entries", "all_clear"),
    [
        ([(0, "Stopping and waiting for caches"), (0, CANCELED), (20, "done")], "are harmless"),
        ([(0, CANCELED), (15, "starting manager"), (300, "working")], "are harmless"),
        ([(0, CANCELED), (1, CANCELED)], "are usually harmless"),
        ([(0, CANCELED), (13, "working")], "No cause was recognised"),
        ([(0, CANCELED), (300, "Stopping and waiting for caches")], "No cause was recognised"),
    ],
)
def test_canceled_request_is_harmless_only_beside_a_stop(entries, all_clear):
    pasted = read(log(*entries))
    (note,) = pasted.notes
    assert all_clear in pasted.all_clear
    assert ("shutting down" in note.message) == ("harmless" in all_clear)


def test_two_throttling_lines_are_not_shown_as_an_hourly_rate(tmp_path, capsys):
    wait = "Waited for 12.7s due to client-side throttling, not priority and fairness, request: GET:https://192.0.2.1/"
    (path := tmp_path / "operator.log").write_text(log((0, wait), (13, wait)))
    run("analyze", str(path))
    output = capsys.readouterr().out
    assert "12.7 s" in output
    assert "per hour" not in output
