"""The tag of the operator's image counts as its release only if the operator can have that release."""

import json
import shutil
from pathlib import Path

import pytest

from advisor.analysis.inputs.loading import load_source
from advisor.delay.steps.behaviour import Behaviour
from advisor.manifests.settings.request import make_image_pin
from advisor.model.inputs.source_data import Series, Setup
from advisor.model.signal import Window
from advisor.signals.metrics.image_tags import is_misleading_tag
from advisor.signals.samples.series_names import OPERATOR_INFO, OPERATOR_SETTING
from advisor.signals.settings import get_pod_values
from advisor.sources.recordings.recording import RecordingSource
from tests.signals.builders import observations, series, store

QUEUE_OF_1_2 = {"name": "raycluster"}
QUEUE_OF_1_6 = {"name": "raycluster", "controller": "raycluster"}
QUEUE_OF_1_7 = {"name": "raycluster", "controller": "raycluster", "priority": "0"}
MINUTE = Window(0.0, 60.0)


def make_constant(name: str, labels: dict[str, str], value: float = 1.0, since: int = 0) -> Series:
    return series(name, labels, dict.fromkeys(range(since, since + 61, 10), value))


@pytest.mark.parametrize(
    ("queue", "right_tags", "misleading_tags"),
    [
        (QUEUE_OF_1_2, ["v1.2.2", "1.3.0", "0.6.0", "own-build"], ["1.4.2", "1.8.0", "latest"]),
        (QUEUE_OF_1_6, ["1.3.1", "1.6.1"], ["1.0.0", "1.7.0", "v3.5.0"]),
        (QUEUE_OF_1_6 | {"priority": ""}, ["1.4.2"], ["nightly"]),
        (QUEUE_OF_1_7, ["1.7.0", "v1.9.0", "2.0.0", "nightly"], ["0.3.1", "1.0.0", "1.6.1", "2025.03.1", "24.10"]),
        ({"name": "another-queue"}, ["1.0.0", "1.8.0"], ["rhoai-2.25", "v2.25.0"]),
    ],
)
def test_tag_must_be_plausible_and_fit_the_labels_of_the_queue(queue, right_tags, misleading_tags) -> None:
    samples = store(make_constant("workqueue_depth", queue))
    tags = [*right_tags, *misleading_tags]
    assert [tag for tag in tags if is_misleading_tag(tag, samples, MINUTE)] == misleading_tags


def test_series_on_the_other_side_of_an_upgrade_contradict_no_tag() -> None:
    before = make_constant("workqueue_depth", QUEUE_OF_1_6)
    after = make_constant("workqueue_depth", QUEUE_OF_1_7, since=90)
    assert not is_misleading_tag("1.6.1", store(before, after), MINUTE)
    assert not is_misleading_tag("1.7.0", store(before, after), Window(0.0, 150.0))


@pytest.mark.parametrize("tag", ["2025.03.1", "rhoai-2.25", "1.8.0"])
@pytest.mark.long_except("2025.03.1")
def test_real_operator_with_a_misleading_tag_has_an_unknown_release(data: Path, tmp_path: Path, tag: str) -> None:
    recording = data / "older-releases" / "fixed-qps-1.2.2"
    shutil.copy(recording / "metrics.om.gz", tmp_path)
    setup = json.loads((recording / "setup.json").read_text(encoding="utf-8"))
    (tmp_path / "setup.json").write_text(json.dumps(setup | {"version": tag}), encoding="utf-8")
    loaded = load_source(RecordingSource(tmp_path))
    settings = loaded.observed.settings(loaded.info.window)
    assert (settings.version, settings.qps.value) == (None, None)
    assert any(tag in note.message for note in loaded.info.notes)


@pytest.mark.parametrize("tag", ["2025.03.1", "1.8.0"])
def test_stated_version_replaces_a_misleading_tag_and_the_defaults_that_a_watcher_took_from_it(tag: str) -> None:
    pod = {"operator_pod": "operator-0"}
    found = [
        make_constant("workqueue_depth", QUEUE_OF_1_2),
        make_constant(OPERATOR_INFO, pod | {"version": tag}),
        make_constant(OPERATOR_SETTING, pod | {"setting": "qps"}, 100.0),
        make_constant(OPERATOR_SETTING, pod | {"setting": "cpu_cores"}, 0.5),
    ]
    settings = observations(found, setup=Setup(version="1.2.2")).settings(MINUTE)
    assert (settings.version, settings.qps.value, settings.cpu_limit_cores.value) == ("1.2.2", 20.0, 0.5)


def test_watcher_and_patches_conclude_nothing_from_an_implausible_tag() -> None:
    setup = Setup(version="rhoai-2.25", args=("/manager",))
    assert Behaviour.from_setup(setup) == Behaviour.from_setup(Setup(args=setup.args))
    assert "qps" not in get_pod_values(setup, {})
    assert make_image_pin("registry.example.com/operator:2025.03.1", "values.yaml") is None
