"""A Pod's status counts in any columns and in a sentence, and the rows of a watch are a history."""

import json

import pytest

from advisor.errors import InputFormatError
from tests.sources.pastes.pasting import EXAMPLES, list_kinds, read

HEAD = "demo-head-k2x9q"


@pytest.mark.parametrize(
    ("text", "subject"),
    [
        (f"STATUS   NAMESPACE   NAME\nErrImagePull   ml   {HEAD}", "RayCluster ml/demo"),
        (f"{HEAD}\tPending\tImagePullBackOff,<none>", "RayCluster demo"),
        (f"{HEAD} ImagePullBackOff", "RayCluster demo"),
        ("NAME   REASON\ntrainer   ImagePullBackOff", "Pod trainer"),
        (f"It shows {HEAD} 0/1 ImagePullBackOff 0 12m, why?", "RayCluster demo"),
        (f"`kubectl get pods -n ml` gives `{HEAD}  0/1  ErrImagePull` again", "RayCluster ml/demo"),
        (
            f"NAME READY STATUS RESTARTS AGE a-head-x7k2p 1/1 Running 0 2d {HEAD} 0/1 ErrImagePull 0 9m",
            "RayCluster demo",
        ),
        (json.dumps({"text": f"Help:\n```{HEAD}   0/1   ErrImagePull   0   9m\n```"}), "RayCluster demo"),
        (f"EVENT      NAME   READY   STATUS\nMODIFIED   {HEAD}   0/1   ErrImagePull   0   9m", "RayCluster demo"),
        (f"Since Monday {HEAD} is stuck in ImagePullBackOff. Any idea?", f"Pod {HEAD}"),
    ],
)
def test_status_counts_in_any_form(text, subject):
    (reason,) = read(text).reasons
    assert (reason.kind, reason.objects) == ("image-pull-failed", (subject,))


def test_sentence_about_the_operator_is_about_its_pod():
    assert list_kinds("The operator pod gets OOMKilled every hour.") == ["operator-oom-killed"]


@pytest.mark.parametrize(
    "text",
    [
        "The head was not OOMKilled.",
        "If a worker is OOMKilled, what happens?",
        "Is the Pod in CrashLoopBackOff?",
        "What does CrashLoopBackOff mean",
        "NAME   STATUS    VOLUME\ndata   Pending   <none>",
    ],
)
def test_status_that_no_pod_is_said_to_have_is_not_understood(text):
    with pytest.raises(InputFormatError, match="not understood"):
        read(text)


def test_row_counts_more_than_a_sentence():
    assert list_kinds(f"{HEAD} was in ImagePullBackOff.\n{HEAD}  1/1  Running  0  9m") == []


def test_phase_alone_does_not_show_readiness():
    events = f"1m  Warning  Unhealthy  pod/{HEAD}  Liveness probe failed: timeout"
    assert list_kinds(f"NAME  PHASE\n{HEAD}  Running\n\n{events}") == ["probe-fails"]


@pytest.mark.parametrize(
    ("rows", "kinds"),
    [
        (["0/1 OOMKilled 0", "0/1 CrashLoopBackOff 1"], ["container-oom-killed"]),
        (["0/1 OOMKilled 0", "0/1 Running 1 (2s ago)"], ["container-oom-killed"]),
        (["0/1 OOMKilled 0", "0/1 Terminating 0", "0/1 Error 0"], ["container-oom-killed"]),
        (["0/1 OOMKilled 0", "0/1 Error 1", "0/1 CrashLoopBackOff 1"], ["container-crashes"]),
        (["1/1 Running 0", "1/1 Terminating 0", "0/1 Error 0"], []),
        (["0/1 ErrImagePull 0", "1/1 Running 0"], []),
    ],
)
def test_rows_of_a_watch_are_a_history(rows, kinds):
    assert list_kinds("".join(f"{HEAD} {row} 9m\n" for row in rows)) == kinds


@pytest.mark.long
def test_message_counts_above_many_other_lines():
    assert list_kinds("0/3 nodes are available: 3 Insufficient cpu.\n\n" + "Epoch 1 is done\n" * 6000) == [
        "unschedulable"
    ]


def test_lines_that_were_not_understood_are_counted_and_nothing_is_called_harmless():
    pasted = read(f"{EXAMPLES['control flow and a deleted object'].text}\nIt hangs.\n\nFooError: no bar\n")
    assert '2 lines were not understood, such as "FooError: no bar"' in [note.message for note in pasted.notes]
    assert "harmless" not in pasted.all_clear


@pytest.mark.parametrize(("pods", "is_quoted"), [([HEAD], True), ([HEAD, "other-head-x7k2p"], False)])
def test_message_alone_belongs_to_the_only_pod_with_that_status(pods, is_quoted):
    rows = "".join(f"{pod}  0/1  CreateContainerConfigError  0  9m\n" for pod in pods)
    (reason,) = read(f'{rows}\nError: secret "hub" not found').reasons
    assert ("hub" in reason.message) is is_quoted
