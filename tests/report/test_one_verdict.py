"""The reader of rendered pages finds each kind of contradiction in what an earlier commit said."""

import re

import pytest

from advisor.simulator.parameters import OperatorSettings
from fakes.paths import ROOT
from tests.report.verdict.contradictions import check_moment, check_moments
from tests.report.verdict.staleness import TrueTimes, check_truth

_TEXT = (ROOT / "tests" / "data" / "earlier-pages.txt").read_text(encoding="utf-8")
PAGES = dict(re.findall(r"^=== ([^\n]+)\n(.*?)(?=^=== |\Z)", _TEXT, re.MULTILINE | re.DOTALL))


@pytest.mark.parametrize(
    ("name", "kinds"),
    [
        ("throttled", {"cause is denied", "only what not to do"}),
        ("demo", {"cause is denied"}),
        ("flicker, minute 20", {"unrelated recommendation", "down but serving"}),
        ("flicker, minute 26", {"only what not to do"}),
        ("loop", {"loop is not stopped", "loop is not blamed"}),
        ("held", {"needed but no better"}),
        ("slow dashboard", {"end and no end"}),
        ("failing writes", set()),
        ("draining", set()),
    ],
)
def test_earlier_page_has_exactly_its_known_contradictions(name, kinds):
    assert {found.kind for found in check_moment({"overview": PAGES[name]})} == kinds


def test_webhook_may_be_forgotten_only_after_a_change_of_settings():
    named, denied = PAGES["webhook, minute 18"], PAGES["webhook, minute 20"]

    def list_kinds(later):
        return [found.kind for _, found in check_moments([(18, {"overview": named}), (20, {"overview": later})])]

    assert list_kinds(denied) == ["webhook is forgotten"]
    assert list_kinds(denied.replace("concurrency 3", "concurrency 6")) == []


def test_advisory_may_not_deny_the_cause_on_the_overview():
    found = check_moment({"overview": PAGES["throttled"], "advisory": "- CPU limit: CPU is not the limit"})
    assert ("cause is denied", "advisory") in {(one.kind, one.channel) for one in found}


def test_advisory_may_not_speak_of_a_backlog_during_a_recovery():
    overview = "# **critical** Recovering: no request is late now"
    found = check_moment({"overview": overview, "advisory": "# Keep the settings while they work off the backlog"})
    assert [one.kind for one in found] == ["recovering but behind"]


@pytest.mark.parametrize(
    ("page", "kinds"),
    [
        ("# **warning** Since 21:08:28 UTC (15 s, ongoing), up to 84 RayClusters wait", ["over but ongoing"]),
        ("# **critical** 100 RayClusters have waited 82 s for the operator", ["over but ongoing"]),
        ("# **change** Set concurrency to 16", ["applied but asked for"]),
        ("# **change** Set concurrency to 24", []),
        ("# **critical** Recovering: no request is late now", []),
    ],
)
def test_page_may_outlast_the_truth_only_by_the_grace(page, kinds):
    rollouts = [(0, OperatorSettings(concurrency=10)), (100, OperatorSettings(concurrency=16))]
    true = TrueTimes(late=[(0, 100)], faults=[], rollouts=rollouts)
    found = check_truth([(time, {"overview": page}) for time in (189, 191)], true, grace_seconds=90)
    assert [(time, one.kind) for time, one in found] == [(191, kind) for kind in kinds]
