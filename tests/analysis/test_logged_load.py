"""A log alone keeps its names and times until the answer."""

import json
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import pytest
from msgspec.structs import replace

from advisor.diagnosis.engine import is_cause
from advisor.model.finding import FindingCode
from advisor.model.signal import Window
from advisor.report.report_wording import source_line
from advisor.signals.facts.stated_figures import fill_signals
from tests.pastes import analyse_files, load_saved, save
from tests.support import run

BEGIN: Final = datetime(2026, 3, 9, 10, tzinfo=UTC).timestamp()
THROTTLED: Final = (
    "I0214 11:20:{second:02}.000000       1 request.go:697] Waited for 7.4s due to client-side throttling, "
    "not priority and fairness, request: POST:https://192.0.2.1:443/{path}\n"
)

Writer = Callable[[datetime, str, str], str]
"""Returns the lines of a reconcile from its time, its object's name and its ID."""


def format_stamp(time: datetime) -> str:
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def write_kuberay(time: datetime, name: str, identity: str) -> str:
    end = datetime.fromtimestamp(time.timestamp() + 0.04, UTC)
    owner = {"RayCluster": {"name": name, "namespace": "shop"}, "reconcileID": identity}
    entries = (
        {"level": "info", "ts": format_stamp(at), "logger": "controllers.RayCluster", "msg": message, **owner}
        for at, message in ((time, "Reconciling Ingress"), (end, "reconcilePods"))
    )
    return "\n".join(json.dumps(entry, separators=(",", ":")) for entry in entries)


def make_fields(name: str, identity: str) -> dict[str, str]:
    return {"controller": "database", "namespace": "shop", "name": name, "reconcileID": identity}


def write_json(time: datetime, name: str, identity: str) -> str:
    return json.dumps({"level": "info", "ts": format_stamp(time), "msg": "Reconciling", **make_fields(name, identity)})


def write_console(time: datetime, name: str, identity: str) -> str:
    return f"{format_stamp(time)}\tINFO\tReconciling\t{json.dumps(make_fields(name, identity))}"


def write_klog(time: datetime, name: str, identity: str) -> str:
    pairs = " ".join(f'{key}="{value}"' for key, value in make_fields(name, identity).items())
    return f'I{time:%m%d %H:%M:%S.%f}       1 controller.go:88] "Reconciling" {pairs}'


def write_logfmt(time: datetime, name: str, identity: str) -> str:
    pairs = " ".join(f"{key}={value}" for key, value in make_fields(name, identity).items())
    return f"time={format_stamp(time)} level=INFO msg=Reconciling {pairs}"


def save_log(
    folder: Path,
    write: Writer,
    *,
    seconds: float,
    per_second: float,
    names: Sequence[str] = ("orders",),
    rest: str = "",
) -> Path:
    """Save a log in which the objects are reconciled in turn, followed by ``rest``."""
    lines = (
        write(datetime.fromtimestamp(BEGIN + number / per_second, UTC), names[number % len(names)], f"id-{number}")
        for number in range(round(seconds * per_second))
    )
    return save(folder / "operator.log", "".join(f"{line}\n" for line in lines) + rest, BEGIN + seconds)


@pytest.mark.parametrize("write", [write_kuberay, write_json, write_console, write_klog, write_logfmt])
@pytest.mark.parametrize(("seconds", "per_second"), [(100, 2), (15, 20)])
@pytest.mark.long_except("100-2-write_kuberay")
def test_object_in_a_loop_is_named(write, seconds, per_second, tmp_path):
    report = analyse_files(save_log(tmp_path, write, seconds=seconds, per_second=per_second))
    assert (report.findings[0].code, report.findings[0].subject) == (FindingCode.HOT_KEY, "shop/orders")
    assert report.keys[0].reconciles == seconds * per_second
    assert report.profile.name == ("kuberay" if write is write_kuberay else "generic")


@pytest.mark.parametrize(("quiet_seconds", "is_ongoing"), [(0, True), (600, False)])
@pytest.mark.long
def test_loop_has_the_times_of_its_lines(quiet_seconds, is_ongoing, tmp_path):
    last = write_kuberay(datetime.fromtimestamp(BEGIN + 100 + quiet_seconds, UTC), "other", "last")
    state = analyse_files(save_log(tmp_path, write_kuberay, seconds=100, per_second=6, rest=f"{last}\n")).state
    assert (datetime.fromisoformat(state.since).timestamp(), state.is_ongoing) == (BEGIN, is_ongoing)


@pytest.mark.long
def test_several_objects_in_a_loop_are_named_without_a_claim_about_waits(tmp_path):
    finding = analyse_files(save_log(tmp_path, write_json, seconds=90, per_second=10, names="abc")).findings[0]
    assert finding.evidence[0].text == "database shop/a: 300 reconciles"
    assert "Nothing waits" not in finding.summary


def test_dense_reconciles_of_a_few_seconds_are_only_suspected(tmp_path):
    report = analyse_files(save_log(tmp_path, write_json, seconds=3, per_second=100))
    assert not any(map(is_cause, report.findings))
    assert "shop/orders 300 times" in report.candidates[0].reason


def test_calm_log_of_another_operator_shows_neither_a_cause_nor_health(tmp_path):
    report = analyse_files(save_log(tmp_path, write_json, seconds=300, per_second=0.3))
    assert [finding.code for finding in report.findings] == [FindingCode.INSUFFICIENT_DATA]
    assert report.profile.name == "generic"


@pytest.mark.parametrize(("start_seconds", "counts"), [(50, [300]), (200, [])])
def test_hot_key_fills_only_the_samples_of_its_own_time(start_seconds, counts, tmp_path):
    loaded = load_saved(save_log(tmp_path, write_kuberay, seconds=100, per_second=6))
    stated = loaded.observed.signals(loaded.info.window)
    measured = replace(stated, keys=(), window=Window(BEGIN + start_seconds, BEGIN + 1000))
    assert [key.hot_reconciles for key in fill_signals(measured, stated).keys] == pytest.approx(counts, rel=0.05)


def save_throttling(folder: Path, path: str) -> Path:
    return save(folder / "lines.txt", "".join(THROTTLED.format(second=second, path=path) for second in (0, 13)), BEGIN)


def test_throttling_lines_are_shown_as_counted(tmp_path):
    finding = analyse_files(save_throttling(tmp_path, "api/v1/nodes")).findings[0]
    assert "throttling lines in the log: 2 in 13 s" in [evidence.text for evidence in finding.evidence]


@pytest.mark.parametrize(
    ("path", "options", "is_assumed"),
    [
        ("api/v1/persistentvolumes", (), True),
        ("api/v1/persistentvolumes", ("--profile", "kuberay"), False),
        ("apis/ray.io/v1/rayclusters", (), False),
    ],
)
def test_chart_values_are_marked_as_assumed_without_a_sign_of_kuberay(path, options, is_assumed, tmp_path, capsys):
    run("analyze", str(save_throttling(tmp_path, path)), "--args=--qps=5 --burst=10", *options)
    out = capsys.readouterr().out
    assert "kubeClient:" in out
    assert ("\nAssumed " in out) is is_assumed


def test_assumed_operator_is_marked_beside_the_data(tmp_path):
    report = analyse_files(save_throttling(tmp_path, "api/v1/nodes"))
    assert report.profile.is_assumed
    assert source_line(report).endswith("assumed to be KubeRay's")
