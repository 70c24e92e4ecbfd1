"""The essential set alone, beside other controllers: one page for each incident, and none otherwise."""

from collections import Counter
from collections.abc import Callable, Iterable
from itertools import accumulate
from typing import Final

import pytest

from fakes.prometheus.firings import Episode, list_episodes
from scripts.rules import ALERT_GROUPS, ALERTS, RECORDING_GROUPS
from scripts.rules.model import OPERATOR_DOWN, REQUESTS_LATE
from scripts.rules.rendering import Settings, plain
from scripts.rules.replaying import parse_groups
from tests.prometheusserver.tools import find_or_leave_out

pytestmark = pytest.mark.long

MINUTES: Final = 60
BEGIN: Final = 10
Level = Callable[[int], float]
Series = dict[str, list[float | str]]
_QUEUE: Final = 'controller="raycluster"'
_KIND: Final = 'job="kuberay-advisor-watcher",kind="rayjob"'


def constant(value: float) -> Level:
    return lambda _minute: value


def during(minutes: int, value: float, usual: float = 0.0, period: int = MINUTES) -> Level:
    """Return a level that has a value for some minutes of each period, from `BEGIN` on."""
    return lambda minute: value if minute >= BEGIN and (minute - BEGIN) % period < minutes else usual


def gauge(level: Level) -> list[float]:
    return [level(minute) for minute in range(MINUTES + 1)]


def counter(per_minute: Level) -> list[float]:
    return list(accumulate(gauge(per_minute)))


NONE: Final = constant(0)
ONE: Final = constant(1)


def operator(depth: Level = NONE, up: Level = ONE, leader: Level = ONE, priority: int = 0) -> Series:
    """Return an operator with one worker, whose reconciles take a second while keys wait."""
    return {
        "up{}": gauge(up),
        "leader_election_master_status{}": gauge(leader),
        f'workqueue_depth{{{_QUEUE},priority="{priority}"}}': gauge(depth),
        f"workqueue_unfinished_work_seconds{{{_QUEUE}}}": gauge(NONE),
        f"controller_runtime_max_concurrent_reconciles{{{_QUEUE}}}": gauge(ONE),
        f"controller_runtime_active_workers{{{_QUEUE}}}": gauge(lambda minute: min(1, depth(minute))),
        f"workqueue_work_duration_seconds_sum{{{_QUEUE}}}": counter(lambda minute: 60 if depth(minute) else 1),
        f"workqueue_work_duration_seconds_count{{{_QUEUE}}}": counter(constant(60)),
        f"workqueue_queue_duration_seconds_sum{{{_QUEUE}}}": counter(lambda minute: 60 * depth(minute)),
        f"workqueue_queue_duration_seconds_count{{{_QUEUE}}}": counter(constant(60)),
    }


def creations(code: int, refused: Level, created: Level, method: str = "POST") -> Series:
    """Return writes; the series of a code appears with its first answer."""
    return {
        f'rest_client_requests_total{{method="{method}",code="{code}"}}': [total or "_" for total in counter(refused)],
        f'rest_client_requests_total{{method="{method}",code="201"}}': counter(created),
    }


def restarts(count: int, period: int, *, are_rollouts: bool = False) -> Series:
    """Return an operator behind one address, which has no leader for a minute after each start."""
    starts = [BEGIN + period * number for number in range(count)]
    started = counter(lambda minute: int(minute in (0, *starts)))
    workers = {f"controller_runtime_max_concurrent_reconciles{{{_QUEUE}}}": started} if are_rollouts else {}
    return (
        operator(leader=lambda minute: int(minute not in starts)) | {"process_start_time_seconds{}": started} | workers
    )


def reconciles(failed: Level, succeeded: Level) -> Series:
    return {
        f"controller_runtime_reconcile_errors_total{{{_QUEUE}}}": counter(failed),
        f'controller_runtime_reconcile_total{{{_QUEUE},result="error"}}': counter(failed),
        f'controller_runtime_reconcile_total{{{_QUEUE},result="success"}}': counter(succeeded),
    }


def sidecar(late: Level, newly_late: Level, finished: Level = NONE) -> Series:
    """Return the series by kind, which are all that an older sidecar has."""
    return {
        f"kuberay_advisor_late_waiting_requests{{{_KIND}}}": gauge(late),
        f"kuberay_advisor_waiting_requests{{{_KIND}}}": gauge(late),
        f"kuberay_advisor_late_requests_total{{{_KIND}}}": counter(newly_late),
        f"kuberay_advisor_operator_delay_seconds_count{{{_KIND}}}": counter(finished),
    }


def requests(category: str, late: Level = NONE, finished: Level = NONE, of_teams: Level = NONE) -> Series:
    """Return the series of one category; its late requests have waited since `BEGIN`."""
    own = f'job="kuberay-advisor-watcher",category="{category}"'
    return sidecar(NONE, NONE, finished) | {
        f"kuberay_advisor_overdue_open_requests{{{own}}}": gauge(late),
        f"kuberay_advisor_oldest_open_request_seconds{{{own}}}": gauge(lambda m: 60 * (m - BEGIN + 1) * bool(late(m))),
        f'kuberay_advisor_open_requests{{{own},blame="operator"}}': gauge(late),
        f'kuberay_advisor_open_requests{{{own},blame="team"}}': gauge(of_teams),
        f"kuberay_advisor_overdue_requests_total{{{own}}}": counter(lambda m: max(0, late(m) - late(m - 1))),
        f"kuberay_advisor_request_delay_seconds_count{{{own}}}": counter(finished),
    }


_CALM: Final = requests("start", finished=constant(200))
_STALE: Final = {name: [*values[:BEGIN], "stale"] for name, values in _CALM.items()}
_KEY: Final = f'job="kuberay-advisor-watcher",{_QUEUE},object_namespace="team-a",object_name="one"'
_LOOP: Final = {f'kuberay_advisor_loop_steps_per_second{{{_KEY},step="head",driver="SysctlForbidden"}}': gauge(ONE)}
_WRONG_IMAGE: Final = {f'kuberay_advisor_blocked_objects{{{_KIND},reason="image-pull-failed"}}': gauge(ONE)}
_SERVICE: Final = 'job="kuberay-advisor",operator="one"'
_OF_TEAM: Final = f'{_SERVICE},object_namespace="team-a",reason="image-pull-failed",owner="workload"'
_UNKNOWN: Final = {f'kuberay_advisor_operator_state{{{_SERVICE},state="unknown"}}': gauge(ONE)}
_UNREADY: Final = {'kuberay_cluster_condition_provisioned{name="a",condition="false"}': gauge(ONE)}
_FOREIGN: Final = {
    name.replace("{", f'{{job="{job}",').replace("raycluster", controller): values
    for job, controller in (("kueue", "workload"), ("apiserver", "crd"))
    for name, values in (operator(constant(500), up=NONE) | reconciles(constant(60), NONE)).items()
}
_LATE, _DOWN = [REQUESTS_LATE], [OPERATOR_DOWN]
_SATURATED: Final = [REQUESTS_LATE, "KubeRayWorkersSaturated"]
CASES: Final[dict[str, tuple[Series, list[str]]]] = {
    "healthy beside failing neighbours": (operator() | _FOREIGN, []),
    "suspended cluster": (operator() | _UNREADY, []),
    "short sweep": (operator(during(3, 300)), []),
    "initial list": (operator(during(8, 300), priority=-100), []),
    "restart": (operator(up=during(1, 0, 1), leader=during(2, 0, 1)), []),
    "lasting backlog": (operator(during(30, 300)), _SATURATED),
    "waves": (operator(during(14, 300, period=15)), _SATURATED),
    "short waves": (operator(during(2, 300, period=4)), _LATE),
    "creations fail, then back off": (operator() | creations(500, during(2, 50), during(20, 0, 5)), _LATE),
    "single failures at night": (operator() | creations(500, *[during(1, 1, period=2)] * 2), []),
    "a moment of failures": (operator() | creations(500, during(1, 50), constant(5)), []),
    "one team's quota": (
        operator() | creations(403, during(40, 2), NONE) | reconciles(during(40, 2), constant(20)),
        [],
    ),
    "no right to anything": (
        operator() | reconciles(during(50, 60), during(50, 0, 5)),
        [*_LATE, "KubeRayReconcilesFail"],
    ),
    "down": (operator(up=during(20, 0, 1)), _DOWN),
    "crash loop": (operator(up=during(6, 0, 1, period=8)), _DOWN),
    "crash loop with short outages": (operator(up=during(1, 0, 1, period=3)), _DOWN),
    "five restarts": (restarts(5, 9), ["KubeRayOperatorRestartsOften"]),
    "five rollouts": (restarts(5, 9, are_rollouts=True), []),
    "two rollouts": (restarts(2, 9), []),
    "rollout after an outage": (operator(up=lambda m: int(not (BEGIN <= m < 15 or m == 24))), _DOWN),
    "one failed creation at night": (operator() | creations(500, during(1, 1), NONE), []),
    "retries that fail for long": (
        operator() | creations(500, lambda m: {10: 30, 11: 4, 13: 2, 17: 2, 26: 2, 43: 2}.get(m, 0), during(45, 0, 5)),
        _LATE,
    ),
    **{
        f"{method} fails, and no request is late": (
            operator() | _CALM | creations(500, during(5, 12), during(5, 0, 5), method),
            _LATE,
        )
        for method in ("POST", "PUT", "PATCH", "DELETE")
    },
    "users delete the objects whose creations fail": (
        operator() | creations(500, during(5, 12), during(15, 0, 5)) | requests("start", during(5, 4)),
        _LATE,
    ),
    "a moment of failures after a page": (
        operator() | requests("start", during(5, 4)) | creations(500, lambda m: 50 * (m == 25), constant(5)),
        _LATE,
    ),
    "unexplained waits": (
        operator()
        | {
            name.replace('"team"', '"unexplained"'): values
            for name, values in requests("start", of_teams=during(40, 9)).items()
        },
        [],
    ),
    "late repairs among quick starts": (operator() | _CALM | requests("repair", during(45, 3)), _LATE),
    "late clean-ups": (operator() | _CALM | requests("clean-up", lambda m: 3 * (12 <= m < 15)), _LATE),
    "the last victims wait among many": (
        operator() | requests("start", lambda m: during(6, 20)(m) + during(30, 2)(m), during(6, 0, 200)),
        _LATE,
    ),
    "short sweep with a sidecar": (operator(during(3, 300)) | requests("start", during(3, 60)), []),
    "a team's mistakes at night": (
        operator() | reconciles(during(9, 30), NONE) | requests("start", of_teams=during(40, 9)),
        ["KubeRayReconcilesFail"],
    ),
    "backlog with fresh watches": (operator(during(8, 300)) | _CALM, []),
    "backlog with stale watches": (operator(during(8, 300)) | _STALE, _LATE),
    "long outage with an older sidecar": (operator() | sidecar(during(45, 4), during(1, 4)), _LATE),
    "loop": (operator() | _LOOP | {f'kuberay_advisor_hot_key{{{_KEY},writer="w"}}': gauge(ONE)}, ["KubeRayHotKey"]),
    "no leader": (operator(leader=during(20, 0, 1)), [*_DOWN, "KubeRayNoLeader"]),
    "crash loop with a sidecar": (
        operator(up=during(6, 0, 1, period=8)) | sidecar(during(50, 9), during(50, 3)),
        _DOWN,
    ),
    "only the sidecar sees late requests": (operator() | sidecar(during(15, 4), during(1, 4)), _LATE),
    "late, but served between scrapes": (operator() | sidecar(NONE, during(15, 4), constant(4)), _LATE),
    "failures, and only then a second late request": (
        operator()
        | creations(500, during(3, 20), constant(20))
        | sidecar(lambda m: max(0, m - BEGIN) * (m < 13), during(3, 1)),
        _LATE,
    ),
    "only Pods are refused": (operator() | creations(500, during(5, 10), constant(20)), _LATE),
    "one slow request at night": (operator() | sidecar(during(40, 1), during(1, 1)), []),
    "few late among many": (operator() | sidecar(during(40, 2), during(40, 1), constant(100)), []),
    "a backlog that delays nobody": (operator(during(8, 300)) | sidecar(NONE, NONE), []),
    "wrong image": (
        operator() | _UNREADY | _WRONG_IMAGE | {f"kuberay_advisor_namespace_blocked_objects{{{_OF_TEAM}}}": gauge(ONE)},
        ["KubeRayNamespaceObjectsBlocked"],
    ),
    "wrong image without the service": (operator() | _WRONG_IMAGE, ["KubeRayObjectsBlocked"]),
    "old data": (operator() | _UNKNOWN, ["KubeRayAdvisorBlind"]),
    "failing analyses": (
        operator() | _UNKNOWN | {f"kuberay_advisor_analysis_failures_in_a_row{{{_SERVICE}}}": gauge(constant(5))},
        ["KubeRayAdvisorAnalysisFails"],
    ),
}


def evaluate(cases: Iterable[str], settings: Settings) -> list[Episode]:
    """Evaluate the essential set over the cases, each in a cluster of its name."""
    groups = parse_groups(plain((*RECORDING_GROUPS, *ALERT_GROUPS), settings))
    for group in groups:
        group["rules"] = [rule for rule in group["rules"] if "record" in rule or ALERTS[rule["alert"]].essential]
    series = {}
    for case in cases:
        for name, values in CASES[case][0].items():
            job = "" if "job=" in name else 'job="kuberay-operator",'
            target = f'{{cluster="{case}",namespace="kuberay",instance="a",{job}'
            series[name.replace("{", target)] = " ".join(map(str, values))
    return list_episodes(find_or_leave_out("system"), groups, series, "1m", MINUTES)


@pytest.fixture(scope="module")
def episodes() -> list[Episode]:
    return evaluate(CASES, Settings())


@pytest.mark.parametrize("case", CASES)
def test_case_fires_its_alerts_once(episodes: list[Episode], case: str) -> None:
    fired = Counter(episode.labels["alertname"] for episode in episodes if episode.labels.get("cluster") == case)
    assert fired == Counter(CASES[case][1])


@pytest.mark.parametrize(
    ("case", "minutes"),
    [
        ("lasting backlog", 30),
        ("down", 20),
        ("rollout after an outage", 5),
        ("only the sidecar sees late requests", 15),
        ("retries that fail for long", 45),
        ("DELETE fails, and no request is late", 5),
        ("late repairs among quick starts", 45),
        ("users delete the objects whose creations fail", 15),
        ("late clean-ups", 5),
        ("the last victims wait among many", 30),
        ("long outage with an older sidecar", 45),
    ],
)
def test_page_comes_within_five_minutes_lasts_and_clears(episodes: list[Episode], case: str, minutes: int) -> None:
    own = (episode for episode in episodes if episode.labels.get("cluster") == case)
    (page,) = (episode for episode in own if episode.labels["alertname"] in {REQUESTS_LATE, OPERATOR_DOWN})
    assert page.since_minute < BEGIN + 4
    assert 0 <= page.until_minute - (BEGIN + minutes) < 5


def test_alert_for_a_loop_names_step_and_driver(episodes: list[Episode]) -> None:
    (labels,) = (episode.labels for episode in episodes if episode.labels.get("cluster") == "loop")
    assert (labels["step"], labels["driver"], labels["severity"]) == ("head", "SysctlForbidden", "warning")


def test_waits_within_a_longer_objective_do_not_page() -> None:
    episodes = evaluate(["lasting backlog"], Settings(delay_seconds="600"))
    assert [episode.labels["alertname"] for episode in episodes] == ["KubeRayWorkersSaturated"]
