"""The states of a recommendation: their table, each way through it, and drawn sequences with restarts."""

import dataclasses

import msgspec
import pytest
from hypothesis import settings as hypothesis_settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule
from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.decision import Previous, advise, get_state
from advisor.advice.loads.kept import KeptLoad, get_last_with
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.choice import Choice
from advisor.advice.server.capacity import find_capacity
from advisor.advice.states import Trigger, find_next_state
from advisor.model.advice import DAY_SECONDS, LoadKind, Recommendation, Status
from advisor.model.advice import RecommendationState as State
from advisor.model.incident import Objective
from advisor.model.inputs.change import ChangedSetting
from advisor.model.signal import Window
from advisor.report.summary.recommendation_wording import describe_status
from fakes.paths import ROOT
from tests.advice.server_rows import tabulate_bursts
from tests.advice.trials import SKIPPED, keep, make_hard, make_inputs, make_kept, make_model, make_rulings, occur
from tests.diagnosis.advising import get_changes, make_previous

LATE = keep(occur(1))
STEP = {"concurrency": 10, "qps": 200, "burst": 400}


def shed_load(workers):
    return make_model(float(workers), too_many_requests_ratio=0.3)


def decide(loads, workers, last=None, **given):
    return advise(make_inputs(loads, workers, **given), Previous(last)).recommendation


def summarise(recommendation):
    return recommendation.state, recommendation.needed, get_changes(recommendation.advice)


def begin(loads):
    return [replace(known, model=replace(known.model, has_just_begun=True)) for known in loads]


@pytest.mark.parametrize(
    ("state", "triggers", "then"),
    [
        (State.ADVISED, "", State.STEADY),
        (State.AWAITING, "overload harm shortage full late", State.STEPPING_BACK),
        (State.STEADY, "harm blind backlog shortage", State.GOING_BACK),
        (State.ADVISED, "blind forbidden", State.ADVISED),
        (State.AWAITING, "blind", State.AWAITING),
        (State.STEPPING_BACK, "blind", State.STEPPING_BACK),
        (State.GOING_BACK, "blind", State.STEADY),
        (State.FIRST_STEP, "forbidden backlog", State.HELD),
        (State.ADVISED, "forbidden shortage", State.HELD),
        (State.HELD, "forbidden", State.HELD),
        (State.STEADY, "forbidden late", State.LATE),
        (State.STEADY, "backlog shortage gain behind", State.FIRST_STEP),
        (State.AT_CAPACITY, "shortage gain full", State.ADVISED),
        (State.STEADY, "gain behind", State.OFFERED),
        (State.STEPPING_BACK, "full behind untried", State.AT_CAPACITY),
        (State.ADVISED, "behind untried", State.LATE),
        (State.ADVISED, "untried late", State.AWAITING),
        (State.AWAITING, "late", State.LATE),
    ],
)
def test_first_row_that_applies_gives_the_next_state(state, triggers, then):
    assert find_next_state(state, set(map(Trigger, triggers.split()))) is then


def test_manual_explains_each_state():
    text = (ROOT / "docs" / "recommendation.md").read_text(encoding="utf-8")
    assert all(f"\n| `{state}` |" in text for state in State)


def test_values_are_advised_then_awaited_and_stay_needed_once_they_suffice():
    advised = decide(LATE, 1)
    assert summarise(advised) == (State.ADVISED, STEP, STEP)
    awaiting = decide(LATE, 10, advised, qps=200.0)
    assert summarise(awaiting) == (State.AWAITING, STEP, {})
    steady = decide(keep(occur(10, day=1, delay_seconds=4.0, qps=200.0), kept=LATE), 10, awaiting, qps=200.0)
    assert summarise(steady) == (State.STEADY, STEP, {})
    assert (steady.status, steady.meets_objective, steady.revision) == (Status.SUFFICES, True, 1)


def test_load_that_is_late_again_gets_a_further_step():
    loads = keep(occur(10, day=1, qps=200.0), kept=LATE)
    further = decide(loads, 10, decide(LATE, 10, decide(LATE, 1), qps=200.0), qps=200.0)
    assert (further.state, further.revision) == (State.ADVISED, 2)
    assert further.needed["concurrency"] > 10


def test_rest_of_partly_applied_values_stays_advised():
    last = make_previous(concurrency=10.0, qps=200.0).recommendation
    rest = decide(keep(occur(1, delay_seconds=400.0)), 10, last, is_quick=True)
    assert (rest.state, rest.needed["concurrency"], rest.needed["qps"]) == (State.ADVISED, 10, 200)
    assert "concurrency" not in get_changes(rest.advice)


@pytest.mark.parametrize(("is_doubtful", "state"), [(True, State.ADVISED), (False, State.STEADY)])
def test_only_a_clear_trial_withdraws_the_rest(is_doubtful, state):
    loads = keep(replace(occur(8, day=1, delay_seconds=8.0), is_doubtful=is_doubtful), kept=LATE)
    assert decide(loads, 8, decide(LATE, 1)).state is state


@pytest.mark.parametrize(
    ("first_seconds", "is_doubtful", "state"),
    [(200.0, True, State.ADVISED), (200.0, False, State.STEADY), (12.0, True, State.STEADY)],
)
def test_doubtful_result_of_a_step_leaves_the_next_to_the_model(first_seconds, is_doubtful, state):
    trial = replace(occur(4, day=1, delay_seconds=8.0), is_doubtful=is_doubtful)
    loads = keep(occur(1, delay_seconds=first_seconds), trial)
    assert decide(loads, 4, make_previous(concurrency=4.0).recommendation).state is state


def test_outage_does_not_settle_the_doubt_about_a_step():
    in_time, slower = occur(8, 0.03, 1, delay_seconds=4.0), occur(8, 0.4, 2, delay_seconds=15.0)
    loads = keep(in_time, slower, kept=LATE)
    assert loads[0].load.occurrences[-1].is_doubtful
    doubting = decide(loads, 8, make_previous(concurrency=8.0).recommendation)
    assert doubting.status is Status.UNKNOWN
    outage = replace(occur(8, 2.0, 3, has_outage=True), is_disturbed=True)
    assert decide(keep(outage, kept=loads), 8, doubting).status is Status.UNKNOWN


def test_unseen_cpu_limit_that_was_applied_stays_needed_during_a_step_back():
    loads = keep(occur(1, 0.4), occur(8, 1.2, 1, delay_seconds=22.0, failed_count=20))
    back = decide(loads, 8, make_previous(concurrency=8.0, cpu_cores=0.5).recommendation)
    assert summarise(back) == (State.STEPPING_BACK, {"concurrency": 5, "cpu_cores": 0.5}, {"concurrency": 5})
    assert summarise(decide(loads, 8, back)) == summarise(back)


def test_workers_of_an_earlier_step_do_not_show_that_an_unseen_cpu_limit_is_applied():
    loads = keep(occur(8))
    advised = decide(loads, 8, make_previous(cpu_cores=0.5).recommendation, is_quick=True)
    assert get_changes(advised.advice) == {"cpu_cores": 0.5}
    second_step = replace(advised, needed={"concurrency": 8.0, "cpu_cores": 0.5})
    assert summarise(decide(loads, 8, second_step, is_quick=True)) == summarise(second_step)


def test_step_back_promises_nothing_that_was_not_tried():
    loads = keep(occur(16, 0.05, delay_seconds=0.2), occur(16, 0.2, 1, delay_seconds=0.4, failed_count=9))
    back = decide(loads, 16)
    assert (back.state, back.meets_objective) == (State.STEPPING_BACK, None)
    assert back.loads[0].then_seconds < 10.0


def test_one_load_in_time_does_not_turn_needed_values_into_an_offer():
    seen = occur(1, delay_seconds=1.0)
    served = KeptLoad(load=make_hard(seen, kind=LoadKind.RAYJOBS), modelled=seen, model=make_model(1.0, 0.5))
    assert summarise(decide([*LATE, served], 1))[:2] == (State.ADVISED, STEP)


def test_gain_for_a_load_in_time_is_offered():
    offered = decide(keep(occur(1, delay_seconds=9.0)), 1)
    assert (offered.state, offered.status, offered.needed) == (State.OFFERED, Status.CHANGE, {})


def test_offer_of_more_workers_leaves_the_applied_ones_needed():
    loads = keep(occur(4, 0.1, delay_seconds=7.5))
    offered = decide(loads, 4, make_previous(concurrency=4.0).recommendation)
    assert (offered.state, offered.needed) == (State.OFFERED, {"concurrency": 4})
    assert offered.advice.concurrency.value > 4
    again = decide(loads, 4, offered)
    assert (summarise(again), again.revision) == (summarise(offered), offered.revision)


def test_forbidden_values_are_held_until_the_finding_is_gone():
    advised = decide(LATE, 1)
    held = decide(LATE, 1, advised, episode=replace(shed_load(1), window=Window(1000.0, 1300.0)))
    assert summarise(held) == (State.HELD, advised.needed, {})
    assert "concurrency 10" in describe_status(held)
    assert summarise(decide(LATE, 1, held, is_quick=True)) == summarise(advised)


def test_new_pod_without_settings_leaves_state_and_values():
    advised = decide(LATE, 1)
    blind = decide(LATE, None, advised)
    assert (blind.state, blind.needed) == (advised.state, advised.needed)


def test_new_objective_starts_anew():
    served = keep(occur(10, day=1, delay_seconds=4.0), kept=LATE)
    assert decide(served, 10, decide(LATE, 1), objective=Objective(delay_seconds=20.0)).needed == {}


@pytest.mark.parametrize("loads", [LATE, keep(occur(10, delay_seconds=0.2)), ()])
def test_nothing_suffices_while_late_requests_wait(loads):
    behind = decide(loads, 10, decide(LATE, 1), qps=200.0, is_behind=True)
    assert (behind.state, behind.status, behind.meets_objective) == (State.LATE, Status.UNKNOWN, None)
    assert "late now" in describe_status(behind)


@pytest.mark.parametrize(
    ("is_doubtful", "cores", "is_recalled"), [(True, None, True), (False, None, False), (True, 0.5, False)]
)
def test_unseen_cpu_limit_is_recalled_until_a_trial_is_in_time(is_doubtful, cores, is_recalled):
    advised = replace(decide(LATE, 1), needed={"concurrency": 8.0, "cpu_cores": 0.5})
    trial = replace(occur(8, day=1, delay_seconds=4.0, cores=cores), is_doubtful=is_doubtful)
    result = decide(keep(trial, kept=LATE), 8, advised, cores=cores)
    assert ("0.5 cores" in describe_status(result)) is is_recalled


def test_nothing_is_ruled_out_while_the_data_leaves_the_cause_of_a_late_load_open():
    rulings = make_rulings(concurrency=Effect.USELESS, qps=Effect.USELESS, cpu_cores=Effect.UNKNOWN)
    (known,) = LATE
    model = replace(known.model, rulings=rulings)
    result = decide([replace(known, model=model)], 1, episode=model)
    assert (result.state, result.status, result.meets_objective) == (State.LATE, Status.UNKNOWN, False)


def test_overload_leads_back_to_the_capacity_and_more_capacity_to_another_step():
    loads = keep(occur(1, 0.4), occur(10, 1.5, 1, delay_seconds=22.0, failed_count=20))
    back = decide(loads, 10)
    assert summarise(back) == (State.STEPPING_BACK, {"concurrency": 5}, {"concurrency": 5})
    loads = keep(occur(5, 0.75, 2, delay_seconds=26.0), kept=loads)
    full = decide(loads, 5, back)
    assert (*summarise(full), full.status) == (State.AT_CAPACITY, {"concurrency": 5}, {}, Status.NEAREST)
    again = decide(keep(occur(5, 0.4, 3, delay_seconds=15.0), kept=loads), 5, full)
    assert again.state is State.ADVISED
    assert again.needed["concurrency"] > 5


FULL = {"capacity": keep(occur(1, 0.25), occur(32, 2.0, 1, **SKIPPED))[0].load.capacity}


@pytest.mark.parametrize(
    ("known", "workers", "state"),
    [
        pytest.param(make_kept(occur(4), needs=None), 4, State.LATE, id="late without a remedy"),
        pytest.param(make_kept(occur(1), needs=None), 4, State.AWAITING, id="late only before"),
        pytest.param(make_kept(occur(4, delay_seconds=0.2), needs=None), 4, State.STEADY, id="in time"),
        pytest.param(make_kept(occur(6), load=FULL), 6, State.AT_CAPACITY, id="late at the capacity"),
        pytest.param(make_kept(occur(4, delay_seconds=0.2), load=FULL), 4, State.STEADY, id="in time there"),
        pytest.param(make_kept(occur(32), load=FULL), 32, State.STEPPING_BACK, id="beyond it"),
        pytest.param(make_kept(occur(32), load=FULL), 1, State.ADVISED, id="far below it"),
    ],
)
def test_state_after_an_applied_step(known, workers, state):
    assert decide([known], workers, make_previous(concurrency=float(workers)).recommendation).state is state


@pytest.mark.parametrize(
    ("state", "has_just_begun", "workers"),
    [
        (State.ADVISED, False, 6),
        (State.FIRST_STEP, True, 6),
        (State.FIRST_STEP, False, 6),
        (State.GOING_BACK, False, None),
    ],
)
def test_needed_values_outlast_their_backlog_but_lapse_with_their_harm(state, has_just_begun, workers):
    loads, last = [make_kept(occur(1), has_just_begun=has_just_begun)], make_previous(state, concurrency=6.0)
    assert decide(loads, 1, last.recommendation, is_quick=True).needed.get("concurrency") == workers


def test_going_back_stands_only_while_the_harm_does():
    harmful, served = (
        HarmfulChange(0.0, [ChangedSetting("qps", 200.0, 100.0)], is_blamed=True),
        keep(occur(4, delay_seconds=0.2)),
    )
    back = decide(served, 4, make_previous(concurrency=4.0).recommendation, harmful=harmful)
    assert summarise(back) == (State.GOING_BACK, {"concurrency": 4, "qps": 200}, {"qps": 200})
    assert summarise(decide(served, 4, back, is_quick=True)) == (State.STEADY, {"concurrency": 4}, {})


@pytest.mark.parametrize(
    ("loads", "workers", "old_workers", "needed", "goes_back"),
    [
        pytest.param(keep(occur(8, delay_seconds=0.2)), 8, 4, {}, True, id="nothing else is advised"),
        pytest.param(
            keep(occur(8, delay_seconds=0.2)), 8, 4, {"concurrency": 8.0}, False, id="the old value is too low"
        ),
        pytest.param(keep(occur(2)), 2, 32, {}, False, id="other values are advised"),
    ],
)
def test_change_that_only_did_worse_is_undone_if_nothing_better_is_known(
    loads, workers, old_workers, needed, goes_back
):
    worse = HarmfulChange(0.0, [ChangedSetting("concurrency", old_workers, workers)], is_blamed=False)
    state = decide(loads, workers, make_previous(**needed).recommendation, harmful=worse).state
    assert (state is State.GOING_BACK) is goes_back


@pytest.mark.parametrize(
    ("delay_seconds", "lowered", "needed", "state"),
    [
        pytest.param(40.0, ("concurrency", 8, 1), {"concurrency": 10.0}, State.ADVISED, id="needed values undo it"),
        pytest.param(40.0, ("concurrency", 48, 1), {"concurrency": 10.0}, State.GOING_BACK, id="they undo only a part"),
        pytest.param(40.0, ("qps", 200, 100), {"concurrency": 10.0}, State.GOING_BACK, id="they raise another setting"),
        pytest.param(9.0, ("concurrency", 48, 1), {}, State.GOING_BACK, id="an offer does not"),
    ],
)
def test_values_from_before_a_harmful_change_stand_only_if_they_undo_it(delay_seconds, lowered, needed, state):
    last, loads = make_previous(**needed).recommendation, [make_kept(occur(1, delay_seconds=delay_seconds))]
    harmful = HarmfulChange(last.since, [ChangedSetting(*lowered)], is_blamed=True)
    assert decide(loads, 1, last, harmful=harmful).state is state


@pytest.mark.parametrize(("old_workers", "goes_back"), [(16, False), (8, False), (6, True)])
def test_change_is_not_undone_to_workers_that_overloaded_the_server(old_workers, goes_back):
    change = HarmfulChange(0.0, [ChangedSetting("concurrency", old_workers, 4)], is_blamed=True)
    state = decide(keep(occur(1, 0.4), occur(8, 1.2, 1, failed_count=20)), 4, harmful=change).state
    assert (state is State.GOING_BACK) is goes_back


@pytest.mark.parametrize(
    ("fields", "state"),
    [({}, State.ADVISED), ({"is_provisional": True}, State.FIRST_STEP), ({"needed": {}}, State.STEADY)],
)
def test_recommendation_of_an_earlier_release_gets_a_state(fields, state):
    assert get_state(replace(decide(LATE, 1), state=None, **fields)) is state


class Platform(RuleBasedStateMachine):
    """One burst behind a webhook, and two services that advise on it. One of them restarts at any time."""

    @initialize(seats=st.sampled_from([2, 4, 64]), work_seconds=st.sampled_from([8.0, 30.0, 120.0]))
    def start(self, seats, work_seconds):
        self.seats, self.work_seconds, self.workers, self.qps, self.day = seats, work_seconds, 1, 100.0, 0.0
        self.loads, self.is_shedding = (), False
        self.bursts, self.capacity = [], None
        self.running = self.restarted = Previous()
        self.analyse()

    @property
    def last(self):
        return self.running.recommendation

    def analyse(self, **given):
        now = self.day * DAY_SECONDS + 1000.0
        inputs = make_inputs(self.loads, self.workers, qps=self.qps, now=now, capacity=self.capacity, **given)
        if self.is_shedding:
            episode = replace(shed_load(self.workers), window=inputs.findings.window)
            inputs = dataclasses.replace(inputs, findings=dataclasses.replace(inputs.findings, episode=episode))
        before, decisions = self.last, [advise(inputs, previous) for previous in (self.running, self.restarted)]
        # A quick analysis hands on only its report.
        self.running, self.restarted = (
            Previous(made.recommendation, previous.choice if inputs.is_quick else made.choice)
            for made, previous in zip(decisions, (self.running, self.restarted), strict=True)
        )
        assert before is None or self.last.revision - before.revision in (0, 1)
        again = advise(inputs, self.running).recommendation
        assert (summarise(again), again.revision) == (summarise(self.last), self.last.revision)
        if inputs.findings.is_behind:
            assert self.last.status is not Status.SUFFICES

    def add(self, seen):
        # A load keeps only a few of its occurrences, but the server's table does not forget the others.
        self.bursts.append(seen)
        server = tabulate_bursts(*self.bursts)
        self.loads = keep(seen, kept=self.loads, server=server)
        self.capacity = find_capacity(server.rows)
        self.analyse()

    @rule()
    def load_comes(self):
        self.day += 0.1
        seconds, delay_seconds = (
            0.1 * max(1.0, self.workers / self.seats),
            self.work_seconds / min(self.workers, self.seats),
        )
        self.add(
            occur(
                self.workers,
                seconds,
                self.day,
                delay_seconds=delay_seconds,
                qps=self.qps,
                failed_count=9 * (seconds > 1.0),
            )
        )

    @rule()
    def load_meets_an_outage(self):
        self.analyse()
        self.day, before = self.day + 0.1, self.last
        seen = occur(self.workers, 2.0, self.day, delay_seconds=300.0, qps=self.qps, has_outage=True)
        self.add(replace(seen, is_disturbed=True))
        assert summarise(self.last) == summarise(before)

    @rule()
    def load_meets_a_slow_spell(self):
        """Unlike an outage, slow Pods that succeed are evidence on the server's capacity. So the advice may change."""
        self.day += 0.1
        seen = occur(self.workers, 2.0, self.day, delay_seconds=300.0, qps=self.qps)
        self.add(replace(seen, is_disturbed=True))

    @rule(seats=st.sampled_from([2, 4, 64]))
    def capacity_changes(self, seats):
        self.seats = seats

    @rule(is_whole=st.booleans())
    def user_applies_the_advice(self, is_whole):
        values = get_changes(self.last.advice)
        self.workers = round(values.get("concurrency", self.workers))
        self.qps = values.get("qps", self.qps) if is_whole else self.qps
        self.analyse()

    @rule(workers=st.sampled_from([1, 4, 32]))
    def user_sets_the_workers(self, workers):
        self.workers = workers
        self.analyse()

    @rule(is_shedding=st.booleans(), is_behind=st.booleans(), is_quick=st.booleans())
    def findings_change(self, is_shedding, is_behind, is_quick):
        self.is_shedding = is_shedding
        self.analyse(is_quick=is_quick, is_behind=is_behind)

    @rule()
    def service_restarts(self):
        stored = (
            replace(self.restarted.recommendation, loads=(), days=(), curve=None),
            self.restarted.choice,
            self.loads,
        )
        kinds = tuple[Recommendation, Choice, tuple[KeptLoad, ...]]
        recommendation, choice, self.loads = msgspec.json.decode(msgspec.json.encode(stored), type=kinds)
        self.restarted = Previous(recommendation, choice)

    @invariant()
    def restarts_change_nothing(self):
        other = self.restarted.recommendation
        assert (summarise(other), other.revision, other.why) == (
            summarise(self.last),
            self.last.revision,
            self.last.why,
        )

    @invariant()
    def status_and_values_agree_with_the_state(self):
        state, changes = self.last.state, get_changes(self.last.advice)
        if state is not State.HELD:
            assert (self.last.status is Status.CHANGE) is (state in (State.OFFERED, State.ADVISED, State.STEPPING_BACK))
        if state in (State.ADVISED, State.STEPPING_BACK):
            assert changes.items() <= self.last.needed.items()
        assert (changes.get("concurrency", self.workers) < self.workers) is (state is State.STEPPING_BACK)
        assert not (self.is_shedding and changes.get("concurrency", 0) > self.workers)

    @invariant()
    def settings_do_not_suffice_after_a_late_trial(self):
        trials = (get_last_with(known.load, {"concurrency": self.workers, "qps": self.qps}) for known in self.loads)
        assert self.last.status is not Status.SUFFICES or not any(seen and seen.is_late for seen in trials)


TestPlatform = Platform.TestCase
TestPlatform.settings = hypothesis_settings(stateful_step_count=25)
