"""The fix for a failing webhook depends on how it fails, and on whether other Pods get through."""

import json

import msgspec
import pytest

from advisor.advice.action_details import is_beyond_settings
from advisor.model.report import Report
from tests.sources.pastes.pasting import read

CALL = 'failed calling webhook "a.io": failed to call webhook: Post "https://a.policy.svc:443/?timeout=3s": '
REFUSED = "dial tcp 10.0.0.1:443: connect: connection refused"
TIMEOUT = "context deadline exceeded"
BUSY = "the server is currently unable to handle the request"
EXPIRED = "x509: certificate has expired or is not yet valid"


def make_events(error, *, created, failed="20s (x34 over 6m)"):
    return (
        "$ kubectl describe raycluster sweep -n team-a\n"
        f"  Normal   CreatedWorkerPod  {created}  raycluster-controller  Created worker Pod team-a/sweep-worker-b4c9z\n"
        f"  Warning  FailedToCreateWorkerPod  {failed}  raycluster-controller  {CALL}{error}\n"
    )


def make_line(second, error="", namespace="team-a"):
    """Return the failed or successful creation of a Pod, for a RayCluster of its own."""
    line = {
        "level": "info",
        "ts": f"2026-09-03T08:{second // 60:02}:{second % 60:02}.000Z",
        "logger": "controllers.RayCluster",
        "msg": "Created worker Pod for RayCluster",
        "RayCluster": {"name": f"sweep-{second}", "namespace": namespace},
        "reconcileID": f"id-{second}",
    }
    if error:
        line |= {"level": "error", "msg": "Reconciler error", "error": f"FailedCreateWorkerPod\n{CALL}{error}"}
    return json.dumps(line) + "\n"


@pytest.mark.parametrize(
    ("errors", "is_beyond"),
    [([REFUSED], True), ([EXPIRED], True), ([TIMEOUT], False), ([BUSY], False), ([REFUSED, REFUSED, TIMEOUT], False)],
)
def test_settings_are_ruled_out_only_for_a_webhook_that_fails_at_any_load(analyse, errors, is_beyond):
    report = analyse("".join(make_line(second, error) for second, error in enumerate(errors)))
    assert is_beyond_settings(msgspec.convert(report, Report)) is is_beyond


@pytest.mark.parametrize("error", [REFUSED, TIMEOUT, BUSY, EXPIRED])
@pytest.mark.parametrize("created", ["35s (x310 over 6m)", "2s (x310 over 6m)"])
def test_webhook_that_admits_most_pods_is_kept_whichever_event_came_last(error, created):
    (reason,) = read(make_events(error, created=created)).reasons
    assert reason.is_ongoing
    assert reason.may_need_setting
    assert "Other Pods" in reason.fix
    assert "delete" not in reason.fix


def test_pods_from_before_the_first_failure_do_not_show_that_a_webhook_works():
    (reason,) = read(make_events(REFUSED, created="7m (x310 over 9m)")).reasons
    assert reason.is_independent_of_load


@pytest.mark.parametrize(
    ("created", "failed"), [("2s (x310 over 9m)", "4m (x34 over 6m)"), ("2s (x9 over 10s)", "20s (x34 over 6m)")]
)
def test_failure_is_over_if_it_has_stayed_away_or_pods_came_only_after_it(created, failed):
    assert read(make_events(REFUSED, created=created, failed=failed)).reasons == ()


@pytest.mark.parametrize(
    ("namespace", "last_failure", "is_dead"), [("team-a", 40, False), ("team-b", 40, True), ("team-a", 400, True)]
)
def test_logged_pod_shows_a_living_webhook_if_it_is_recent_and_in_the_same_namespace(namespace, last_failure, is_dead):
    log = make_line(0, REFUSED) + make_line(20, namespace=namespace) + make_line(last_failure, REFUSED)
    assert read(log).reasons[0].is_independent_of_load is is_dead


@pytest.mark.parametrize("echo", [CALL + TIMEOUT, f'"Unhandled Error" err={json.dumps(CALL + TIMEOUT)}'])
def test_call_that_failed_open_is_not_hidden_by_the_api_servers_second_line(echo):
    (reason,) = read(
        f"W0903 08:30:10.847840      11 dispatcher.go:210] Failed calling webhook, failing open a.io: {CALL}{TIMEOUT}\n"
        f"E0903 08:30:10.847901      11 dispatcher.go:214] {echo}\n"
    ).reasons
    assert reason.count == 1
    assert "admitted without" in reason.summary
