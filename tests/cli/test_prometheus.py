"""The commands that read from a Prometheus, against a real one."""

import gzip
import json
import shlex
from pathlib import Path

import pytest

from fakes.prometheus.server import create_tsdb, running, served
from fakes.prometheus.synthetic import Fleet
from tests.prometheusserver.tools import find_or_leave_out
from tests.support import UNSIMULATED_FLAG, Golden, run

NAME = "throttled-one-worker"


def make_range_options(recording: Path) -> tuple[str, ...]:
    """Return the options that select a recording's time range."""
    setup = json.loads((recording / "setup.json").read_text(encoding="utf-8"))
    return "--until", str(setup["end"] + 2), "--last", f"{setup['end'] - setup['start'] + 4:.0f}s"


@pytest.mark.long
def test_analyze_diagnoses_from_the_store_address_alone(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    recording = data / "recordings" / NAME
    with served(find_or_leave_out("system"), recording) as address:
        assert run("analyze", "--prometheus", address, *make_range_options(recording), "--output", "json") == 0
    report = json.loads(capsys.readouterr().out)
    assert report["findings"][0]["code"] == "client-throttled"
    assert report["source"]["kind"] == "prometheus"


def test_recording_from_store_gives_the_same_report(
    data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    recording = data / "recordings" / NAME
    out = tmp_path / "out"
    with served(find_or_leave_out("system"), recording) as address:
        given = ("--prometheus", address, *make_range_options(recording))
        assert run("record", *given, "--out", str(out)) == 0
        assert f"recorded in {out}" in capsys.readouterr().out
        assert run("analyze", *given, "--output", "json") == 0
        of_store = json.loads(capsys.readouterr().out)
    assert run("analyze", "--recording", str(out), "--output", "json") == 0
    of_recording = json.loads(capsys.readouterr().out)
    assert {path.name for path in out.iterdir()} == {"metrics.om.gz", "setup.json"}
    for key in ("findings", "advice", "figures", "episodes"):
        assert _without_origins(of_recording[key]) == _without_origins(of_store[key])


@pytest.mark.long
def test_patch_summary_command_repeats_the_analysis_without_the_address(
    data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("values.yaml").touch()
    recording = data / "recordings" / NAME
    with served(find_or_leave_out("system"), recording) as address:
        given = ("--prometheus", address, *make_range_options(recording), "--match", 'env!="a b"')
        assert run("analyze", *given, "--args", "--qps=5 --burst=10", "--write-patch", "values.yaml") == 0
        summary = capsys.readouterr().out
        assert address not in summary
        words = shlex.split(summary.split("```sh\n")[1].splitlines()[0].replace("$PROMETHEUS_URL", address))
        assert 'env!="a b"' in words
        assert run(*words[1:]) == 0
    assert json.loads(Path("before.json").read_text())["findings"][0]["code"] == "client-throttled"


def _without_origins(what: object) -> object:
    if isinstance(what, dict):
        return {key: _without_origins(value) for key, value in what.items() if key != "origin"}
    if isinstance(what, list):
        return [_without_origins(item) for item in what]
    return what


@pytest.mark.long
def test_pseudonyms_hide_names_of_the_store(data: Path, tmp_path: Path) -> None:
    recording, out = data / "recordings" / NAME, tmp_path / "out"
    with served(find_or_leave_out("system"), recording) as address:
        run("record", "--prometheus", address, *make_range_options(recording), "--out", str(out), "--pseudonyms")
    text = gzip.decompress((out / "metrics.om.gz").read_bytes()).decode()
    assert "workqueue_depth" in text
    assert "127.0.0.1" not in text
    assert run("analyze", "--recording", str(out)) == 0


def test_explain_queries_sends_no_request(golden: Golden, capsys: pytest.CaptureFixture[str]) -> None:
    address = ("--prometheus", "http://127.0.0.1:1", "--until", "2026-11-30T03:00:00Z")
    assert run("analyze", *address, "--last", "7d", "--namespace", "ray", "--explain-queries") == 0
    golden.check("queries/week.txt", capsys.readouterr().out)
    assert run("analyze", *address, "--explain-queries") == 0
    golden.check("queries/hours.txt", capsys.readouterr().out)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (("--explain-queries", "--facts", "x"), "--explain-queries belongs to --prometheus URL"),
        (("--cluster", "eu", "--facts", "x"), "--cluster belongs to --prometheus URL"),
        (("--prometheus", "http://a", "--recording", "x"), "Give one input"),
        (("--prometheus", "http://a", "--match", "{"), "no matcher"),
        (("--prometheus", "http://a", "--until", "yesterday"), "no time"),
        (("--prometheus", "http://a", "--user", "u"), "needs a password"),
        (("--prometheus", "http://a", "--for", "5m"), "--for belongs to --scrape URL"),
    ],
)
def test_invalid_options_exit_with_2(arguments: tuple[str, ...], said: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("analyze", *arguments) == 2
    assert said in " ".join(capsys.readouterr().err.split())


def test_store_without_operator_exits_with_4(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    text = tmp_path / "other.om"
    text.write_text("# TYPE a gauge\na 1 1796000000.0\n# EOF\n", encoding="utf-8")
    with served(find_or_leave_out("system"), text) as address:
        assert run("analyze", "--prometheus", address, "--until", "1796000010", "--last", "1m") == 4
    message = " ".join(capsys.readouterr().err.split())
    assert "no series controller_runtime_max_concurrent_reconciles" in message


def test_unreachable_store_exits_with_3(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("analyze", "--prometheus", "http://127.0.0.1:1") == 3
    message = capsys.readouterr().err
    assert "http://127.0.0.1:1" in message
    assert "refused" in message


@pytest.mark.long
def test_all_operators_of_a_store_are_analysed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    fleet, tool, out = Fleet(6), find_or_leave_out("system"), tmp_path / "out"
    create_tsdb(tool, fleet.texts(), tmp_path / "tsdb")
    with running(tool, tmp_path / "tsdb") as address:
        time = ("--until", str(fleet.end), "--last", "1h")
        options = ("--all", "--out", str(out), "--output", "json", UNSIMULATED_FLAG)
        assert run("analyze", "--prometheus", address, *time, *options) == 0
        summary = json.loads(capsys.readouterr().out)
        assert run("analyze", "--prometheus", address, *time) == 2
    assert "6 operators" in " ".join(capsys.readouterr().err.split())
    assert len(list(out.glob("cluster-*.json"))) == 6
    found = {operator["name"].partition("/")[0]: operator["verdict"]["finding"] for operator in summary["operators"]}
    wanted = {"quiet": "healthy", "saturated": "workers-saturated", "throttled": "client-throttled"}
    for cluster in fleet.clusters:
        nature = fleet.nature_of(cluster)
        assert found[cluster] == wanted.get(nature, found[cluster]), nature
    assert summary["operators"][0]["verdict"]["severity"] == "critical"


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (("--all", "--facts", "x", "--out", "y"), "--all belongs to --prometheus URL"),
        (("--fleet", "f", "--facts", "x", "--out", "y"), "--fleet FILE goes without an input"),
        (("--fresh", "--facts", "x"), "--fresh belongs to --fleet FILE or --all"),
    ],
)
def test_mismatched_fleet_options_exit_with_2(
    arguments: tuple[str, ...], said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run("analyze", *arguments) == 2
    assert said in " ".join(capsys.readouterr().err.split())
