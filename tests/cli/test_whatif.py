"""The command ``whatif``, from recordings, workload files and facts to every form of its result."""

import gzip
import json
import shutil
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import jsonschema
import pytest

from advisor.analysis.engines.base import OnFinished, Result, Task, equal_weight
from fakes.paths import ROOT
from tests.cli.served import serving
from tests.messages import Mentions
from tests.support import run

RECORDINGS: Final = ROOT / "tests" / "data" / "recordings"
ONE, SIXTEEN = (str(RECORDINGS / f"grid-{name}-q100") for name in ("c1", "c16"))
WORKLOADS: Final = ROOT / "advisor" / "examples" / "workloads"
BURST: Final = str(WORKLOADS / "burst.yaml")
FEW: Final = ("--concurrency", "1,4", "--qps", "100,off", "--draws", "0")
BATCH: Final = """
operator: {version: "1.6.1", queue: classic}
controllers: {raycluster: {max_concurrent_reconciles: 1}}
client: {qps: 20, burst: 30, request_seconds_mean: 0.03, limiter_wait_seconds_mean: 0.01}
demand: {items_in_burst: 10, drain_seconds: 4, api_calls_per_item: 12}
"""
RATES: Final = """
controllers:
  raycluster:
    max_concurrent_reconciles: 2
    reconciles_per_second: 2
    reconcile_seconds_mean: 0.2
    api_calls_per_reconcile: 4
client: {qps: -1, request_seconds_mean: 0.03}
demand: {objects: {raycluster: 30}}
"""

Printed = Callable[..., dict[str, Any]]


@pytest.fixture
def printed(capsys: pytest.CaptureFixture[str]) -> Printed:
    """A function that runs ``whatif`` and returns its parsed JSON output."""

    def result(*args: str) -> dict[str, Any]:
        assert run("whatif", *args, "--output", "json") == 0
        captured = capsys.readouterr()
        assert ("--scrape" in args) == (captured.err != "")
        document = json.loads(captured.out)
        assert isinstance(document, dict)
        return document

    return result


def estimate(cell: dict[str, Any], quantity: str) -> float:
    (found,) = (entry["value"] for entry in cell["estimates"] if entry["quantity"] == quantity)
    assert isinstance(found, float | int)
    return found


@pytest.mark.long
def test_two_recordings_calibrate_the_grid(printed: Printed) -> None:
    found = printed("--recording", ONE, "--recording", SIXTEEN, *FEW)
    schema = json.loads((ROOT / "advisor" / "schemas" / "whatif-v1.schema.json").read_text(encoding="utf-8"))
    jsonschema.validate(found, schema)
    assert [(cell["concurrency"], cell["qps"]) for cell in found["cells"]] == [(1, 100), (1, -1), (4, 100), (4, -1)]
    assert [point["name"] for point in found["points"]] == ["grid-c1-q100", "grid-c16-q100"]
    assert (found["load"]["created"], found["cells_wanted"]) == (50, 4)
    now, more = found["cells"][0], found["cells"][2]
    assert now["is_now"]
    measured = {entry["quantity"]: entry["value"] for entry in found["measured"]}
    for quantity in ("makespan_seconds", "ready_seconds_mean", "queue_wait_seconds_mean"):
        assert estimate(now, quantity) == pytest.approx(measured[quantity], rel=0.25)
        assert estimate(more, quantity) < 0.5 * measured[quantity]
    assert estimate(now, "cpu_cores") == pytest.approx(measured["cpu_cores"])
    assert {"utilisation", "cpu_cores", "requests_per_second"} < set(measured)
    assert found["cells"][1]["no_gain"] == ["qps"]


@pytest.mark.long
def test_far_more_workers_are_a_guess(printed: Printed) -> None:
    found = printed("--recording", ONE, "--concurrency", "2,64", "--qps", "100", "--draws", "0")
    assert [cell["is_beyond"] for cell in found["cells"]] == [False, False, True]
    assert any("writes a second" in note for note in found["notes"])
    tight = printed("--recording", ONE, "--concurrency", "1", "--qps", "100", "--cpu", "0.001,off", "--draws", "0")
    assert [(cell["cpu_limit_cores"], cell["is_beyond"]) for cell in tight["cells"]] == [(0.001, True), (None, False)]


def test_a_workload_needs_no_recording(printed: Printed) -> None:
    found = printed("--workload", BURST, "--concurrency", "1,100", "--qps", "off", "--draws", "2")
    assert (found["measured"], found["points"]) == ([], [])
    assert not any(cell["is_beyond"] for cell in found["cells"])
    wait = next(entry for entry in found["cells"][0]["estimates"] if entry["quantity"] == "queue_wait_seconds_mean")
    assert wait["low"] < wait["value"] < wait["high"]
    assert any("workload file" in note for note in found["notes"])


@pytest.mark.long
def test_workload_runs_on_a_recorded_operator(printed: Printed) -> None:
    found = printed("--workload", BURST, "--recording", ONE, *FEW)
    assert (found["load"]["name"], found["load"]["created"]) == ("burst.yaml", 100)
    assert (found["measured"], [point["name"] for point in found["points"]]) == ([], ["grid-c1-q100"])
    stated = ("--version", "1.7.0", "--args", "--qps=100 --burst=200")
    alone = printed("--workload", BURST, "--recording", f"{ONE}/metrics.om.gz", *stated, *FEW)
    assert (alone["load"], [point["name"] for point in alone["points"]]) == (found["load"], ["metrics.om.gz"])
    assert estimate(alone["cells"][0], "makespan_seconds") == pytest.approx(
        estimate(found["cells"][0], "makespan_seconds"), rel=0.1
    )


@pytest.mark.parametrize(("facts", "created"), [(BATCH, 10), (RATES, 191)])
@pytest.mark.long
def test_facts_supply_a_load(facts: str, created: int, printed: Printed, tmp_path: Path) -> None:
    path = tmp_path / "some.facts.yaml"
    path.write_text(facts, encoding="utf-8")
    found = printed("--facts", str(path), *FEW)
    assert found["load"]["created"] == created
    assert any("rates and means" in note for note in found["notes"])


def test_model_that_misses_the_measurement_is_noted(printed: Printed, tmp_path: Path) -> None:
    path = tmp_path / "some.facts.yaml"
    path.write_text(BATCH.replace("drain_seconds: 4", "drain_seconds: 400"), encoding="utf-8")
    notes = printed("--facts", str(path), *FEW)["notes"]
    assert any("the model's makespan is " in note for note in notes)
    assert any("6.7 min was measured" in note for note in notes)


@pytest.mark.parametrize(
    ("facts", "missing"),
    [
        ("{}", "missing controllers.raycluster.max_concurrent_reconciles, client.qps or operator.version, client.req"),
        (BATCH.replace(", api_calls_per_item: 12", ""), "missing demand.api_calls_per_item\n"),
        (RATES.replace("reconciles_per_second: 2", ""), "missing controllers.raycluster.reconciles_per_second (or dem"),
        (BATCH.replace(", limiter_wait_seconds_mean: 0.01", ""), "with client.limiter_wait_seconds_mean below it\n"),
    ],
)
def test_facts_without_load_name_the_missing_keys(
    facts: str, missing: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "some.facts.yaml"
    path.write_text(facts, encoding="utf-8")
    assert run("whatif", "--facts", str(path)) == 4
    assert missing in capsys.readouterr().err


def test_samples_alone_supply_a_load(printed: Printed) -> None:
    found = printed("--recording", f"{ONE}/metrics.om.gz", "--version", "1.7.0", "--args", "--qps=100", *FEW)
    assert (found["load"]["created"], found["load"]["pods"]) == (50, 450)
    assert "from 4 s, 46 s long" in found["notes"][-1]
    measured = {entry["quantity"]: entry["value"] for entry in found["measured"]}
    now = found["cells"][0]
    assert now["is_now"]
    for quantity in ("queue_wait_seconds_mean", "utilisation", "cpu_cores"):
        assert estimate(now, quantity) == pytest.approx(measured[quantity], rel=0.2)
    assert "makespan_seconds" not in measured


@pytest.mark.long
def test_recording_with_no_created_objects_exits_with_4(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = shutil.copytree(ONE, tmp_path / "watched")
    changes = gzip.decompress((folder / "objects.jsonl.gz").read_bytes()).splitlines(keepends=True)
    pods = b"".join(line for line in changes if json.loads(line)["kind"] == "Pod")
    (folder / "objects.jsonl.gz").write_bytes(gzip.compress(pods))
    assert run("whatif", "--recording", str(folder)) == 4
    assert "record with --objects" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("path", "message"),
    [
        (f"{ONE}/metrics.om.gz", "metrics.om.gz ... no load ... missing QPS"),
        (f"{RECORDINGS}/standby-replica/metrics.om.gz", "idle"),
    ],
)
def test_samples_without_load_name_what_is_missing(path: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("whatif", "--recording", path) == 4
    printed = " ".join(capsys.readouterr().err.split())
    assert printed == Mentions(message)
    assert ("--version and --args" in printed) == ("QPS" in message)


@pytest.mark.usefixtures("patient_scrapes")
@pytest.mark.long
def test_scraped_operator_supplies_load_and_settings(printed: Printed, tmp_path: Path) -> None:
    load = tmp_path / "burst.yaml"
    load.write_text("clusters: {rc: {count: 400, workers: 4, over_seconds: 1}}\n", encoding="utf-8")
    options = ("--for", "8s", "--interval", "0.8s", "--version", "1.7.0", "--args", "--qps=100 --burst=200")
    with serving(str(load), "--serve", "127.0.0.1:0", "--pace", "2") as (_, port):
        found = printed("--scrape", f"http://127.0.0.1:{port}", *options, *FEW)
    assert found["load"]["name"] == f"http://127.0.0.1:{port}/metrics"
    assert found["load"]["created"] > 10
    assert [cell["is_now"] for cell in found["cells"]] == [True, False, False, False]


@pytest.mark.parametrize("form", ["text", "json", "markdown", "html"])
def test_a_result_goes_to_a_file(form: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    args = ("whatif", "--workload", BURST, *FEW, "--output", form)
    assert run(*args) == 0
    shown = capsys.readouterr().out
    assert "4" in shown
    assert run(*args, "--out", str(tmp_path / "result")) == 0
    assert capsys.readouterr() == ("", "")
    assert (tmp_path / "result").read_text(encoding="utf-8") == shown


@pytest.mark.long
def test_the_same_seed_gives_the_same_bytes(capsys: pytest.CaptureFixture[str]) -> None:
    args = ("whatif", "--workload", BURST, "--concurrency", "1", "--qps", "off", "--draws", "3", "--output", "json")
    shown = []
    for seed in ("5", "5", "6"):
        assert run(*args, "--seed", seed) == 0
        shown.append(capsys.readouterr().out)
    assert shown[0] == shown[1] != shown[2]


def test_terminal_gets_colour_and_verbose_adds_the_model(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    assert run("whatif", "--workload", BURST, *FEW, "-v") == 0
    printed = capsys.readouterr().out
    assert "\x1b[1m" in printed
    assert "Basis of the model" in printed


@pytest.mark.parametrize(
    ("args", "message"),
    [
        ((), "--recording PATH ... --scrape URL ... --facts FILE ... --workload FILE"),
        (("--facts", "a", "--workload", "b"), "Give --recording PATH"),
        (("--scrape", "http://a", "--recording", "b"), "Give --recording PATH"),
        (("--scrape", "http://a", "--facts", "b"), "Give --recording PATH"),
        (("--interval", "2s", "--workload", BURST), "--interval belongs to --scrape URL."),
        (("--version", "1.7.0", "--workload", BURST), "--version ... --args ... --scrape ... --recording"),
        (("--args", "--qps=1", "--recording", "a", "--recording", "b"), "to a single --recording."),
        (("--workload", BURST, "--concurrency", "1,x"), "'1,x' ... whole numbers"),
        (("--workload", BURST, "--qps", "20,,off"), "list of rates"),
        (("--workload", BURST, "--qps", "nan"), "list of rates"),
        (("--workload", BURST, "--cpu", "-1"), "list of cores"),
        (("--workload", BURST, "--concurrency", "0"), "concurrency 0"),
        (("--workload", BURST, "--burst", "0"), "burst 0"),
        (("--workload", BURST, "--out", "/no/such/folder/file"), "there is no folder /no/such/folder."),
        (("--workload", BURST, "--engine", "slide-rule"), "'slide-rule' is not one of 'local', 'ray'"),
    ],
)
def test_invalid_options_exit_with_2(args: tuple[str, ...], message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("whatif", *args) == 2
    assert " ".join(capsys.readouterr().err.split()) == Mentions(message)


def test_missing_ray_gives_an_install_hint(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setitem(sys.modules, "ray", None)
    assert run("whatif", "--workload", "/no/such/file.yaml", "--engine", "ray") == 2
    assert "pip install '.[ray]'" in capsys.readouterr().err


def test_a_missing_file_is_named(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("whatif", "--workload", "/no/such/file.yaml") == 3
    assert "/no/such/file.yaml: cannot be read" in capsys.readouterr().err


class Interrupted:
    """An engine that raises KeyboardInterrupt after some tasks."""

    def __init__(self, after: int) -> None:
        self.after = after

    def run(
        self,
        function: Callable[[Task], Result],
        tasks: Sequence[Task],
        tell: OnFinished,
        *,
        weigh: Callable[[Task], float] = equal_weight,
    ) -> Iterator[tuple[int, Result]]:
        for place, task in enumerate(tasks[: self.after]):
            tell(place + 1, len(tasks))
            yield place, function(task)
        raise KeyboardInterrupt


@pytest.mark.parametrize("after", [0, 2])
def test_ctrl_c_shows_what_is_finished(
    after: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("advisor.analysis.engines.base.get_engine", lambda *_, **__: Interrupted(after))
    assert run("whatif", "--workload", BURST, *FEW) == 130
    printed = capsys.readouterr()
    assert printed.err.strip() == "interrupted"
    assert ("Interrupted: 2 of 4" in printed.out) == (after == 2)
    assert after or printed.out == ""


def test_single_value_gives_one_forecast_and_no_choice(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("whatif", "--workload", BURST, "--concurrency", "4", "--draws", "0") == 0
    printed = capsys.readouterr().out
    assert printed.startswith("With 4 workers")
    assert "choose" not in printed.lower()


@pytest.mark.long
def test_choice_among_other_values_says_that_it_is_not_the_recommendation(printed: Printed) -> None:
    found = printed("--recording", ONE, "--concurrency", "16", "--qps", "100", "--draws", "0", "--wait-target", "6")
    assert found["cells"][found["smallest"]]["concurrency"] != found["advised"]["values"]["concurrency"]
    assert "--wait-target" in found["difference"]
