"""A logged error counts only while its object exists."""

import pytest

from advisor.analysis.inputs.replay import Replay
from advisor.model.inputs.source_data import SeriesStore, Setup
from advisor.model.signal import Window
from fakes.kubernetes.objects import NOW, Cluster, make
from tests.reasons.examples import QUOTA

LIST_AGE = 10
OTHER = make("RayCluster", "other")
DEMO = make("RayCluster", "demo")


def make_refused(*objects, last_age=20):
    """Return listed objects beside a log in which the Pods of the RayCluster demo are refused."""
    return Cluster(*objects, age=LIST_AGE).reconcile(400, error=QUOTA).reconcile(last_age, error=QUOTA)


def list_reasons(cluster, listed_kinds):
    replay = Replay(SeriesStore(), Setup(start=NOW - LIST_AGE, listed_kinds=listed_kinds), None)
    replay.add_records(cluster.records)
    replay.add_changes(cluster.changes)
    return replay.finish(Window(NOW - LIST_AGE, NOW)).reasons


@pytest.mark.parametrize(
    ("objects", "listed_kinds", "is_ongoing"),
    [
        pytest.param([OTHER], ("RayCluster",), False, id="the list lacks it"),
        pytest.param([], ("RayCluster",), False, id="the list is empty"),
        pytest.param([OTHER, DEMO], ("RayCluster",), True, id="the list has it"),
        pytest.param([OTHER], (), True, id="only some namespaces were listed"),
        pytest.param([], ("RayJob",), True, id="only another kind was listed"),
        pytest.param([OTHER], None, False, id="the list of an earlier release lacks it"),
        pytest.param([OTHER, DEMO], None, True, id="the list of an earlier release has it"),
        pytest.param([], None, True, id="no list is known"),
    ],
)
def test_logged_error_is_past_if_a_complete_list_lacks_its_object(objects, listed_kinds, is_ongoing):
    (reason,) = list_reasons(make_refused(*objects), listed_kinds)
    assert (reason.kind, reason.is_ongoing) == ("quota-exceeded", is_ongoing)


def test_object_that_is_logged_after_the_list_still_exists():
    (reason,) = list_reasons(make_refused(OTHER, last_age=1), listed_kinds=None)
    assert reason.is_ongoing


def test_failed_job_is_still_reported_after_its_deletion():
    error = "The RayJob has passed the submitterFinishedTimeoutSeconds. Transition the status to terminal."
    (reason,) = list_reasons(Cluster(OTHER).reconcile(100, error=error, key="rayjob/train"), ("RayJob",))
    assert (reason.objects, reason.has_failed) == (("RayJob team-a/train",), True)
