import json
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest
import yaml

from advisor.model.finding import FindingCode
from fakes.paths import shared_recordings
from lab.binaries import KUBERAY_RELEASES
from lab.scenario import (
    FOLDER,
    Create,
    Dashboard,
    Expected,
    Faults,
    OperatorSettings,
    Rule,
    Scenario,
    ScenarioError,
    Step,
    load_scenario,
    names,
)
from lab.verdicts import Answer

PARTS: Final = frozenset(
    {"etcd", "kube-apiserver", "kube-scheduler", "kube-controller-manager", "kwok", "faultproxy", "operator"}
)
UNRECORDED: Final = frozenset(
    {
        "operator-killed",
        "smoke",
        *(name for name in names() if name.startswith(("classic-", "short-", "sizing-", "workers-"))),
    }
)
"""Scenarios without a shared recording."""
SMALL: Final = {"description": "little", "injected": "nothing", "load": [{"sleep_seconds": 1}]}


def write(folder: Path, content: object, name: str = "one") -> Path:
    """Write a scenario file: strings unchanged, anything else as YAML."""
    path = folder / f"{name}.yaml"
    path.write_text(content if isinstance(content, str) else yaml.safe_dump(content), encoding="utf-8")
    return path


def read(folder: Path, **changes: object) -> Scenario:
    """Load a minimal scenario with these overrides."""
    write(folder, {**SMALL, **changes})
    return load_scenario("one", folder)


def read_error(folder: Path, content: object) -> str:
    """Return the load error, after checking and removing its path prefix."""
    start = f"{write(folder, content)}: "
    with pytest.raises(ScenarioError) as failed:
        load_scenario("one", folder)
    assert str(failed.value).startswith(start)
    return str(failed.value).removeprefix(start)


class TestShipped:
    def test_each_file_is_a_scenario(self) -> None:
        assert {path.name.removesuffix(".yaml") for path in FOLDER.iterdir()} <= set(names())
        assert {"smoke", "saturated-one-worker", "restart-resync"} <= set(names())

    @pytest.mark.parametrize("name", names())
    def test_scenario_has_load_description_and_valid_findings(self, name: str) -> None:
        scenario = load_scenario(name)
        assert scenario.load != ()
        assert scenario.description != ""
        assert scenario.injected != ""
        if scenario.expected is not None:
            expected = scenario.expected
            codes = {expected.primary, *expected.also_accept, *expected.must_not}
            assert codes <= {code.value for code in FindingCode}
            assert {expected.primary, *expected.also_accept} & set(expected.must_not) == set()

    @pytest.mark.parametrize("name", names())
    def test_scenario_acts_on_known_components_and_resumes_them(self, name: str) -> None:
        scenario = load_scenario(name)
        acted = [(step.part.name, step.part.do) for step in scenario.load if step.part is not None]
        assert {*scenario.paused, *(part for part, _ in acted)} <= PARTS
        for part in {part for part, _ in acted}:
            last = [do for actor, do in acted if actor == part][-1]
            assert last in ("resume", "restart")

    @pytest.mark.parametrize("name", names())
    def test_steps_name_only_existing_clusters(self, name: str) -> None:
        scenario = load_scenario(name)
        known: set[str] = set()
        if scenario.existing is not None:
            existing = scenario.existing
            known |= _list_cluster_names(
                Create(count=existing.clusters, workers=existing.workers, namespaces=existing.namespaces)
            )
        for step in scenario.load:
            if step.create is not None and step.create.kind == "RayCluster":
                known |= _list_cluster_names(step.create)
            named = (step.scale.clusters if step.scale else ()) + (step.write.clusters if step.write else ())
            assert set(named) <= known
            assert known or not (step.nudge or step.write)

    @pytest.mark.parametrize("name", sorted(set(names()) - UNRECORDED))
    def test_expected_verdict_matches_the_reference_recording(self, name: str, shared: Path) -> None:
        path = shared_recordings(shared)[name] / "expected.json"
        key: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
        expected = load_scenario(name).expected
        assert expected is not None
        assert expected.primary == key["primary"]
        assert list(expected.also_accept) == key["also_accept"]
        assert list(expected.must_not) == key["must_not"]
        # What else has to rise with the limiting setting depends on the machine, so a scenario may leave it open.
        assert expected.advice.items() <= key["advice"].items()
        assert expected.answer().leaves_subject_open == Answer.of(key).leaves_subject_open

    def test_every_recording_with_a_verdict_has_a_scenario(self, shared: Path) -> None:
        paths = {name: folder / "expected.json" for name, folder in shared_recordings(shared).items()}
        judged = {name for name, path in paths.items() if "primary" in json.loads(path.read_text(encoding="utf-8"))}
        assert judged <= set(names())

    def test_release_matches_the_reference_recording(self, shared: Path) -> None:
        for name in set(names()) - UNRECORDED:
            setup = json.loads((shared_recordings(shared)[name] / "setup.json").read_text(encoding="utf-8"))
            assert load_scenario(name).operator.release == setup["version"], name


def _list_cluster_names(create: Create) -> set[str]:
    spaces = create.namespaces
    return {f"{spaces[number % len(spaces)]}/{create.prefix}-{number:03d}" for number in range(create.count)}


class TestReleases:
    def test_each_extra_release_is_a_scenario(self, tmp_path: Path) -> None:
        first = read(tmp_path, operator={"release": "1.6.1", "concurrency": 3}, more_releases=["1.7.0", "1.8.0"])
        assert names(tmp_path) == ["one", "one-1.7.0", "one-1.8.0"]
        for release in ("1.7.0", "1.8.0"):
            other = load_scenario(f"one-{release}", tmp_path)
            assert other.operator == OperatorSettings(release=release, concurrency=3)
            assert msgspec.structs.replace(other, operator=first.operator) == first

    def test_each_extra_setting_is_a_scenario(self, tmp_path: Path) -> None:
        read(tmp_path, operator={"release": "1.6.1"}, more_settings=[[4, 20, 30]])
        assert names(tmp_path) == ["one", "one-c4-q20"]
        wanted = OperatorSettings(release="1.6.1", concurrency=4, qps=20.0, burst=30)
        assert load_scenario("one-c4-q20", tmp_path).operator == wanted

    def test_unlisted_release_is_not_a_scenario(self, tmp_path: Path) -> None:
        read(tmp_path, operator={"release": "1.7.0"}, more_releases=["1.8.0"])
        for name in ("one-1.6.1", "one-1.7.0", "one-", "two-1.8.0"):
            with pytest.raises(ScenarioError, match=rf" {name};.*: one, one-1\.8\.0$"):
                load_scenario(name, tmp_path)


class TestDefaults:
    def test_minimal_scenario_gets_defaults(self, tmp_path: Path) -> None:
        scenario = read(tmp_path)
        assert scenario.operator == OperatorSettings(release=KUBERAY_RELEASES[-1], concurrency=1, qps=100.0, burst=200)
        assert (scenario.operator.cpu_limit_cores, scenario.operator.log_level) == (None, None)
        assert (scenario.operator.args, scenario.operator.standby) == ((), False)
        assert scenario.faults == Faults(rules=(), dashboard=Dashboard(delay_ms=0.0, job_status="RUNNING"))
        assert (scenario.existing, scenario.paused, scenario.expected) == (None, (), None)
        assert (scenario.before_seconds, scenario.after_seconds, scenario.interval_seconds) == (6.0, 4.0, 2.0)

    def test_minimal_steps_get_defaults(self, tmp_path: Path) -> None:
        (create, hold, write) = read(
            tmp_path,
            load=[
                {"create": {"count": 3, "workers": 2}},
                {"hold": {"namespace": "team-a"}},
                {"write": {"seconds": 1, "per_second": 2, "field": "labels"}},
            ],
        ).load
        assert create.create == Create(
            count=3,
            workers=2,
            kind="RayCluster",
            prefix="rc",
            namespaces=("team-a", "team-b", "team-c"),
            every_seconds=0.0,
        )
        assert hold.hold is not None
        assert hold.hold.release is False
        assert write.write is not None
        assert (write.write.clusters, write.write.writers) == ((), 1)

    def test_empty_fault_rule_matches_all_and_does_nothing(self, tmp_path: Path) -> None:
        (rule,) = read(tmp_path, faults={"rules": [{}]}).faults.rules
        assert rule == Rule(
            methods=(), path="", delay_ms=0.0, jitter_ms=0.0, status=0, probability=1.0, retry_after_seconds=0
        )

    def test_minimal_verdict_constrains_only_the_primary_finding(self, tmp_path: Path) -> None:
        expected = read(tmp_path, expected={"primary": "healthy"}).expected
        assert expected == Expected(primary="healthy", also_accept=(), must_not=(), advice={})
        answer = expected.answer()
        assert (answer.primary, answer.accepted, answer.must_not, answer.advice) == ("healthy", (), (), {})

    def test_answer_keeps_all_fields_of_the_verdict(self) -> None:
        expected = Expected(
            primary="hot-key", also_accept=("healthy",), must_not=("cpu-limited",), advice={"qps": "keep"}
        )
        answer = expected.answer()
        assert (answer.primary, answer.accepted, answer.must_not) == ("hot-key", ("healthy",), ("cpu-limited",))
        assert answer.advice == {"qps": "keep"}


class TestSteps:
    @pytest.mark.parametrize(
        ("key", "given"),
        [
            ("create", {"count": 1, "workers": 1}),
            ("wait_ready_seconds", 5.0),
            ("scale", {"clusters": ["team-a/rc-000"], "workers": 0}),
            ("nudge", {"seconds": 1.0, "every_seconds": 1.0}),
            ("write", {"seconds": 1.0, "per_second": 1.0, "field": "labels"}),
            ("hold", {"namespace": "team-a"}),
            ("part", {"name": "kwok", "do": "pause"}),
            ("faults", {}),
            ("sleep_seconds", 0.0),
        ],
    )
    def test_action_is_the_steps_only_key(self, key: str, given: object) -> None:
        step = msgspec.convert({key: given}, Step)
        kind, what = step.action()
        assert kind == key
        assert what is getattr(step, key)
        assert what is not None

    def test_every_step_kind_is_covered(self) -> None:
        """A new kind of step must be added to the test above."""
        assert len(Step.__struct_fields__) == 9

    @pytest.mark.parametrize(
        ("step", "message"),
        [
            ({}, "not 0: none"),
            ({"sleep_seconds": None}, "not 0: none"),
            ({"sleep_seconds": 1.0, "wait_ready_seconds": 2.0}, "not 2: wait_ready_seconds, sleep_seconds"),
        ],
    )
    def test_step_without_exactly_one_key_is_rejected(
        self, tmp_path: Path, step: dict[str, object], message: str
    ) -> None:
        text = read_error(tmp_path, {**SMALL, "load": [{"sleep_seconds": 1.0}, step]})
        assert message in text
        assert "$.load" in text


class TestRefused:
    @pytest.mark.parametrize(
        ("changes", "message"),
        [
            ({"loads": []}, "unknown field `loads`"),
            ({"operator": {"concurency": 2}}, "unknown field `concurency` - at `$.operator`"),
            ({"faults": {"rules": [{"delay": 2}]}}, "unknown field `delay` - at `$.faults.rules[0]`"),
            ({"load": [{"create": {"count": 1, "workers": 1, "size": 2}}]}, "unknown field `size`"),
            ({"operator": {"concurrency": "many"}}, "Expected `int`, got `str` - at `$.operator.concurrency`"),
            ({"operator": {"concurrency": 1.5}}, "Expected `int`, got `float` - at `$.operator.concurrency`"),
            ({"operator": {"release": "newest"}}, "Invalid enum value 'newest' - at `$.operator.release`"),
            ({"before_seconds": [1]}, "Expected `float`, got `array` - at `$.before_seconds`"),
            ({"load": {"sleep_seconds": 1}}, "Expected `array`, got `object` - at `$.load`"),
            ({"load": [{"part": {"name": "kwok", "do": "stop"}}]}, "Invalid enum value 'stop'"),
            ({"load": [{"create": {"count": 1}}]}, "missing required field `workers`"),
            ({"expected": {"primary": "healthy", "advice": {"qps": "more"}}}, "Invalid enum value 'more'"),
            ({"expected": {"primary": "healthy", "advice": {"cpu": "keep"}}}, "Invalid enum value 'cpu'"),
        ],
    )
    def test_unknown_key_or_invalid_value_is_rejected(
        self, tmp_path: Path, changes: dict[str, object], message: str
    ) -> None:
        assert message in read_error(tmp_path, {**SMALL, **changes})

    @pytest.mark.parametrize("key", ["description", "injected", "load"])
    def test_missing_required_key_is_rejected(self, tmp_path: Path, key: str) -> None:
        message = read_error(tmp_path, {name: value for name, value in SMALL.items() if name != key})
        assert message == f"Object missing required field `{key}`"

    @pytest.mark.parametrize("text", ["", "- a\n- b\n", "just words\n"])
    def test_non_mapping_is_rejected(self, tmp_path: Path, text: str) -> None:
        assert read_error(tmp_path, text).startswith("Expected `object`, got ")

    @pytest.mark.parametrize("text", ["load: [}", "a: b: c\n", "load: !!python/object:os.system {}\n", "\tload: 1\n"])
    def test_invalid_yaml_is_rejected_with_position(self, tmp_path: Path, text: str) -> None:
        assert "line 1, column " in read_error(tmp_path, text)

    def test_unknown_name_lists_the_known_scenarios(self, tmp_path: Path) -> None:
        write(tmp_path, SMALL, "two")
        write(tmp_path, SMALL, "one")
        with pytest.raises(ScenarioError, match=r"three.*: one, two$"):
            load_scenario("three", tmp_path)
        with pytest.raises(ScenarioError, match=r"three.*: after-ten-workers, "):
            load_scenario("three")
