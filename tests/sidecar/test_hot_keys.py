from collections.abc import Iterable, Mapping
from itertools import count, pairwise

import pytest
from msgspec.structs import asdict

from advisor.diagnosis.thresholds import Thresholds
from advisor.model.inputs.source_data import LogRecord
from advisor.model.inputs.work import HotKeyLimits
from advisor.sidecar.keys.hot_keys import HotKeyWriters
from advisor.sidecar.views import HotKey
from advisor.signals.work.meter import WorkMeter
from advisor.sources.kubernetes.kinds import ObservedObject, Writer
from tests.signals.builders import record

START = 1_800_000_000.0
NO_BACKLOG: Mapping[str, int] = {"raycluster": 0}
_IDS = count()


class Log:
    """Lines and updates, which each view replays up to its time."""

    def __init__(self) -> None:
        self.lines: list[LogRecord] = []
        self.writers = HotKeyWriters()

    def view(self, now: float, running: Iterable[list[LogRecord]], waiting: Mapping[str, int]) -> list[HotKey]:
        meter = WorkMeter(lambda controller, _: waiting[controller] > 0, self.writers.find)
        lines = [*self.lines, *(line for reconcile in running for line in reconcile)]
        for line in sorted((line for line in lines if line.time <= now), key=lambda line: line.time):
            meter.add(line)
        meter.advance(now)
        return [HotKey.from_period(*found) for found in meter.hot_keys.list_current(now)]


def make_running(key: str, began: float, seen: float, controller: str = "raycluster") -> list[LogRecord]:
    """Return a reconcile with a line each second; times are in seconds after START."""
    (namespace, name), identity = key.split("/"), str(next(_IDS))
    times = (*(began + second for second in range(int(seen - began) + 1)), seen)
    return [
        record(START + time, name=name, reconcile_id=identity, controller=controller, namespace=namespace)
        for time in times
    ]


def add_reconcile(keys: Log, key: str, began: float, seconds: float, controller: str = "raycluster") -> None:
    keys.lines += make_running(key, began, began + seconds, controller)


def list_hot_keys(
    keys: Log, at: float, running: Iterable[list[LogRecord]] = (), waiting: Mapping[str, int] = NO_BACKLOG
) -> list[str]:
    return [hot_key.key for hot_key in keys.view(START + at, running, waiting)]


def get_only_hot_key(keys: Log, at: float) -> HotKey:
    (found,) = keys.view(START + at, (), NO_BACKLOG)
    return found


def observe_update(keys: Log, at: float, *writers: Writer, kind: str = "RayCluster", name: str = "hot") -> None:
    keys.writers.add(START + at, ObservedObject(kind=kind, namespace="a", name=name, writers=writers))


class TestFrequentKeys:
    def test_constantly_reconciled_key_is_hot(self) -> None:
        keys = Log()
        named = {}
        for number in range(40 * 15):
            add_reconcile(keys, "a/hot", number / 40, 0.0025)
            if number % 40 == 0:
                named[number // 40] = list_hot_keys(keys, number / 40)
        assert named[14] == ["a/hot"]
        assert named[3] == []

    def test_starting_cluster_is_not_hot(self) -> None:
        keys = Log()
        for number in range(60):
            add_reconcile(keys, "a/new", number / 15, 0.03)
        assert [list_hot_keys(keys, float(second)) for second in range(4, 60)] == [[]] * 56

    def test_only_key_of_quiet_operator_is_not_hot(self) -> None:
        keys = Log()
        for number in range(60):
            add_reconcile(keys, "a/service", 2.0 * number, 0.02)
        assert list_hot_keys(keys, 120.0) == []

    def test_moderate_rate_with_costly_reconciles_is_hot(self) -> None:
        keys = Log()
        for number in range(60):
            add_reconcile(keys, "a/hot", number / 2, 0.1)
        assert list_hot_keys(keys, 30.0) == ["a/hot"]

    def test_many_equally_frequent_keys_are_not_hot(self) -> None:
        keys = Log()
        for number in range(6000):
            add_reconcile(keys, f"a/rc-{number % 24}", number / 120, 0.007)
        assert list_hot_keys(keys, 50.0) == []


class TestTakesLong:
    def test_a_long_reconcile_counts_while_it_runs(self) -> None:
        keys = Log()
        assert list_hot_keys(keys, 3.0, [make_running("a/large", 0.0, 3.0)]) == []
        assert list_hot_keys(keys, 8.0, [make_running("a/large", 0.0, 8.0)]) == ["a/large"]

    def test_silent_reconcile_counts_only_to_its_last_line(self) -> None:
        keys = Log()
        assert list_hot_keys(keys, 30.0, [make_running("a/silent", 0.0, 0.1)]) == []

    def test_one_of_several_long_reconciles_is_not_hot(self) -> None:
        keys = Log()
        running = [make_running(f"a/rc-{number}", 0.0, 20.0) for number in range(4)]
        assert list_hot_keys(keys, 20.0, running) == []

    def test_first_long_reconcile_is_not_hot_while_others_wait(self) -> None:
        keys = Log()
        running = [make_running("a/first", 0.0, 12.0)]
        assert list_hot_keys(keys, 12.0, running, {"raycluster": 9}) == []
        assert list_hot_keys(keys, 12.0, running, {"raycluster": 0}) == ["a/first"]

    def test_recurring_dominant_key_is_hot_while_others_wait(self) -> None:
        keys = Log()
        for turn in range(8):
            add_reconcile(keys, "a/hot", 5.0 * turn, 4.0)
            add_reconcile(keys, f"a/rc-{turn}", 5.0 * turn + 4.0, 1.0)
        assert list_hot_keys(keys, 40.0, waiting={"raycluster": 5}) == ["a/hot"]

    def test_last_key_of_busy_minute_is_not_hot(self) -> None:
        keys = Log()
        for number in range(40):
            add_reconcile(keys, f"a/rc-{number}", float(number), 1.0)
        add_reconcile(keys, "a/last", 40.0, 12.0)
        assert list_hot_keys(keys, 52.0) == []


class TestHysteresis:
    @pytest.mark.long
    def test_short_pause_keeps_a_key_hot(self) -> None:
        keys = Log()
        seen = []
        for second in range(120):
            if second < 20 or 30 <= second < 50:
                for number in range(20):
                    add_reconcile(keys, "a/hot", second + number / 20, 0.005)
            seen.append(list_hot_keys(keys, second + 1.0))
        first = seen.index(["a/hot"])
        changes = sum(before != after for before, after in pairwise(seen))
        assert first < 15
        assert changes == 2
        assert seen[-1] == []

    def test_hot_since_time_is_stable(self) -> None:
        keys = Log()
        since = set()
        for number in range(40 * 40):
            add_reconcile(keys, "a/hot", number / 40, 0.0025)
            if number % 40 == 39:
                since |= {hot_key.since for hot_key in keys.view(START + (number + 1) / 40, (), NO_BACKLOG)}
        assert len(since) == 1
        assert 5.0 <= since.pop() - START <= 12.0


class TestReportedFigures:
    def test_busy_share_is_per_controller(self) -> None:
        keys = Log()
        for number in range(200):
            add_reconcile(keys, "a/hot", number / 10, 0.09)
            add_reconcile(keys, f"a/job-{number % 50}", number / 10, 0.09, controller="rayjob")
        found = keys.view(START + 20.0, (), {"raycluster": 0, "rayjob": 0})
        assert [(hot_key.controller, hot_key.key, hot_key.busy_share) for hot_key in found] == [
            ("raycluster", "a/hot", 1.0)
        ]


def make_key_hot(keys: Log) -> None:
    """Make one key hot for twenty seconds."""
    for number in range(400):
        add_reconcile(keys, "a/hot", number / 20, 0.01)


class TestWriters:
    def test_writer_is_the_manager_that_updates_most(self) -> None:
        keys = Log()
        make_key_hot(keys)
        status = Writer("manager", START)
        for second in range(20):
            observe_update(keys, float(second), Writer("annotator", START + second), status)
        found = get_only_hot_key(keys, 20.0)
        assert found.writer == "annotator"

    def test_updates_within_a_second_go_to_the_last_writers(self) -> None:
        """The times in managedFields have a resolution of one second."""
        keys = Log()
        make_key_hot(keys)
        for number in range(400):
            second = START + number // 20
            managers = [Writer("annotator", second)]
            if number % 20 == 19:
                managers.append(Writer("manager", second))
            else:
                managers.append(Writer("manager", second - 1.0))
            observe_update(keys, number / 20, *managers)
        found = get_only_hot_key(keys, 20.0)
        assert found.writer == "annotator"

    @pytest.mark.parametrize(("updates", "managers"), [(3, ["manager"]), (40, ["annotator", "manager"])])
    def test_few_or_evenly_shared_updates_name_no_writer(self, updates: int, managers: list[str]) -> None:
        keys = Log()
        make_key_hot(keys)
        for number in range(updates):
            observe_update(keys, number / 2, *(Writer(manager, START + number // 2) for manager in managers))
        assert get_only_hot_key(keys, 20.0).writer == ""

    def test_without_managers_the_writer_is_unknown(self) -> None:
        keys = Log()
        make_key_hot(keys)
        observe_update(keys, 1.0)
        assert get_only_hot_key(keys, 20.0).writer == ""

    def test_other_objects_do_not_set_the_writer(self) -> None:
        keys = Log()
        make_key_hot(keys)
        observe_update(keys, 1.0, Writer("x", START), name="hotter")
        observe_update(keys, 1.0, Writer("x", START), kind="Pod")
        found = get_only_hot_key(keys, 20.0)
        assert found.writer == ""

    def test_writer_is_found_among_many_objects(self) -> None:
        keys = Log()
        make_key_hot(keys)
        for number in range(5000):
            observe_update(keys, number / 250, Writer("other", START + number // 250), name=f"rc-{number}")
            if number % 10 == 0:
                observe_update(keys, number / 250, Writer("annotator", START + number // 250))
        found = get_only_hot_key(keys, 20.0)
        assert found.writer == "annotator"


def test_rule_has_the_default_thresholds_of_the_diagnosis():
    assert HotKeyLimits()._asdict().items() <= asdict(Thresholds()).items()
