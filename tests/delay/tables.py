"""Builders for tables of cases about single rules of the operator delay."""

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from advisor.delay.blame import NOT_TRIED, Attribution, Wait
from advisor.delay.open_request import OpenRequest
from advisor.delay.steps.owed import OperatorStep, owe_start
from advisor.model.incident import Blame
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup, Scaling
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import Statement, StatementSource
from tests.delay.changes import cluster

QUOTA_FAULT = Attribution(Blame.TEAM, "quota")
POLICY_FAULT = Attribution(Blame.TEAM, "policy", frozenset({"owner"}))
WEBHOOK_FAULT = Attribution(Blame.OPERATOR, "webhook")


def cases(names, rows):
    """Parametrise a test with a dictionary from the id of each case to its values."""
    return pytest.mark.parametrize(names, list(rows.values()), ids=list(rows))


def deleted(since=50, finalizer="other"):
    """Return the statements of an object that is being deleted."""
    return (Statement(source=StatementSource.FINALIZER, message=finalizer, since=since),)


def without_details(change):
    """Return a change as an early recording has it."""
    return replace(change, details=UNSET)


def sized(*, has_autoscaler=False, **groups):
    """Return the fields of a RayCluster with these worker groups, each a number of Pods or the fields of a group."""
    fields = {name: group if isinstance(group, dict) else {"pods": group} for name, group in groups.items()}
    workers = [NodeGroup(name=name, **group) for name, group in fields.items()]
    scaling = Scaling(groups=(NodeGroup(name=HEAD_GROUP), *workers), has_autoscaler=has_autoscaler)
    return {"scaling": scaling, "workers": sum(group.pods for group in workers)}


def owe(step=OperatorStep.CREATE_PODS, actor=None, **fields):
    """Return a step in the start of a RayCluster."""
    actor = actor or cluster(0)
    return owe_start(step, actor.id, actor)._replace(**fields)


def make_request(owed=None, attribution=NOT_TRIED, *, is_policy_outage=False, is_queued=False, **fields):
    """Return an open request whose present wait began at 100 s."""
    wait = Wait(owed or owe(), 100.0, 100.0, attribution, is_policy_outage=is_policy_outage, is_queued=is_queued)
    return OpenRequest("key", 100.0, wait, is_found=False, **fields)


def line(time, subject=Subject.LINE, identity="x", **fields):
    """Return a line of the operator's log about the RayCluster."""
    key = {"controller": "raycluster", "namespace": "team", "name": "a"}
    return LogRecord(time=time, subject=subject, reconcile_id=identity, **key | fields)
