"""The platform's state, blocked objects by namespace, and whose notices are sent."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace
from prometheus_client.parser import text_string_to_metric_families

from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.reason import Owner, Reason, ReasonKind
from advisor.model.report import Report
from advisor.reasons.ranking import rate_blocked
from advisor.report.summary import make_summary
from advisor.service.notifying.slack import make_slack_body
from advisor.service.state.history import StoreSink, load_sent_notices
from advisor.service.state.notices import Notice, NoticeKind, Notifier, NotifyRules
from fakes.reports import example
from fakes.service.running_service import World
from tests.messages import Mentions
from tests.service.web.api_answers import assert_matches_schema
from tests.service.web.case_reports import analyse, load
from tests.service.web.pages import page


def blocked(case: str, count: int = 1, seconds: float = 600.0) -> Reason:
    """The reason of a case, for more objects of its namespace and for longer."""
    loaded = load(case)
    end = loaded.info.window.end
    times = {"first_seen": format_instant(end - seconds), "last_seen": format_instant(end)}
    return replace(loaded.reasons[0], object_count=count, namespaces={"team-a": count}, **times)


def missing_nodes(count: int) -> Reason:
    """Objects whose nodes the node autoscaler fails to add, which only the platform can fix."""
    return replace(blocked("unschedulable", count), owner=Owner.PLATFORM, is_usual=False)


class Service:
    """A service that has received reports of the operator "one"."""

    def __init__(self, *reports: Report, rules: NotifyRules = NotifyRules(), sent: bytes | None = None) -> None:  # noqa: B008
        self.world, self.notices = World(), list[Notice]()
        self.world.store.set_sent_notices("one", sent)
        sink = StoreSink(self.world.store, Notifier(rules, load_sent_notices(self.world.store)), self.notices.extend)
        for report in reports:
            self.world.now = report.source.window.end
            sink.report("one", self.world.now, report)

    @property
    def status(self) -> dict:
        answer = self.world.client().get("/api/v1/operators").json
        assert_matches_schema("/api/v1/operators", answer)
        return answer["operators"][0]

    def get_series(self, name: str) -> list[tuple[dict[str, str], float]]:
        """Return the samples of a metric that are not zero."""
        families = text_string_to_metric_families(self.world.client().get("/metrics").text)
        samples = (sample for family in families for sample in family.samples)
        return [
            (sample.labels, sample.value)
            for sample in samples
            if sample.name == f"kuberay_advisor_{name}" and sample.value
        ]


def test_broken_image_leaves_the_platform_ok() -> None:
    service = Service(analyse("wrong-image"))
    assert (service.status["state"], service.status["platform_state"]) == ("warning", "ok")
    assert service.status["blocked"] == [
        {"namespace": "team-a", "reason": "image-pull-failed", "owner": "workload", "count": 1}
    ]
    assert [service.get_series(name)[0][0]["state"] for name in ("operator_state", "platform_state")] == [
        "warning",
        "ok",
    ]
    labels = {"operator": "one", "object_namespace": "team-a", "reason": "image-pull-failed", "owner": "workload"}
    assert service.get_series("namespace_blocked_objects") == [(labels, 1.0)]
    assert page(service.world, "/").text == Mentions("1 OK ... blocked: 1 in")
    seen = page(service.world, "/operators/one")
    assert seen.text == Mentions("OK The operator keeps up now ... For the teams ... image cannot be pulled")
    assert "/objects?operator=one&namespace=team-a" in seen.hrefs()


@pytest.mark.parametrize("case", ["oom-killed-operator", "dead-webhook"])
@pytest.mark.long
def test_cooldown_hides_no_new_outage(case: str) -> None:
    outage, calm = replace(analyse(case), incidents=()), analyse("healthy-job")
    notifier = Notifier(NotifyRules())
    notices = [notifier.report("one", 60.0 * minute, report) for minute, report in enumerate((outage, calm, outage))]
    assert [notice.kind for (notice,) in notices] == ["new", "resolved", "new"]


def test_objects_that_show_the_operators_own_failure_add_no_notice() -> None:
    refused = replace(blocked("wrong-image", 30), kind=ReasonKind.RBAC_DENIED, owner=Owner.PLATFORM)
    own = replace(refused, is_operator=True, objects=("the operator",), object_count=1)
    assert [notice.code for notice in Service(analyse("wrong-image", refused)).notices] == ["error-retries"]
    assert [notice.code for notice in Service(analyse("wrong-image", refused, own)).notices] == ["operator-fails"]


def test_history_names_no_reason_of_an_earlier_incident() -> None:
    earlier = replace(example().incidents[0], cause=FindingCode.ERROR_RETRIES, reason="a webhook does not answer")
    report = replace(analyse("unschedulable", missing_nodes(1)), incidents=(earlier,))
    assert page(Service(report, report).world, "/reports/latest/one").text.count("No node fits a Pod") == 2


def test_history_names_the_reason() -> None:
    report = analyse("unschedulable", missing_nodes(1))
    text = page(Service(report, report).world, "/reports/latest/one").text
    assert text.count("No node fits a Pod") == 2  # once for each report


def test_nothing_counts_as_blocked_while_the_state_is_unknown() -> None:
    service = Service(analyse("wrong-image"))
    service.world.now += 3600.0
    assert (service.status["platform_state"], service.status["blocked"]) == ("unknown", [])
    assert service.get_series("namespace_blocked_objects") == []


@pytest.mark.parametrize(
    ("case", "count", "seconds", "severity"),
    [
        ("quota", 1, 86_400.0, Severity.WARNING),
        ("quota", 61, 5.0, Severity.WARNING),
        ("quota", 61, 120.0, Severity.CRITICAL),
        ("wrong-image", 61, 120.0, Severity.CRITICAL),
        ("dead-webhook", 1, 5.0, Severity.CRITICAL),
        ("missing-rbac-rule", 1, 5.0, Severity.CRITICAL),
    ],
)
@pytest.mark.long_except("quota-61-120.0-critical")
def test_one_severity_for_terminal_api_and_notices(case: str, count: int, seconds: float, severity: Severity) -> None:
    report = analyse(case, blocked(case, count, seconds))
    service = Service(report)
    assert make_summary(report).severity == service.status["state"] == severity
    assert [notice.severity for notice in service.notices] == [severity] * (severity is Severity.CRITICAL)


@given(st.integers(1, 500), st.integers(0, 500), st.floats(0.0, 1e5), st.floats(0.0, 1e5))
def test_more_objects_or_time_are_never_less_severe(count: int, more: int, seconds: float, longer: float) -> None:
    assert rate_blocked(count + more, seconds + longer).rank <= rate_blocked(count, seconds).rank


def test_fault_in_many_namespaces_is_the_platforms() -> None:
    reason = replace(blocked("wrong-image", 3), namespaces=dict.fromkeys("abc", 1))
    assert Service(analyse("wrong-image", reason)).status["platform_state"] == "warning"


@pytest.mark.parametrize(("case", "platform_state"), [("quota", "ok"), ("missing-rbac-rule", "warning")])
def test_retries_that_outlast_their_reason_keep_its_owner(case: str, platform_state: str) -> None:
    report = analyse(case)
    retries = replace(report.findings[0], code=FindingCode.ERROR_RETRIES, severity=Severity.WARNING, is_stated=False)
    retries = replace(retries, owner=None)  # so that it is rated with the reasons below
    fixed = replace(report, findings=(retries,), reasons=(replace(report.reasons[0], is_ongoing=False),))
    status = Service(fixed).status
    assert (status["state"], status["platform_state"]) == ("warning", platform_state)
    long_ago = replace(fixed.reasons[0], last_seen=format_instant(report.source.window.start - 60.0))
    assert Service(replace(fixed, reasons=(long_ago,))).status["platform_state"] == "warning"


def test_teams_problem_does_not_hide_the_platforms_of_the_same_finding() -> None:
    images, nodes = blocked("wrong-image", 30), missing_nodes(8)
    service = Service(analyse("wrong-image", images), analyse("wrong-image", images, nodes))
    team, platform = service.notices
    assert (team.owner, team.namespaces, platform.owner) == (Owner.WORKLOAD, ("team-a",), Owner.PLATFORM)
    assert (team.code, platform.kind) == (platform.code, NoticeKind.NEW)
    assert platform.summary == Mentions("no node fits")
    assert json.loads(make_slack_body(service.notices))["text"] == Mentions("Owner: ... team-a ... Owner: the platform")
    assert page(service.world, "/").text == Mentions("1 critical ... no node fits")
    headline = page(service.world, "/operators/one").text.partition("Requests in time")[0]
    assert headline == Mentions("critical ... no node fits")
    assert "cannot be pulled" not in headline


@pytest.mark.parametrize("owner", Owner)
def test_setting_chooses_whose_notices_are_sent(owner: Owner) -> None:
    report = analyse("wrong-image", blocked("wrong-image", 30), missing_nodes(8))
    assert [notice.owner for notice in Service(report, rules=NotifyRules(owners=(owner.value,))).notices] == [owner]


def test_notice_is_resolved_although_one_object_stays_blocked() -> None:
    service = Service(*(analyse("wrong-image", blocked("wrong-image", count)) for count in (30, 1)))
    assert [(notice.kind, notice.namespaces) for notice in service.notices] == [
        (NoticeKind.NEW, ("team-a",)),
        (NoticeKind.RESOLVED, ("team-a",)),
    ]


def test_open_notice_of_a_version_without_owners_is_not_repeated() -> None:
    sent = {FindingCode.BOTTLENECK_ELSEWHERE: {"told": 1.0, "is_open": True, "severity": "critical", "title": "t"}}
    assert Service(analyse("wrong-image", blocked("wrong-image", 30)), sent=json.dumps(sent).encode()).notices == []


def test_api_does_not_pair_the_present_state_with_a_past_severity() -> None:
    service = Service(example())
    verdict = service.status["report"]["verdict"]
    assert (service.status["state"], verdict["severity"], verdict["highest_severity"]) == ("ok", "info", "critical")
    (listed,) = service.world.client().get("/api/v1/operators/one/reports").json["reports"]
    assert listed["verdict"]["severity"] == "critical"
