"""What the findings of an episode say about a higher value of each setting."""

import pytest

from advisor.advice.loads import rulings
from advisor.advice.loads.rulings import Effect
from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.model.finding import FindingCode as Code
from advisor.model.finding import Severity
from advisor.model.inputs.policy import Policy
from advisor.model.signals import EpisodeKind
from tests.advice.trials import make_rulings
from tests.diagnosis.builders import (
    a_finding,
    budget,
    case,
    classic_client,
    client,
    controller,
    external,
    loaded_client,
    points,
    process,
    saturated,
    settings,
)

NEEDED, POSSIBLE, USELESS, HARMFUL = Effect.NEEDED, Effect.POSSIBLE, Effect.USELESS, Effect.HARMFUL
BUSY, IDLE = saturated(workers=4.0), controller()
QUEUEING = loaded_client(queueing_seconds_mean=0.5)
FEW_QUEUEING = client(queueing_seconds_mean=0.5)
SHEDDING = loaded_client(too_many_requests_ratio=0.3)
THROTTLED = process(cpu_cores=0.095, cpu_limit_cores=0.1, cpu_throttled_ratio=0.6)
TIMING_OUT = (saturated("rayjob", workers=4.0), external(timeouts_per_second=12.0))
SLOW_INFO, CALM = a_finding(Code.API_SERVER_SLOW, Severity.INFO), a_finding(Code.HEALTHY, Severity.INFO)


def find(findings, *parts, **options):
    """Return a diagnosis with these findings; a code stands for a warning."""
    findings = tuple(a_finding(given) if isinstance(given, Code) else given for given in findings)
    return Diagnosis(case(*parts, **options), findings)


def read(diagnosis, *, is_simulated=False):
    return rulings.read_rulings(diagnosis, Policy(), is_simulated=is_simulated)


def stick(count):
    """Return four busy workers, of which that many end no reconcile."""
    return saturated(
        workers=4.0, work_seconds_mean=0.25, reconciles_per_second=4.0 * (4 - count), longest_running_seconds=900.0
    )


@pytest.mark.parametrize(
    ("findings", "parts", "effect"),
    [
        pytest.param([Code.WORKERS_SATURATED], [BUSY], NEEDED, id="all are busy"),
        pytest.param([Code.CLIENT_THROTTLED], [BUSY], POSSIBLE, id="behind the limiter"),
        pytest.param([CALM], [IDLE], POSSIBLE, id="calm"),
        pytest.param([a_finding(Code.WORKERS_SATURATED, Severity.INFO)], [BUSY], POSSIBLE, id="busy without harm"),
        pytest.param([a_finding(Code.OVER_PROVISIONED, Severity.INFO)], [IDLE], POSSIBLE, id="more than enough"),
        pytest.param([a_finding(Code.HOT_KEY, Severity.INFO)], [BUSY], USELESS, id="another cause"),
        pytest.param(
            [Code.WORKERS_SATURATED, SLOW_INFO, Code.MEMORY_LIMITED], [BUSY], HARMFUL, id="any warning forbids"
        ),
        pytest.param([Code.WORKERS_SATURATED], [BUSY, QUEUEING], USELESS, id="its writes fill the server"),
        pytest.param([Code.WORKERS_SATURATED], [BUSY, FEW_QUEUEING], USELESS, id="others fill it"),
        pytest.param([Code.API_SERVER_SLOW], [BUSY, QUEUEING], USELESS, id="a full server"),
        pytest.param([Code.API_SERVER_SLOW], [BUSY, SHEDDING], HARMFUL, id="one that sheds load"),
        pytest.param([Code.API_SERVER_SLOW], [BUSY, FEW_QUEUEING], USELESS, id="one with a problem of its own"),
        pytest.param([Code.API_SERVER_SLOW], [BUSY, loaded_client()], USELESS, id="one without a known queue"),
        pytest.param([Code.WORKERS_SATURATED], [stick(1)], USELESS, id="a stuck reconcile"),
        pytest.param([Code.WORKERS_SATURATED], [stick(3)], USELESS, id="several"),
        pytest.param([Code.EXTERNAL_CALL_SLOW], TIMING_OUT, USELESS, id="calls time out"),
        pytest.param(
            [Code.WORKERS_SATURATED],
            [saturated(workers=8.0, scaling=points(w4=20.0, w8=20.0))],
            USELESS,
            id="more gained nothing",
        ),
        pytest.param(
            [Code.CLIENT_THROTTLED], [saturated(errors_per_second=3.0, error_ratio=0.95)], USELESS, id="retries"
        ),
        pytest.param(
            [Code.CPU_LIMITED],
            [
                saturated(
                    blocked_ratio=0.9, longest_running_seconds=5.5, work_seconds_mean=5.0, reconciles_per_second=0.2
                )
            ],
            USELESS,
            id="one object",
        ),
    ],
)
def test_effect_of_more_workers(findings, parts, effect):
    assert read(find(findings, *parts)).concurrency.effect is effect


def test_simulation_finds_out_by_itself_what_a_full_server_leaves():
    assert read(find([Code.WORKERS_SATURATED], BUSY, QUEUEING), is_simulated=True).concurrency.effect is NEEDED


@pytest.mark.parametrize(
    ("findings", "parts", "is_untried"),
    [
        pytest.param([Code.API_SERVER_SLOW], [BUSY], True, id="keys wait behind slow writes"),
        pytest.param([Code.API_SERVER_SLOW], [IDLE], False, id="none waits"),
        pytest.param([Code.API_SERVER_SLOW], [BUSY, SHEDDING], False, id="the server is proven full"),
        pytest.param([Code.API_SERVER_SLOW], [stick(3)], False, id="reconciles are stuck"),
        pytest.param([Code.HOT_KEY, Code.API_SERVER_SLOW], [BUSY], False, id="another cause comes first"),
        pytest.param([Code.MEMORY_LIMITED], [BUSY], False, id="another harm"),
    ],
)
def test_only_a_step_shows_what_more_workers_do_behind_slow_writes(findings, parts, is_untried):
    assert read(find(findings, *parts)).concurrency.is_untried is is_untried


@pytest.mark.parametrize(
    ("code", "is_for_memory"), [(Code.MEMORY_LIMITED, True), (Code.CONTENTION, False), (Code.API_SERVER_SLOW, False)]
)
def test_harm_has_the_reason_of_its_finding_and_may_end_with_more_memory(code, is_for_memory):
    ruling = read(find([Code.WORKERS_SATURATED, code], BUSY)).concurrency
    assert (ruling.is_for_memory, ruling.reason) == (
        is_for_memory,
        rule_for(code).keep_workers or a_finding(code).summary,
    )


@pytest.mark.parametrize(
    ("findings", "part", "effect"),
    [
        pytest.param([Code.WORKERS_SATURATED], client(), POSSIBLE, id="the limiter does not bind"),
        pytest.param([Code.HOT_KEY, Code.CLIENT_THROTTLED], client(), NEEDED, id="any finding says that it does"),
        pytest.param([Code.CLIENT_THROTTLED], settings(qps=-1.0), USELESS, id="it is off"),
        pytest.param([Code.CLIENT_THROTTLED], SHEDDING, HARMFUL, id="the server sheds load"),
        pytest.param([Code.CLIENT_THROTTLED], client(refused_ratio=0.5), USELESS, id="writes fail"),
    ],
)
def test_effect_of_more_qps(findings, part, effect):
    assert read(find(findings, BUSY, part)).qps.effect is effect


@pytest.mark.parametrize(("version", "blames_release"), [("1.5.1", True), ("1.7.0", False), (None, False)])
def test_missing_limiter_wait_is_put_down_to_the_release_only_if_that_lacks_it(version, blames_release):
    ruling = read(find([CALM], classic_client(), settings(version=version))).qps
    assert (ruling.effect, "release" in ruling.reason) == (POSSIBLE, blames_release)


@pytest.mark.parametrize(
    ("figures", "effect", "shown"),
    [
        pytest.param({"cpu_cores": None, "cpu_limit_cores": 0.1}, USELESS, "use", id="unknown use"),
        pytest.param({}, POSSIBLE, "limit", id="unknown limit"),
        pytest.param({"cpu_throttled_ratio": 0.1}, POSSIBLE, "limit", id="one that throttles"),
        pytest.param({"cpu_throttled_ratio": 0.0}, POSSIBLE, "limit", id="never throttled"),
        pytest.param({"cpu_limit_cores": 0.0}, USELESS, "limit", id="no limit"),
        pytest.param({"cpu_limit_cores": 1.0}, POSSIBLE, "limit", id="far from the limit"),
        pytest.param({"cpu_cores": 0.49, "cpu_limit_cores": 0.5}, NEEDED, "98%", id="near it"),
        pytest.param(
            {"cpu_cores": 0.49, "cpu_limit_cores": 0.5, "cpu_throttled_ratio": 0.6}, NEEDED, "60%", id="throttled"
        ),
    ],
)
def test_effect_of_more_cpu(figures, effect, shown):
    ruling = read(find([Code.WORKERS_SATURATED], BUSY, process(**figures))).cpu_cores
    assert (ruling.effect, shown in ruling.reason.split()) == (effect, True)


@pytest.mark.parametrize(
    ("waiting", "posts_per_second", "scrapes", "effect"),
    [
        (IDLE, 0.0, 50, USELESS),
        (IDLE, 0.5, 50, NEEDED),
        (IDLE, None, 50, NEEDED),
        (IDLE, 0.0, None, NEEDED),
        (BUSY, 0.0, 50, NEEDED),
    ],
)
def test_limit_is_harmless_if_samples_show_no_wait_and_no_creation(waiting, posts_per_second, scrapes, effect):
    diagnosis = find(
        [Code.CLIENT_THROTTLED], waiting, client(post_requests_per_second=posts_per_second), scrapes=scrapes
    )
    assert (read(diagnosis).qps.effect, read(diagnosis).cpu_cores.effect) == (effect, POSSIBLE)


@pytest.mark.parametrize(
    ("others", "options", "is_resync"),
    [
        pytest.param([], {}, False, id="the users' work"),
        pytest.param([Code.RESYNC_LOAD], {}, True, id="a resync"),
        pytest.param([], {"kind": EpisodeKind.STARTUP}, True, id="a start"),
        pytest.param([Code.RESYNC_LOAD], {"scrapes": None}, False, id="stated figures"),
    ],
)
def test_only_a_simulation_sizes_settings_for_a_resync(others, options, is_resync):
    diagnosis = find([Code.WORKERS_SATURATED, *others], BUSY, **options)
    assert rulings.is_users_work(diagnosis) is not is_resync
    assert read(diagnosis, is_simulated=True).concurrency.effect is NEEDED
    ruling = read(diagnosis).concurrency
    assert (ruling.effect is USELESS, ruling.reason == rule_for(Code.RESYNC_LOAD).keep_workers) == (
        is_resync,
        is_resync,
    )


@pytest.mark.parametrize(
    ("codes", "primary"),
    [
        ([Code.RESYNC_LOAD, Code.PRIORITY_STARVATION, Code.CPU_LIMITED], Code.CPU_LIMITED),
        ([Code.RESYNC_LOAD], Code.RESYNC_LOAD),
    ],
)
def test_resync_gives_way_to_any_other_finding(codes, primary):
    assert rulings.set_resync_aside(find(codes, BUSY)).primary.code is primary


@pytest.mark.parametrize(
    ("code", "waiting", "effect", "then"),
    [
        (Code.HOT_KEY, BUSY, USELESS, POSSIBLE),
        (Code.HOT_KEY, BUSY, HARMFUL, HARMFUL),
        (Code.HOT_KEY, IDLE, USELESS, USELESS),
        (Code.ERROR_RETRIES, BUSY, USELESS, USELESS),
    ],
)
def test_workers_may_help_the_objects_that_queue_beside_a_hot_key(code, waiting, effect, then):
    allowed = rulings.allow_workers_beside_hot_key(make_rulings(concurrency=effect), find([code], waiting))
    assert allowed.concurrency.effect is then


@pytest.mark.parametrize(("cause", "unknown"), [(Code.CLIENT_THROTTLED, "qps"), (Code.CPU_LIMITED, "cpu_cores")])
def test_without_a_proven_cause_only_the_settings_of_the_possible_ones_are_unknown(cause, unknown):
    made = read(Diagnosis(case(), (a_finding(Code.INSUFFICIENT_DATA),), (Candidate(cause, 1.0, "", ()),)))
    effects = {name: made.get(name).effect for name in ("concurrency", "qps", "cpu_cores", "memory_bytes")}
    assert effects == dict.fromkeys(effects, USELESS) | {unknown: Effect.UNKNOWN}


def queue(mean_seconds=0.1, peak_seconds=0.0, total_seconds=30.0, name="raycluster"):
    return controller(
        name,
        queue_wait_seconds_mean=mean_seconds,
        oldest_wait_seconds_peak=peak_seconds,
        waiting_key_seconds=total_seconds,
    )


@pytest.mark.parametrize(
    ("diagnosis", "has_queued"),
    [
        pytest.param(find([Code.WORKERS_SATURATED], BUSY), True, id="too few workers"),
        pytest.param(find([Code.HOT_KEY, Code.CLIENT_THROTTLED], BUSY), True, id="the limiter beside another cause"),
        pytest.param(find([Code.HOT_KEY], BUSY, THROTTLED), True, id="the CPU limit beside it"),
        pytest.param(find([Code.HOT_KEY], BUSY), False, id="only that cause"),
        pytest.param(
            find([a_finding(Code.WORKERS_SATURATED, refuses=True)], BUSY, THROTTLED), False, id="unusable data"
        ),
        pytest.param(find([CALM], queue()), True, id="short waits that add up"),
        pytest.param(find([CALM], queue(total_seconds=29.0)), False, id="too few of them"),
        pytest.param(find([CALM], queue(0.09, 0.9)), False, id="too short"),
        pytest.param(find([CALM], queue(0.09, 1.0)), True, id="but one of a second"),
        pytest.param(find([CALM], queue(name="rayjob")), False, id="not of RayClusters"),
        pytest.param(find([CALM], queue(), scrapes=None), False, id="stated figures"),
        pytest.param(find([CALM], queue(), kind=EpisodeKind.STARTUP), False, id="a start"),
    ],
)
def test_higher_settings_may_have_saved_time(diagnosis, has_queued):
    assert rulings.has_queued(diagnosis) is has_queued


@pytest.mark.parametrize(
    ("finding", "parts", "may_fill"),
    [
        pytest.param(Code.API_SERVER_SLOW, [BUSY, loaded_client()], True, id="many writes"),
        pytest.param(Code.API_SERVER_SLOW, [BUSY, client()], False, id="few"),
        pytest.param(SLOW_INFO, [BUSY, loaded_client()], False, id="no harm"),
        pytest.param(Code.HOT_KEY, [BUSY, loaded_client()], False, id="no lack of capacity"),
        pytest.param(Code.API_SERVER_SLOW, [BUSY, SHEDDING], False, id="it sheds load"),
        pytest.param(Code.EXTERNAL_CALL_SLOW, [*TIMING_OUT, loaded_client()], False, id="calls time out"),
        pytest.param(
            Code.WORKERS_SATURATED,
            [BUSY, loaded_client(), budget(client_limiter=0.9, cpu=0.0)],
            False,
            id="the limiter binds",
        ),
    ],
)
def test_operator_may_fill_a_healthy_server(finding, parts, may_fill):
    assert rulings.may_fill_server(find([finding], *parts), Policy()) is may_fill
