"""Input files as editors and other programs save them."""

import csv
import gzip
import io
import json
import re
import shutil
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest
import yaml

from advisor.analysis.inputs.loading import load_source
from advisor.errors import InputFormatError
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, OperatorFacts
from advisor.model.inputs.source_data import Series, Subject
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.files.facts import read_facts
from advisor.sources.metrics.exposition_parser import ExpositionParser
from advisor.sources.metrics.openmetrics_reader import read_openmetrics
from advisor.sources.metrics.openmetrics_writer import series_key
from advisor.sources.recordings.pseudonyms import Pseudonyms
from advisor.sources.recordings.recorder import Recorder, RecordingDetails
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.text.typed_values import parse_quantity

BUSY = {
    "raycluster": ControllerFacts(
        max_concurrent_reconciles=4, active_workers_mean=4, depth_mean=40, queue_wait_seconds_mean=20
    )
}
FACTS: dict[str, dict[str, msgspec.Struct | dict[str, ControllerFacts]]] = {
    "codes-unquoted": {"client": ClientFacts(requests_per_second_by_code={"200": 12, "409": 1})},
    "leading-zero": {"client": ClientFacts(qps=100, burst=200), "controllers": BUSY},
    "nbsp": {"client": ClientFacts(qps=100)},
    "qps-off": {"client": ClientFacts(qps=-1)},
    "queue-capital": {"operator": OperatorFacts(queue="classic")},
    "version-curly-quotes": {"operator": OperatorFacts(name="kuberay", version="1.1.0"), "controllers": BUSY},
    "version-in-words": {"operator": OperatorFacts(name="kuberay", version="1.1.0"), "controllers": BUSY},
    "version-unquoted": {"operator": OperatorFacts(name="kuberay", version="1.6")},
    "windows-1252": {"client": ClientFacts(qps=100)},
    "with-unit": {"controllers": {"raycluster": ControllerFacts(reconcile_seconds_mean=0.25)}},
}


@pytest.mark.parametrize("name", FACTS)
def test_saved_facts_files_give_the_stated_figures(name: str, shared: Path) -> None:
    facts = read_facts(shared / "files" / "facts" / f"{name}.yaml")
    stated = {key: value for key, value in msgspec.structs.asdict(facts).items() if value}
    assert {key: stated[key] for key in FACTS[name]} == FACTS[name]


RECONCILES = [("r1", 1.0), ("r1", 19.0), ("r2", 21.0), ("r2", 39.0), ("r3", 41.0), ("r3", 59.0)]
"""Reconcile ID and second of each log line."""


def write_recording(folder: Path, log: bytes, shared: Path, name: str = "operator.log") -> Path:
    (folder / "metrics.om").write_bytes((shared / "files" / "metrics.om").read_bytes())
    (folder / name).write_bytes(log)
    return folder


@pytest.mark.parametrize(
    "name",
    [
        "console-encoder",
        "cri-node-file",
        "docker-json",
        "grafana-logs-txt",
        "kubectl-prefix",
        "logcli-jsonl",
        "newest-first",
        "plain",
        "timestamps",
    ],
)
def test_saved_logs_give_the_records_of_the_plain_log(name: str, shared: Path, tmp_path: Path) -> None:
    log = (shared / "files" / "logs" / f"{name}.log").read_bytes()
    source = RecordingSource(write_recording(tmp_path, log, shared))
    records = list(source.log())
    assert [(record.reconcile_id, round(record.time - 1767225600, 6)) for record in records] == RECONCILES
    assert {(record.controller, record.namespace, record.name) for record in records} == {
        ("raycluster", "team-a", "big")
    }
    assert source.notes == []


PLAIN = (
    '{"level":"info","ts":"2026-01-01T00:00:%02d.000Z","logger":"controllers.RayCluster","msg":"reconcilePods",'
    '"RayCluster":{"name":"big","namespace":"team-a"},"reconcileID":"r%d"}'
)
LINES = [PLAIN % (second, second) for second in range(1, 4)]


def quoted(line: str) -> str:
    """Quote a line as a CSV cell."""
    return '"' + line.replace('"', '""') + '"'


@pytest.mark.parametrize(
    "text",
    [
        "\n".join(f"[pod/a/b] 2026-01-01T00:00:09Z {line}" for line in LINES),
        "\n".join(f"kuberay-operator-0 kuberay-operator {line}" for line in LINES),
        "\n".join(f'2026-01-01T00:00:09Z {{app="kuberay"}} {line}' for line in LINES),
        "\n".join(f"Jan 01 00:00:09 node kuberay[7]: {line}" for line in LINES),
        "".join(
            f"2026-01-01T00:00:09Z stderr P {line[:60]}\n2026-01-01T00:00:09Z stderr F {line[60:]}\n" for line in LINES
        ),
        "".join(
            json.dumps({"log": part, "stream": "stderr", "time": "2026-01-01T00:00:09Z"}) + "\n"
            for line in LINES
            for part in (line[:60], line[60:90], line[90:] + "\n")
        ),
        "".join(json.dumps({"log": line, "stream": "stderr", "logtag": "F"}) + "\n" for line in LINES),
        json.dumps([{"line": line, "timestamp": "1767225609000000000"} for line in reversed(LINES)]),
        json.dumps({"data": {"result": [{"stream": {}, "values": [["1767225609000000000", line] for line in LINES]}]}}),
        "\n".join(json.dumps({"timestamp": "2026-01-01T00:00:09Z", "jsonPayload": json.loads(line)}) for line in LINES),
        "labels,Time,Line\n" + "\n".join(f"{{}},1767225609000,{quoted(line)}" for line in LINES),
        "\r\n".join(LINES),
    ],
    ids=[
        "both",
        "stern",
        "logcli",
        "journal",
        "parts",
        "docker",
        "fluent-bit",
        "grafana",
        "loki",
        "cloud",
        "csv",
        "windows",
    ],
)
def test_wrapped_and_split_log_lines_are_read(text: str, shared: Path, tmp_path: Path) -> None:
    source = RecordingSource(write_recording(tmp_path, text.encode(), shared))
    assert [record.reconcile_id for record in source.log()] == ["r1", "r2", "r3"]


@pytest.mark.parametrize("before", ["2026-01-01T00:00:09Z ", "[pod/a/b] 2026-01-01T00:00:09Z ", "[pod/a/b] "])
def test_prefixed_klog_lines_get_their_year_from_context(before: str, shared: Path, tmp_path: Path) -> None:
    klog = "I0101 00:00:09.000000       1 request.go:601] Waited for 1.5s due to client-side throttling, not priority"
    text = f"{LINES[0]}\n{before}{klog} and fairness, request: GET:https://10.0.0.1:443/api/v1/pods\n"
    source = RecordingSource(write_recording(tmp_path, text.encode(), shared))
    _, wait = source.log()
    assert (wait.subject, wait.delay_seconds, wait.time) == (Subject.THROTTLED, 1.5, 1767225609.0)


def test_log_from_another_time_is_ignored_with_a_note(shared: Path, tmp_path: Path) -> None:
    """It would show an idle operator."""
    log = (shared / "files" / "logs" / "other-day.log").read_bytes()
    for text in (log, log.replace(b"01-01T03", b"01-01T23").replace(b"2026", b"2025")):
        loaded = load_source(RecordingSource(write_recording(tmp_path, text, shared)))
        assert loaded.observed.signals(loaded.info.window).log.conflicts.value is None
        (note,) = (note.message for note in loaded.info.notes if note.where == "operator log")
        assert "2026-01-01 00:00 to 2026-01-01 00:01" in note


def test_log_under_another_name_is_read_with_a_note(shared: Path, tmp_path: Path) -> None:
    log = (shared / "files" / "logs" / "timestamps.log").read_bytes()
    source = RecordingSource(write_recording(tmp_path, log, shared, "kuberay-operator-0.txt"))
    assert len(list(source.log())) == len(RECONCILES)
    assert [note.where for note in source.notes] == ["kuberay-operator-0.txt"]
    source = RecordingSource(write_recording(tmp_path, log, shared))
    assert len(list(source.log())) == len(RECONCILES)
    assert [note.where for note in source.notes] == ["kuberay-operator-0.txt"]


def test_prefixed_log_is_anonymised_without_losing_lines(shared: Path, tmp_path: Path) -> None:
    log = tmp_path / "saved.log"
    log.write_bytes((shared / "files" / "logs" / "kubectl-prefix.log").read_bytes() + b"Defaulted container\n")
    recorder = Recorder(tmp_path / "out", RecordingDetails(log=log), Pseudonyms())
    recorder.keep((), None, 0.0, 1.0)
    with gzip.open(tmp_path / "out" / "operator.log.gz", "rt") as file:
        text = file.read()
    assert text.count("\n") == len(RECONCILES)
    assert "big" not in text
    assert "1 of 7 lines left out" in recorder.problems[0]


POD = {
    "kind": "Pod",
    "metadata": {
        "name": "a-head",
        "namespace": "team-a",
        "creationTimestamp": "2026-01-01T00:00:02Z",
        "labels": {"ray.io/cluster": "a", "ray.io/node-type": "head"},
    },
    "status": {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:09Z"}],
    },
}


@pytest.mark.parametrize(
    ("text", "changes"),
    [
        ("kubectl-get.json", [("ADDED", "a", 0), ("MODIFIED", "a", 0)]),
        ("milliseconds.jsonl", [("ADDED", "a", 1)]),
        (
            '{"t": "2026-01-01T00:00:01Z", "event": "ADDED", "kind": "RayCluster", "namespace": "", "name": "a"}\n',
            [("ADDED", "a", 1)],
        ),
        (json.dumps(POD), [("ADDED", "a-head", 2), ("MODIFIED", "a-head", 9)]),
        (yaml.safe_dump({"kind": "List", "items": [POD]}), [("ADDED", "a-head", 2), ("MODIFIED", "a-head", 9)]),
        (json.dumps({"type": "ADDED", "object": POD}) + "\n", [("ADDED", "a-head", 2)]),
        (json.dumps({"type": "MODIFIED", "object": POD}, indent=4) * 2, [("MODIFIED", "a-head", 9)] * 2),
    ],
    ids=["list", "milliseconds", "text", "object", "yaml", "watch", "watch-indented"],
)
def test_kubectl_output_is_read_as_object_changes(
    text: str, changes: list[tuple[str, str, int]], shared: Path, tmp_path: Path
) -> None:
    sample = shared / "files" / "objects" / text if len(text) < 30 else None
    content = text.encode() if sample is None else sample.read_bytes()
    source = RecordingSource(write_recording(tmp_path, content, shared, "objects.jsonl"))
    found = list(source.changes())
    assert [(change.event, change.name, change.t - 1767225600) for change in found] == changes
    assert not any("skipped" in note.message for note in source.notes)
    if found[-1].kind == "Pod":
        assert (found[-1].cluster, found[-1].node_type, found[-1].ready) == ("a", "head", found[-1].event != "ADDED")
    (tmp_path / "objects.jsonl").rename(tmp_path / "rayclusters.json")
    assert list(RecordingSource(tmp_path).changes()) == found


def test_nanosecond_timestamps_are_detected_and_noted(shared: Path) -> None:
    files = shared / "files"
    expected, _ = read_openmetrics(files / "metrics.om", SELECTION)
    found, notes = read_openmetrics(files / "nanoseconds.om", SELECTION)
    assert [(series.name, series.times, series.values) for series in found] == [
        (series.name, series.times, series.values) for series in expected
    ]
    assert any("nanoseconds" in note.message for note in notes)


def export_series(series: Iterable[Series], form: str) -> str:
    """Format the series as a dump, CSV or query responses."""
    every = list(series)
    samples = [(item, time, value) for item in every for time, value in zip(item.times, item.values, strict=True)]
    if form == "dump":
        names = {item.name: "".join(f', {key}="{text}"' for key, text in item.labels.items()) for item in every}
        return "".join(
            f'{{__name__="{sample.name}"{names[sample.name]}}} {value} {time * 1000:.0f}\n'
            for sample, time, value in samples
        )
    if form == "csv":
        keys = [series_key(item.name, item.labels.items()) for item in every]
        rows = [
            [f"{datetime.fromtimestamp(time, UTC):%Y-%m-%d %H:%M:%S}", *values]
            for time, *values in zip(every[0].times, *(item.values for item in every), strict=True)
        ]
        file = io.StringIO()
        csv.writer(file).writerows([["Time", *keys], *rows])
        return file.getvalue()
    answers = [
        {
            "metric": {"__name__": item.name, **item.labels},
            "values": [[time, str(value)] for time, value in zip(item.times, item.values, strict=True)],
        }
        for item in every
    ]
    if form == "one answer":
        return json.dumps({"status": "success", "data": {"resultType": "matrix", "result": answers}}, indent=1)
    return "\n".join(json.dumps({"status": "success", "data": {"result": [answer]}}) for answer in answers)


@pytest.mark.parametrize("form", ["dump", "csv", "one answer", "an answer a series"])
def test_exported_series_give_the_samples_of_the_plain_file(form: str, shared: Path, tmp_path: Path) -> None:
    expected, _ = read_openmetrics(shared / "files" / "metrics.om", SELECTION)
    path = tmp_path / "saved"
    path.write_text(export_series(expected, form), encoding="utf-8")
    source = RecordingSource(path)
    found = source.series(SELECTION)
    assert {(series.name, *series.labels.items()): (series.times, series.values) for series in found} == {
        (series.name, *series.labels.items()): (series.times, series.values) for series in expected
    }
    assert source.notes == []


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{"data": {"result": [{"metric": {"job": "a"}, "values": [[1, "2"]]}]}}', "series without a name"),
        ('{"data": {"result": [{"metric": {"job": "a"}, "values": [[1', "no answer of Prometheus's API"),
        ("Time,p99 wait\n2026-01-01 00:00:00,1\n", "'p99 wait'"),
        ("Time,workqueue_depth\n2026-01-01 00:00:00,1 s\n", "line 2"),
    ],
)
def test_unreadable_export_suggests_the_record_command(text: str, message: str, tmp_path: Path) -> None:
    (tmp_path / "saved").write_text(text, encoding="utf-8")
    with pytest.raises(InputFormatError, match=re.escape(message)) as caught:
        RecordingSource(tmp_path / "saved").series(SELECTION)
    assert "record --prometheus" in caught.value.hint


def test_quoted_names_of_prometheus_3_are_accepted(tmp_path: Path) -> None:
    (tmp_path / "a.om").write_text(
        '{"a.b", x="y"} 1 5\nworkqueue_depth{"k8s.cluster.name"="c"} 3 5\n# EOF\n', encoding="utf-8"
    )
    store, notes = read_openmetrics(tmp_path / "a.om", SELECTION)
    assert [(series.name, series.labels) for series in store] == [("workqueue_depth", {"k8s.cluster.name": "c"})]
    assert notes == ()


def test_tab_may_separate_name_and_value() -> None:
    parser = ExpositionParser(SELECTION, "here")
    parser.feed(b"workqueue_depth 1\nworkqueue_adds_total\t7\n")
    assert [(sample.name, sample.value) for sample in parser.finish().samples] == [
        ("workqueue_depth", 1.0),
        ("workqueue_adds_total", 7.0),
    ]


@pytest.mark.parametrize("form", ["gztar", "tar", "zip"])
def test_archived_recording_is_read_like_its_folder(form: str, shared: Path, tmp_path: Path) -> None:
    folder = tmp_path / "all" / "mine"
    folder.mkdir(parents=True)
    write_recording(folder, (shared / "files" / "logs" / "plain.log").read_bytes(), shared)
    source = RecordingSource(Path(shutil.make_archive(str(tmp_path / "mine"), form, tmp_path / "all")))
    assert source.series(SELECTION).sample_count() > 0
    assert len(list(source.log())) == len(RECONCILES)
    assert source.notes == []
    shutil.copytree(folder, tmp_path / "all" / "other")
    with pytest.raises(InputFormatError, match="several files"):
        RecordingSource(Path(shutil.make_archive(str(tmp_path / "both"), form, tmp_path / "all")))


@pytest.mark.parametrize(
    ("key", "text", "number"),
    [
        ("reconcile_seconds_mean", "1,5 s", 1.5),
        ("drain_seconds", "1h 30min", 5400.0),
        ("memory_bytes", "512Mi", 536870912.0),
        ("memory_bytes", "512 MB", 512e6),
        ("cpu_cores", "100m", 0.1),
        ("error_ratio", "80 %", 0.8),
        ("utilisation", "0,5", 0.5),
        ("adds_per_second", "300/min", 5.0),
        ("throttle_lines_per_hour", "2/min", 120.0),
        ("qps", "100 QPS", 100.0),
        ("depth_mean", "1.234,5", 1234.5),
        ("depth_mean", "1,234,567", 1234567.0),
        ("depth_mean", "12 000", 12000.0),
        ("depth_trend_per_second", "\N{MINUS SIGN}0.5", -0.5),
        ("depth_mean", "1e2", 100.0),
    ],
)
def test_quantities_are_converted_to_the_unit_of_their_key(key: str, text: str, number: float) -> None:
    assert parse_quantity(text, key) == pytest.approx(number)


@pytest.mark.parametrize(
    ("value", "way_on"),
    [
        ("depth_mean: 1,234", "may be 1234 or 1.234"),
        ("{depth_mean: 0,5}", "write 0.5"),
        ("reconcile_seconds_mean: 1:30", "write the number alone"),
        ("reconcile_seconds_mean: 5 Mi", "write the number alone"),
        ("utilisation: 80", "write 80%"),
        ("depth_mean: n/a", "leave out"),
    ],
)
def test_ambiguous_value_is_refused_with_line_and_hint(value: str, way_on: str, tmp_path: Path) -> None:
    path = tmp_path / "a.yaml"
    path.write_text(f"controllers:\n  raycluster:\n    {value}\n", encoding="utf-8")
    with pytest.raises(InputFormatError) as caught:
        read_facts(path)
    assert way_on in f"{caught.value.message} {caught.value.hint}"
    assert caught.value.where == f"{path}:3" or "line 3" in caught.value.message


def test_table_with_an_unclosed_quote_is_refused(tmp_path):
    (path := tmp_path / "saved").write_text('Time,workqueue_depth\n1790000000,"1\n' + "1790000001,1\n" * 20_000)
    with pytest.raises(InputFormatError):
        RecordingSource(path).series(SELECTION)
