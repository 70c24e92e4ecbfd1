import dataclasses
import pkgutil
import re
from itertools import pairwise

import msgspec
import pytest

from advisor.analysis.options import list_settings
from advisor.diagnosis import engine, findings
from advisor.diagnosis.engine import Diagnosis, choose_main_episode, diagnose, rule_for
from advisor.diagnosis.findings import RULES
from advisor.diagnosis.rule import Rule
from advisor.diagnosis.thresholds import Thresholds
from advisor.errors import UnknownNameError
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from fakes.paths import ROOT
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    a_finding,
    budget,
    case,
    classic_client,
    codes,
    controller,
    diagnosed,
    estimated,
    found,
    key,
    loaded_client,
    make_diagnosis,
    process,
    saturated,
    unknown_controller,
)


def rank_codes(*wanted: tuple[FindingCode, Severity, float], monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Stub the rules to return these findings; return the ranked codes."""
    findings = {code: a_finding(code, severity, lost_seconds=lost) for code, severity, lost in wanted}
    rules = (dataclasses.replace(rule, examine=lambda _, code=rule.code: findings.get(code)) for rule in RULES)
    monkeypatch.setattr(engine, "RULES", tuple(rules))
    return codes(diagnose(case()))


def test_severity_comes_before_lost_time(monkeypatch: pytest.MonkeyPatch) -> None:
    order = rank_codes(
        (FindingCode.HOT_KEY, Severity.INFO, 900.0),
        (FindingCode.CPU_LIMITED, Severity.WARNING, 500.0),
        (FindingCode.API_SERVER_SLOW, Severity.CRITICAL, 10.0),
        (FindingCode.CLIENT_THROTTLED, Severity.CRITICAL, 20.0),
        monkeypatch=monkeypatch,
    )
    assert order == ["client-throttled", "api-server-slow", "cpu-limited", "hot-key"]


def test_ties_are_in_alphabetical_order(monkeypatch: pytest.MonkeyPatch) -> None:
    order = rank_codes(
        (FindingCode.WORKERS_SATURATED, Severity.WARNING, 5.0),
        (FindingCode.CPU_LIMITED, Severity.WARNING, 5.0),
        monkeypatch=monkeypatch,
    )
    assert order == ["cpu-limited", "workers-saturated"]


def test_healthy_ranks_first_and_missing_metrics_last_within_severity(monkeypatch: pytest.MonkeyPatch) -> None:
    order = rank_codes(
        (FindingCode.METRICS_MISSING, Severity.INFO, 99.0),
        (FindingCode.HOT_KEY, Severity.INFO, 50.0),
        (FindingCode.HEALTHY, Severity.INFO, 0.0),
        monkeypatch=monkeypatch,
    )
    assert order == ["healthy", "hot-key", "metrics-missing"]
    order = rank_codes(
        (FindingCode.HOT_KEY, Severity.INFO, 50.0),
        (FindingCode.OVER_PROVISIONED, Severity.INFO, 0.0),
        (FindingCode.HEALTHY, Severity.INFO, 0.0),
        monkeypatch=monkeypatch,
    )
    assert order == ["over-provisioned", "hot-key"]


def test_healthy_is_kept_beside_missing_core_series(monkeypatch: pytest.MonkeyPatch) -> None:
    order = rank_codes(
        (FindingCode.METRICS_MISSING, Severity.WARNING, 0.0),
        (FindingCode.HEALTHY, Severity.INFO, 0.0),
        monkeypatch=monkeypatch,
    )
    assert order == ["metrics-missing", "healthy"]


@pytest.mark.parametrize("severity", [Severity.WARNING, Severity.CRITICAL])
def test_healthy_gives_way_to_any_problem(severity: Severity, monkeypatch: pytest.MonkeyPatch) -> None:
    order = rank_codes(
        (FindingCode.HOT_KEY, severity, 0.0), (FindingCode.HEALTHY, Severity.INFO, 0.0), monkeypatch=monkeypatch
    )
    assert order == ["hot-key"]


def test_refusal_suppresses_all_but_missing_metrics() -> None:
    assert codes(diagnosed(saturated(), loaded_client(), scrapes=2)) == ["insufficient-data"]
    alone = diagnosed(saturated(), classic_client(), scrapes=2, absent=("workqueue_depth",))
    assert codes(alone) == ["insufficient-data", "metrics-missing"]
    assert alone.refuses
    standby = diagnosed(NO_CONTROLLERS, process(leader=0.0))
    assert codes(standby) == ["not-leader"]
    assert standby.refuses
    assert not diagnosed().refuses


def test_no_matching_rule_gives_insufficient_data(monkeypatch: pytest.MonkeyPatch) -> None:
    assert rank_codes(monkeypatch=monkeypatch) == ["insufficient-data"]


def test_waiting_with_only_info_findings_is_insufficient_data(monkeypatch: pytest.MonkeyPatch) -> None:
    rules = (rule if rule.code == "write-conflicts" else Rule(rule.page, role=rule.role) for rule in RULES)
    monkeypatch.setattr(engine, "RULES", tuple(rules))
    episode = case(saturated(), loaded_client(conflict_ratio=0.2, conflicts_per_second=1.0), key(share=0.1))
    assert codes(diagnose(episode)) == ["insufficient-data", "write-conflicts"]


def test_controller_without_figures_is_insufficient_data() -> None:
    diagnosis = diagnosed(unknown_controller(), absent=("workqueue_depth",))
    assert diagnosis.refuses
    assert set(codes(diagnosis)) == {"insufficient-data", "metrics-missing"}


def test_primary_is_the_first_finding() -> None:
    diagnosis = diagnosed(saturated(), classic_client(write_requests_per_second=35.0))
    assert codes(diagnosis) == ["workers-saturated", "metrics-missing"]
    assert diagnosis.primary is diagnosis.findings[0]
    assert found(diagnosis, FindingCode.METRICS_MISSING) is diagnosis.findings[1]


def test_shares_of_lost_time_are_ratios() -> None:
    jobs = saturated("rayjob", workers=2.0)
    diagnosis = diagnosed(jobs, loaded_client(), budget(external=estimated("external", 0.8, low=0.7, high=0.9)))
    assert codes(diagnosis) == ["external-call-slow", "workers-saturated"]
    assert all(0.0 < finding.lost_ratio <= 1.0 for finding in diagnosis.findings)


def episode(
    severity: Severity, *, lost: float = 0.0, seconds: float = 100.0, busy: float = 0.0, startup: bool = False
) -> Diagnosis:
    """Build a diagnosis; ``lost`` is in key-seconds, ``busy`` in worker-seconds."""
    kind = EpisodeKind.STARTUP if startup else EpisodeKind.LOAD
    window = Window(1000.0, 1000.0 + seconds)
    controller_signals = controller(
        window=window, busy_workers_mean=busy / seconds, busy_worker_seconds=busy, waiting_key_seconds=lost
    )
    code = FindingCode.HEALTHY if severity is Severity.INFO else FindingCode.HOT_KEY
    return make_diagnosis(a_finding(code, severity), of=case(controller_signals, kind=kind, window=window))


@pytest.mark.parametrize(
    ("episodes", "chosen"),
    [
        ((episode(Severity.INFO), episode(Severity.WARNING, lost=5.0), episode(Severity.WARNING, lost=9.0)), 2),
        ((episode(Severity.CRITICAL, lost=5.0), episode(Severity.WARNING, lost=9.0)), 1),
        ((episode(Severity.INFO, lost=99.0), episode(Severity.WARNING, lost=1.0)), 1),
        ((episode(Severity.INFO, busy=900.0, startup=True), episode(Severity.INFO, busy=50.0)), 1),
        ((episode(Severity.INFO, seconds=900.0, busy=5.0), episode(Severity.INFO, seconds=60.0, busy=50.0)), 1),
        ((episode(Severity.INFO, seconds=60.0), episode(Severity.INFO, seconds=90.0)), 1),
        ((episode(Severity.INFO), episode(Severity.INFO)), 0),
    ],
)
def test_verdict_episode_is_the_one_with_most_lost_time(episodes: tuple[Diagnosis, ...], chosen: int) -> None:
    assert choose_main_episode(episodes) == chosen


def test_verdict_prefers_an_episode_without_refusal() -> None:
    refusal = make_diagnosis(a_finding(FindingCode.INSUFFICIENT_DATA, Severity.CRITICAL, refuses=True))
    assert choose_main_episode([refusal, episode(Severity.WARNING, lost=1.0)]) == 1


def test_there_is_one_rule_for_each_module_and_code() -> None:
    names = sorted(module.name for module in pkgutil.iter_modules(findings.__path__))
    assert sorted(rule.code.value.replace("-", "_") for rule in RULES) == names
    assert len(RULES) == len({rule.code for rule in RULES}) == len(FindingCode)


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.code.value)
def test_pages_are_complete(rule: Rule) -> None:
    assert rule_for(rule.code.value) is rule
    assert rule.title
    assert not rule.title.endswith(".")
    page = rule.page
    for text in (
        page.meaning,
        page.condition,
        page.refuted_by,
        page.what_to_do,
        page.what_not_to_do,
        page.rests_on,
    ):
        assert text.endswith(".")
    assert set(page.thresholds) <= set(Thresholds.__struct_fields__)
    assert len(page.thresholds) == len(set(page.thresholds))


def test_an_unknown_code_names_the_known_ones() -> None:
    with pytest.raises(UnknownNameError, match="workers-saturated") as caught:
        rule_for("workers-saturatd")
    assert caught.value.exit_code == 2


@pytest.mark.parametrize("kind", [Thresholds, Policy])
@pytest.mark.long
def test_every_setting_is_used(kind: type[msgspec.Struct]) -> None:
    folder = ROOT / "advisor"
    owners = ("thresholds.py", "policy.py")
    sources = [path for path in folder.rglob("*.py") if path.name not in owners]
    text = "\n".join(path.read_text(encoding="utf-8") for path in sources)
    unused = [field.name for field in list_settings(kind) if not re.search(rf"\.{field.name}\b", text)]
    assert not unused


def test_every_threshold_is_on_a_page() -> None:
    named = {name for rule in RULES for name in rule.page.thresholds}
    assert named == set(Thresholds.__struct_fields__)


def test_harm_grows_with_the_wait() -> None:
    order = [Severity.INFO, Severity.WARNING, Severity.CRITICAL]
    waits = [case(controller(queue_wait_seconds_mean=wait)).harm for wait in (0.1, 2.0, 20.0)]
    assert waits == order
    assert all(order.index(earlier) < order.index(later) for earlier, later in pairwise(waits))
