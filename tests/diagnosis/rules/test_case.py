"""The limits and unknown values of the figures that a case derives for several rules."""

import dataclasses

from msgspec.structs import replace

from advisor.diagnosis.case import Case
from advisor.model.finding import Severity
from advisor.model.handover import StartKind
from advisor.model.signals import EpisodeKind
from advisor.signals.operator_signals import SavedMetrics
from tests.diagnosis.builders import estimated, handover
from tests.diagnosis.rules.tables import judge_controller, server, sparse_case, sparse_controller, table

INFO, WARNING, CRITICAL = Severity.INFO, Severity.WARNING, Severity.CRITICAL
UNSERVED = {"depth_mean": 1.0, "reconciles_per_second": 0.0, "busy_workers_mean": 0.0}
ROLLOUT = {"episode": {"kind": EpisodeKind.STARTUP}, "handovers": (handover(),), "queue_wait_seconds_mean": 9.0}
SAVED = {
    "saved_metrics": SavedMetrics(names=("workqueue_depth",)),
    "depth_mean": 1.0,
    "queue_wait_seconds_mean": 0.5,
    "work_seconds_mean": 0.1,
}
STARTED = {"counted_reconciles": 10.0, "work_seconds_mean": 0.5, "depth_mean": 0.9, "queue_wait_seconds_mean": 5.1}
IDLE = {"busy_workers_mean": 0.49, "busy_worker_seconds": 49.0}
FAILING = {"errors_per_second": 0.1, "error_ratio": 0.05, "reconciles": 200.0}


@table(
    "fact, figures, expected",
    {
        "three scrapes": ("too_few_scrapes", {"scrapes": 3}, True),
        "four scrapes": ("too_few_scrapes", {"scrapes": 4}, False),
        "seldom leader": ("is_standby", {"leader": 0.49}, True),
        "leader for half": ("is_standby", {"leader": 0.5}, False),
        "standby that reconciles": ("is_standby", {"leader": 0.0, "reconciles": 1.0}, False),
        "three restarts": ("keeps_restarting", {"restarts": 3.0}, True),
        "two restarts": ("keeps_restarting", {"restarts": 2.0}, False),
        "slow untimed writes": ("has_slow_untimed_writes", {"inferred_write_seconds_mean": 0.1}, True),
        "quick untimed writes": ("has_slow_untimed_writes", {"inferred_write_seconds_mean": 0.09}, False),
        "idle": ("idle", IDLE, True),
        "half a worker": ("idle", IDLE | {"busy_worker_seconds": 50.0}, False),
        "idle with a backlog": ("idle", IDLE | {"backlog_peak": 1.0}, False),
        "unknown workers": ("idle", {}, False),
        "long wait and busy": ("backlogged", {"queue_wait_seconds_mean": 1.0, "utilisation": 0.7}, True),
        "short wait and busy": ("backlogged", {"queue_wait_seconds_mean": 0.9, "utilisation": 1.0}, False),
        "long wait and not busy": ("backlogged", {"queue_wait_seconds_mean": 9.0, "utilisation": 0.69}, False),
        "measured without a backlog": (
            "backlogged",
            {"backlog_peak": 0.9, "queue_wait_seconds_mean": 9.0, "utilisation": 1.0},
            False,
        ),
        "backlog of unstarted workers": ("backlogged", UNSERVED | {"backlog_peak": 5.0}, False),
        "no sign of delay": ("shows_delay", {"drain_seconds": 4.9, "utilisation": 0.69}, False),
        "slow batch": ("shows_delay", {"drain_seconds": 5.0}, True),
        "busy workers": ("shows_delay", {"utilisation": 0.7}, True),
        "long wait": ("shows_delay", {"queue_wait_seconds_mean": 1.0}, True),
        "brief backlog": ("shows_delay", {"backlog_peak": 1.0, "queue_wait_seconds_mean": 0.1}, True),
        "unmeasured queue": ("shows_delay", {"depth_mean": 1.0}, True),
        "queue of unstarted workers": ("shows_delay", UNSERVED, False),
        "excerpt without delay": ("seems_idle", {"counted_reconciles": 5.0}, True),
        "excerpt with delay": ("seems_idle", {"counted_reconciles": 5.0, "utilisation": 0.9}, False),
        "unknown load": ("may_be_loaded", {}, True),
        "idle load": ("may_be_loaded", IDLE, False),
        "one object": ("may_be_loaded", {"objects": {"raycluster": 1.0}}, False),
        "nine objects": ("may_be_loaded", {"objects": {"raycluster": 9.0, "rayjob": None}}, False),
        "ten with a batch": ("may_be_loaded", {"objects": {"raycluster": 6.0}, "items_in_burst": 4.0}, True),
        "many objects": ("may_be_loaded", {"objects": {"raycluster": 50.0}}, True),
        "short known wait": ("waiting_is_short", {"queue_wait_seconds_mean": 0.9}, True),
        "long known wait": ("waiting_is_short", {"queue_wait_seconds_mean": 1.0}, False),
        "unknown wait": ("waiting_is_short", {}, False),
        "rare timeouts": ("has_external_timeouts", {"timeouts_per_second": 0.01}, True),
        "unknown timeouts": ("has_external_timeouts", {}, False),
    },
)
def test_fact_of_a_case_holds_from_its_limit(fact, figures, expected):
    assert getattr(sparse_case(**figures), fact) is expected


@table(
    "name, total",
    {
        "backlog": ("backlog_key_seconds", 2000.0 + 50.0),
        "blocked": ("blocked_key_seconds", 100.0 + 30.0),
        "busy": ("busy_seconds", 100.0 + 60.0),
        "busy workers": ("busy_workers", 1.6),
        "worker bound": ("worker_bound_seconds", 2050.0 + 160.0),
        "operator": ("operator_seconds", 2100.0 + 50.0 + 30.0 + 160.0),
        "lost": ("lost_seconds", 2340.0),
        "peak": ("waiting_peak", 40.0),
    },
)
def test_sums_add_up_over_controllers_and_count_unknown_figures_as_zero(name, total):
    jobs = sparse_controller("rayjob", waiting_key_seconds=50.0, backlog_mean=2.0, busy_worker_seconds=60.0)
    services = sparse_controller("rayservice", waiting_key_seconds=30.0, backlog_peak=3.0)
    others = (jobs, services, sparse_controller("raycronjob", backlog_mean=1.0), sparse_controller("networkpolicy"))
    case = sparse_case(
        *others, waiting_key_seconds=2100.0, backlog_mean=20.0, backlog_peak=40.0, busy_worker_seconds=100.0
    )
    assert getattr(case, name) == total


@table(
    "name, figures, expected",
    {
        "nothing lost": ("lost_seconds", {}, 0.0),
        "unready clusters": ("lost_seconds", {"busy_worker_seconds": 5.0, "unready_cluster_seconds": 70.0}, 70.0),
        "unknown peak": ("waiting_peak", {}, 0.0),
        "peak without controllers": ("waiting_peak", {"controllers": ()}, 0.0),
        "errors": ("errors", FAILING, 10.0),
        "errors of facts without a ratio": ("errors", {"scrapes": None, "errors_per_second": 0.1}, None),
        "conflicts of the client": ("conflicts", {"conflicts_per_second": 0.5}, 50.0),
        "conflicts of the log": ("conflicts", {"conflicts_per_second": 0.5, "conflicts": 7.0}, 7.0),
        "true errors": ("true_errors", FAILING | {"conflicts": 3.0, "control_flow_errors": 2.0}, 5.0),
        "more conflicts than errors": ("true_errors", FAILING | {"conflicts": 30.0}, 0.0),
        "ratio without controllers": ("failed_ratio", {"controllers": ()}, None),
        "ratio without reconciles": ("failed_ratio", {"reconciles": 0.0, "error_ratio": 0.5}, 0.0),
        "ratio of one reconcile": ("failed_ratio", {"reconciles": 1.0, "error_ratio": 0.5}, 0.5),
        "refusals of another service": (
            "failed_ratio",
            {
                "error_ratio": 0.1,
                "external": replace(sparse_case().signals.external, refused_ratio=estimated("refused_ratio", 0.3)),
            },
            0.3,
        ),
        "unknown wait": ("effect", {}, WARNING),
        "unknown wait while idle": ("effect", IDLE, INFO),
        "short wait": ("effect", {"queue_wait_seconds_mean": 0.1}, INFO),
        "long wait": ("effect", {"queue_wait_seconds_mean": 5.0}, CRITICAL),
    },
)
def test_number_of_a_case_follows_from_its_figures(name, figures, expected):
    assert getattr(sparse_case(**figures), name) == expected


def test_failed_ratio_is_weighted_by_counted_reconciles():
    jobs = sparse_controller("rayjob", counted_reconciles=30.0, error_ratio=0.5)
    services = sparse_controller("rayservice", counted_reconciles=60.0)
    case = sparse_case(jobs, services, counted_reconciles=10.0, error_ratio=0.1)
    assert case.failed_ratio == (15.0 + 1.0) / 40.0


@table(
    "figures, expected",
    {
        "reconciles": ({"reconciles_per_second": 0.1}, False),
        "adds": ({"adds_per_second": 0.1}, False),
        "queue": ({"depth_mean": 0.1}, False),
        "no keys": ({"reconciles_per_second": 0.0}, True),
    },
)
def test_operator_is_not_idle_if_a_controller_has_keys_and_unknown_workers(figures, expected):
    assert sparse_case(sparse_controller("rayjob", **figures), **IDLE).idle is expected


@table(
    "figures, expected",
    {
        "one key": ({}, True),
        "less than a key": ({"depth_mean": 0.9}, False),
        "one key at the end": ({"depth_end": 1.0}, True),
        "empty at the end": ({"depth_end": 0.9}, False),
        "reconciles end": ({"reconciles_per_second": 0.1}, False),
        "a reconcile runs": ({"longest_running_seconds": 3.0}, False),
        "estimated workers": ({"busy_workers_mean": estimated("busy_workers_mean", 0.0)}, False),
    },
)
def test_controller_is_unserved_if_keys_wait_and_nothing_ever_ran(figures, expected):
    case = sparse_case(**(UNSERVED | figures))
    assert (bool(case.unserved), bool(case.served)) == (expected, not expected)


def test_controller_that_works_in_another_episode_is_served():
    whole = sparse_case(reconciles_per_second=1.0).signals
    assert not dataclasses.replace(sparse_case(**UNSERVED), whole=whole).unserved


@table("clusters, jobs, name", {"larger sum": (0.25, 0.5, "rayjob"), "no waits": (0.0, None, None)})
def test_longest_waiting_controller_has_the_largest_sum_of_waits(clusters, jobs, name):
    case = sparse_case(sparse_controller("rayjob", waiting_key_seconds=jobs), waiting_key_seconds=clusters)
    assert (case.longest_waiting and case.longest_waiting.controller) == name


@table(
    "figures, severity",
    {
        "five seconds": ({"queue_wait_seconds_mean": 5.0}, CRITICAL),
        "less than five seconds": ({"queue_wait_seconds_mean": 4.9}, WARNING),
        "less than a second": ({"queue_wait_seconds_mean": 0.9, "oldest_wait_seconds_peak": 4.9}, INFO),
        "single long wait": ({"oldest_wait_seconds_peak": 5.0}, WARNING),
        "single longer wait": ({"oldest_wait_seconds_peak": 50.0}, WARNING),
        "lasting backlog": ({"backlog_mean": 1.0, "seconds": 5.0}, WARNING),
        "brief episode": ({"backlog_mean": 1.0, "seconds": 4.9}, INFO),
        "only a peak": ({"backlog_peak": 1.0}, WARNING),
        "low mean beside a peak": ({"backlog_mean": 0.9, "backlog_peak": 9.0}, INFO),
        "two minutes and a scrape": (ROLLOUT | {"seconds": 130.0}, INFO),
        "long rollout": (ROLLOUT | {"seconds": 131.0}, CRITICAL),
        "rollout with a restart": (ROLLOUT | {"handovers": (handover(), handover(StartKind.RESTART, 30.0))}, CRITICAL),
        "rollout after a restart": (ROLLOUT | {"handovers": (handover(StartKind.RESTART, -30.0), handover())}, INFO),
        "start without a rollout": (ROLLOUT | {"handovers": (handover(StartKind.OTHER),)}, CRITICAL),
        "load after a rollout": (ROLLOUT | {"episode": {"is_rollout": True}}, CRITICAL),
        "unserved": (UNSERVED | {"queue_wait_seconds_mean": 9.0}, INFO),
        "wait longer than all reconciles": (STARTED, INFO),
        "wait as long as all reconciles": (STARTED | {"queue_wait_seconds_mean": 5.0}, CRITICAL),
        "queue not empty": (STARTED | {"depth_mean": 1.0}, CRITICAL),
        "unknown duration": (STARTED | {"work_seconds_mean": None}, CRITICAL),
        "no counted reconcile": (STARTED | {"counted_reconciles": 0.0}, CRITICAL),
    },
)
def test_harm_follows_the_wait_unless_it_was_for_the_start(figures, severity):
    assert sparse_case(**figures).harm is severity


@table(
    "figures, expected",
    {
        "nine keys": ({"depth_peak": 9.0}, False),
        "ten keys": ({"depth_peak": 10.0}, True),
        "many keys on average": ({"depth_mean": 20.0}, True),
        "five seconds for one worker": ({"depth_peak": 5.0, "work_seconds_mean": 1.0}, True),
        "less for one worker": ({"depth_peak": 5.0, "work_seconds_mean": 0.9}, False),
        "less for two workers": (
            {"depth_peak": 9.0, "work_seconds_mean": 1.0, "max_concurrent_reconciles": 2.0},
            False,
        ),
        "more for two workers": ({"depth_peak": 9.0, "work_seconds_mean": 2.0, "max_concurrent_reconciles": 2.0}, True),
        "unknown duration": ({"work_seconds_mean": None}, True),
        "long mean wait": ({"depth_peak": 50.0, "queue_wait_seconds_mean": 1.0}, False),
        "samples": ({"depth_peak": 50.0, "saved_metrics": None}, False),
        "less than a key": ({"depth_mean": 0.9, "queue_wait_seconds_mean": None}, False),
    },
)
def test_queue_of_saved_scrapes_is_unmeasured_unless_short_or_slow(figures, expected):
    assert judge_controller(Case.has_unmeasured_queue, SAVED | figures) is expected


@table(
    "count, figures, expected",
    {
        "unknown objects": (None, {"max_concurrent_reconciles": 4.0}, False),
        "one for the assumed worker": (1.0, {}, True),
        "two for the assumed worker": (2.0, {}, False),
        "more workers than objects": (3.0, {"max_concurrent_reconciles": 4.0}, True),
        "less than a second": (8.0, {"max_concurrent_reconciles": 2.0, "work_seconds_mean": 0.24}, True),
        "a second": (8.0, {"max_concurrent_reconciles": 2.0, "work_seconds_mean": 0.25}, False),
        "more than a second": (8.0, {"max_concurrent_reconciles": 2.0, "work_seconds_mean": 0.5}, False),
        "stated keys": (None, {"scrapes": None, "distinct_keys": 1.0}, True),
        "no stated keys": (None, {"scrapes": None}, False),
        "sampled keys": (None, {"distinct_keys": 1.0}, False),
        "no entry": (None, {"objects": {}}, False),
    },
)
def test_objects_cannot_queue_with_a_worker_each_or_a_second_for_all(count, figures, expected):
    assert judge_controller(Case.cannot_queue, {"objects": {"raycluster": count}} | figures) is expected


@table(
    "figures, expected",
    {
        "no controllers": ({"controllers": ()}, False),
        "sum of waits": ({"waiting_key_seconds": 3.0}, True),
        "unmeasured long queue": ({"waiting_key_seconds": 3.0, "depth_mean": 20.0}, False),
        "unmeasured short queue": ({"depth_mean": 2.0, "work_seconds_mean": 0.1}, True),
        "queue with a known backlog": ({"waiting_key_seconds": 3.0, "depth_mean": 20.0, "backlog_peak": 20.0}, True),
        "no adds": ({"adds_per_second": 0.0}, True),
        "some adds": ({"adds_per_second": 1.0}, False),
        "no reconciles and a depth": ({"reconciles": 0.0, "depth_mean": 0.0}, True),
        "no reconciles and adds": ({"reconciles": 0.0, "adds_per_second": 1.0}, True),
        "no reconciles and no queue metrics": ({"reconciles": 0.0}, False),
        "one reconcile and a depth": ({"reconciles": 1.0, "depth_mean": 0.0}, False),
        "one quick object": ({"objects": {"raycluster": 1.0}, "work_seconds_mean": 0.9}, True),
        "one slow object": ({"objects": {"raycluster": 1.0}, "work_seconds_mean": 1.0}, False),
        "saved without depth": ({"saved_metrics": SavedMetrics(names=()), "queue_wait_seconds_mean": 0.9}, False),
        "saved with a long wait": ({"saved_metrics": SavedMetrics(names=()), "queue_wait_seconds_mean": 1.0}, True),
        "saved with depth": (SAVED, True),
    },
)
def test_waiting_is_known_if_measured_or_impossible(figures, expected):
    assert sparse_case(**figures).waiting_is_known is expected


@table(
    "figures, expected",
    {
        "known not to": ({"name": "raycluster", "timeouts_per_second": 1.0}, False),
        "no sign": ({"reconciles_per_second": 1.0, "longest_running_seconds": 599.0}, False),
        "timed calls": ({"call_seconds_mean": 0.1}, True),
        "timeouts": ({"timeouts_per_second": 1.0}, True),
        "no reconcile ends": ({"reconciles_per_second": 0.0}, True),
        "ten minutes": ({"longest_running_seconds": 600.0}, True),
    },
)
def test_controller_calls_other_services_by_its_profile_or_its_figures(figures, expected):
    assert bool(sparse_case(**({"name": "widget"} | figures)).external_controllers) is expected


@table(
    "own, write_seconds, expected",
    {
        "own figures": (0.1, 0.03, (0.1, 0.1)),
        "holding server": (None, 0.03, (0.2, 0.3)),
        "quick server": (None, 0.029, (None, None)),
    },
)
def test_times_of_the_server_count_only_if_it_holds_the_workers(own, write_seconds, expected):
    figures = server(
        write_seconds_mean=write_seconds, writes_in_flight=5.0, queueing_seconds_mean=0.2, update_seconds_mean=0.3
    )
    case = sparse_case(api_server=figures, queueing_seconds_mean=own, update_seconds_median=own)
    assert (case.queueing_seconds.value, case.update_seconds.value) == expected


@table(
    "name, figures, ending",
    {
        "counted": ("failures", FAILING, "10 of 200 reconciles failed"),
        "counted with conflicts": ("failures", FAILING | {"conflicts": 3.0}, ", 3 of them conflicts or requeues"),
        "none ended": ("failures", FAILING | {"reconciles": 0.0}, "ended"),
        "share": ("failures", FAILING | {"scrapes": None}, "5% of the reconciles failed"),
        "share without conflicts": (
            "failures",
            FAILING | {"scrapes": None, "conflicts": 2.0},
            "4% of the reconciles failed without a conflict",
        ),
        "sampled ratio": ("failures", {"error_ratio": 0.05, "conflicts": 2.0}, "5% of the reconciles failed"),
        "unknown failures": ("failures", {"reconciles": 0.0}, "not known"),
        "one conflict": ("conflicts_text", {"conflicts": 1.0}, "1 conflict"),
        "no conflict": ("conflicts_text", {"conflicts": 0.0}, "0 conflicts"),
        "two conflicts": ("conflicts_text", {"conflicts_per_second": 0.02}, "2 conflicts"),
        "share of conflicts": (
            "conflicts_text",
            {"scrapes": None, "conflicts": 1.0, "conflict_ratio": 0.12},
            "had a conflict",
        ),
        "unknown conflicts": ("conflicts_text", {}, "not known"),
    },
)
def test_phrase_about_failures_has_counts_for_samples_and_shares_for_facts(name, figures, ending):
    assert getattr(sparse_case(**figures), name).endswith(ending)


@table("began_at, harm", {"only the new process": (-5.0, INFO), "also the old one": (5.0, CRITICAL)})
def test_wait_beyond_all_work_of_a_new_process_was_for_its_start(began_at, harm):
    figures = {"reconciles": 10.0, "work_seconds_mean": 0.1, "queue_wait_seconds_mean": 15.0, "depth_mean": 0.0}
    case = sparse_case(handovers=(handover(StartKind.OTHER, began_at, idle_until=10.0),), **figures)
    assert case.harm_of(case.signals.controllers[0]) is harm
