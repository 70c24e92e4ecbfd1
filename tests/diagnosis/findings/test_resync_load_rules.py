import re

from advisor.diagnosis.candidates import EVEN, LIKELY
from advisor.diagnosis.findings.resync_load import describe_idle_start
from advisor.model.finding import FindingCode
from advisor.model.signals import EpisodeKind
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    case,
    client,
    controller,
    demand,
    must_find,
    priorities,
    process,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    INFO,
    WARNING,
    after_rollout,
    facts,
    lasting,
    objects,
    rate,
    suspect,
    table,
    unknown_wait,
    weigh,
)

CODE = FindingCode.RESYNC_LOAD
RESTARTED = process(restarts=1.0)
WAVE = controller(queue_wait_seconds_mean=2.0, depth_mean=4.0)
NO_WRITES = client(write_requests_per_second=0.0)


def _queued(peak, count, one_process=RESTARTED):
    return case(controller(depth_peak=peak), objects(raycluster=count), one_process)


def _late(*controllers, period=60.0):
    return case(*controllers, objects({"resync_seconds": period}, raycluster=7200))


@table(
    "episode, severity",
    most_objects=(_queued(80.0, 100), INFO),
    fewer_objects=(_queued(79.0, 100), None),
    ten_objects=(_queued(10.0, 10), INFO),
    nine_objects=(_queued(9.0, 9), None),
    unknown_objects=(_queued(80.0, None), None),
    no_restart=(_queued(80.0, 100, process()), None),
    rollout=(after_rollout(_queued(80.0, 100, process())), INFO),
    a_fifth_more_needed=(_late(controller(reconciles_per_second=100.0)), None),
    still_more_needed=(_late(controller(reconciles_per_second=99.0)), WARNING),
    late_but_busy=(_late(controller(utilisation=0.7)), None),
    late_but_backlog=(_late(controller(backlog_peak=1.0)), None),
    no_reconciles=(_late(controller(reconciles_per_second=0.0)), None),
    no_period=(_late(controller(), period=None), None),
    after_uncounted_controller=(_late(controller("rayjob"), controller()), WARNING),
    after_punctual_controller=(
        case(controller("rayjob"), controller(), objects({"resync_seconds": 60.0}, rayjob=1, raycluster=7200)),
        WARNING,
    ),
)
def test_finding_needs_most_objects_queued_or_late(episode, severity):
    assert rate(CODE, episode) is severity


@table("restarts, has_instructions", only_rollout=(0.0, False), also_restarted=(1.0, True))
def test_rollout_without_restart_needs_no_action(restarts, has_instructions):
    finding = must_find(CODE, after_rollout(_queued(80.0, 100, process(restarts=restarts))))
    assert bool(finding.next_steps) is has_instructions


@table(
    "episode, seconds, answer",
    by_priority=(
        case(
            controller("rayjob", depth_by_priority=priorities(m100=10)),
            controller(depth_by_priority=priorities(m100=20), backlog_mean=2.0),
            kind=EpisodeKind.STARTUP,
        ),
        200,
        "-100",
    ),
    by_size=(
        case(
            controller("rayjob", depth_peak=10.0),
            controller(depth_peak=20.0, depth_mean=3.0),
            objects(rayjob=10, raycluster=20),
            RESTARTED,
        ),
        300,
        "20 objects",
    ),
    wave_after_start=(case(WAVE, NO_WRITES, process(uptime_seconds=100.0)), 400, "200 reconciles"),
)
def test_initial_list_is_about_the_deepest_queue(episode, seconds, answer):
    finding = must_find(CODE, episode)
    assert (finding.subject, finding.lost_seconds) == ("raycluster", seconds)
    assert "periodic" not in finding.title
    assert answer in finding.checks[0].answer


@table(
    "episode, facts_of_summary",
    default_period=(case(WAVE, NO_WRITES, objects(raycluster=200)), ("default", "all 200 objects")),
    stated_period=(case(WAVE, NO_WRITES, demand(resync_seconds=50.0), window=lasting(40.0)), ("50 s", "all objects")),
)
def test_periodic_backlog_gives_its_period_and_objects(episode, facts_of_summary):
    finding = must_find(CODE, episode)
    assert (finding.severity, finding.lost_seconds) == (WARNING, 400)
    assert all(fact in finding.summary for fact in facts_of_summary)
    assert ("default" in finding.summary) is ("default" in facts_of_summary)


PERIOD = objects({"resync_seconds": 60.0}, raycluster=300)


@table(
    "episode, weight",
    no_sign=(facts(unknown_controller()), None),
    period_and_unknown_rate=(facts(controller(reconciles_per_second=None), PERIOD), EVEN),
    period_and_unknown_wait=(facts(unknown_wait(), PERIOD), EVEN),
    period_and_no_controller=(facts(NO_CONTROLLERS, PERIOD), EVEN),
    period_is_decided=(facts(PERIOD), None),
    period_without_objects=(facts(unknown_controller(), demand(resync_seconds=60.0)), None),
    restart=(facts(unknown_controller(), RESTARTED), LIKELY),
    no_restart=(facts(unknown_controller(), process()), None),
    restart_with_short_wait=(facts(controller(busy_workers_mean=1.0), RESTARTED), None),
    restart_with_few_objects=(facts(unknown_controller(), RESTARTED, objects(raycluster=9)), None),
)
def test_weight_follows_period_and_restarts(episode, weight):
    assert weigh(CODE, episode) == weight


def test_reason_gives_the_rate_of_the_resync():
    assert re.findall(r"[\d.]+", suspect(CODE, facts(unknown_controller(), PERIOD)).reason) == ["300", "60", "5"]


@table(
    "name, counts, figures",
    default_period=("raycluster", {}, ["demand.objects.raycluster"]),
    unknown_period=("rayjob", {"rayjob": 100}, ["demand.resync_seconds"]),
)
def test_backlog_in_waves_asks_first_for_what_is_unknown(name, counts, figures):
    waves = unknown_controller(name, backlog_peak=80.0, depth_peak=80.0, queue_wait_seconds_mean=2.0, utilisation=0.3)
    candidate = suspect(CODE, facts(waves, objects(**counts)))
    own_figures = [f"controllers.{name}.{figure}" for figure in ("utilisation", "reconciles_per_second", "depth_max")]
    assert (candidate.weight, list(candidate.figures)) == (LIKELY, figures + own_figures)


def test_idle_start_is_a_warning_with_its_duration():
    finding = describe_idle_start(case(), 45.0)
    assert (finding.severity, re.findall(r"\d+", finding.summary)) == (WARNING, ["45"])


@table(
    "episode",
    initial_list=case(controller(depth_peak=20.0, depth_mean=None), objects(raycluster=20), RESTARTED),
    periodic_backlog=case(controller(queue_wait_seconds_mean=2.0, depth_mean=None), NO_WRITES, objects(raycluster=200)),
)
def test_unknown_total_wait_loses_no_time(episode):
    assert must_find(CODE, episode).lost_seconds == 0
