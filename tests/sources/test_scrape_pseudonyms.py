import gzip
import json
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.knowledge.logs import CONFLICT_TEXT, CONTROL_FLOW_ERRORS, LOGGERS, control_flow_error, is_conflict
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.recordings.pseudonyms import CONTROL_FLOW_TEXTS, Pseudonyms, anonymise_args

SECRET = b"0123456789abcdef"
RAYCLUSTERS = "/apis/ray.io/v1/namespaces/team-a/rayclusters"
UUID = "24d3fe1b-51af-4825-b12b-cf0128d11c10"


def make_pseudonyms() -> Pseudonyms:
    """Return pseudonyms that have learned one namespace and one object name."""
    names = Pseudonyms(SECRET)
    names.learn(LogRecord(time=0.0, subject=Subject.LINE, namespace="team-a", name="rc-000"))
    return names


class TestNames:
    def test_the_same_name_has_the_same_pseudonym(self) -> None:
        first, second = Pseudonyms(), Pseudonyms()
        assert first.get("a") == first.get("a") != first.get("b")
        assert first.get("a") != second.get("a")
        assert first.get("") == ""

    def test_identifying_label_values_are_replaced(self) -> None:
        names = Pseudonyms(SECRET)

        def shown(metric: str, /, **labels: str) -> dict[str, str]:
            sample = Sample(metric, tuple(labels.items()), 1.0)
            return dict(names.exposition(Exposition([sample], {}, 0, ended=True)).samples[0].labels)

        assert shown("x", controller="raycluster", result="success", le="+Inf", instance="10.0.0.1:80") == {
            "controller": "raycluster",
            "result": "success",
            "le": "+Inf",
            "instance": names.get("10.0.0.1:80"),
        }
        assert shown("workqueue_depth", name="raycluster") == {"name": "raycluster"}
        assert shown("kuberay_cluster_info", name="raycluster") == {"name": names.get("raycluster")}
        assert shown("container_x", container="kuberay-operator", pod="p") == {
            "container": "kuberay-operator",
            "pod": names.get("p"),
        }
        assert shown("container_x", container="secret") == {"container": names.get("secret")}

    def test_object_names_are_replaced_and_state_is_kept(self) -> None:
        names = Pseudonyms(SECRET)
        change = ObjectChange(
            t=1.0,
            event="ADDED",
            kind="Pod",
            namespace="team-a",
            name="rc-000-head",
            cluster="rc-000",
            state="ready",
            phase="Pending",
            node_type="odd-one",
            ready=True,
            desired=3,
        )
        found = msgspec.json.decode(names.change(change), type=ObjectChange)
        assert found == msgspec.structs.replace(
            change,
            namespace=names.get("team-a"),
            name=names.get("rc-000-head"),
            cluster=names.get("rc-000"),
            node_type=names.get("odd-one"),
        )
        bare = ObjectChange(t=1.0, event="ADDED", kind="RayCluster", namespace="a", name="b")
        assert msgspec.json.decode(names.change(bare), type=ObjectChange).cluster is None


class TestTexts:
    def test_known_names_are_replaced_and_unknown_words_dropped(self) -> None:
        names = make_pseudonyms()
        text = 'pods "rc-000-head-x" is forbidden: exceeded quota: rc-000, in team-a/rc-000. code 403 at 10.0.0.1:6443'
        assert names.text(text) == (
            f'pods "…" is forbidden: exceeded quota: {names.get("rc-000")}, '
            f"in {names.get('team-a')}/{names.get('rc-000')}. code 403 at …:6443"
        )

    def test_conflict_is_still_recognised_after_anonymising(self) -> None:
        names = make_pseudonyms()
        names.get("object")
        text = f'Operation cannot be fulfilled on rayclusters.ray.io "rc-000": {CONFLICT_TEXT}'
        assert is_conflict(names.text(text))
        assert "rc-000" not in names.text(text)

    def test_control_flow_error_is_still_recognised_after_anonymising(self) -> None:
        assert CONTROL_FLOW_TEXTS.keys() == {error.name for error in CONTROL_FLOW_ERRORS}
        for name, text in CONTROL_FLOW_TEXTS.items():
            found = control_flow_error(make_pseudonyms().text(text + " rc-000"))
            assert found is not None
            assert found.name == name

    @given(st.text())
    def test_no_unknown_word_survives(self, text: str) -> None:
        names = make_pseudonyms()
        once = names.text(f"{text} rc-000 Grünau x_y-1234567")
        assert "rc-000" not in once
        assert "Grünau" not in once
        assert "x_y" not in once


RECORDS = st.builds(
    LogRecord,
    time=st.integers(1_700_000_000_000, 1_900_000_000_000).map(lambda number: number / 1000.0)
    | st.just(1_700_000_000.123456),
    subject=st.sampled_from([subject for subject in Subject if subject is not Subject.FAILURE]),  # has no key
    controller=st.sampled_from([spec.controller for spec in LOGGERS]),
    namespace=st.sampled_from(["team-a", "team-b"]),
    name=st.sampled_from(["rc-000", "rc-001"]),
    reconcile_id=st.sampled_from([UUID, "odd"]),
    delay_seconds=st.just(1.5),
)


class TestLines:
    @given(RECORDS, st.sampled_from(["head", "g0"]), st.booleans())
    def test_anonymised_line_parses_to_the_renamed_record(self, record: LogRecord, group: str, verbose: bool) -> None:
        names = Pseudonyms(SECRET)
        details = {
            Subject.ERROR: ("failed to create pods", "failed to create pods"),
            Subject.CONFLICT: (CONFLICT_TEXT, CONFLICT_TEXT),
            Subject.THROTTLED: (
                "PUT https://h:1/apis/ray.io/v1/namespaces/team-a/rayclusters/x",
                "PUT /api/v1/rayclusters",
            ),
            Subject.EXPECTATION: (group, group if group == "head" else names.get(group)),
        }
        original, shown = details.get(record.subject, ("", ""))
        exact = record.subject is Subject.START or (verbose and record.subject is Subject.END)
        delayed = record.subject in (Subject.END, Subject.THROTTLED) and not exact
        record = msgspec.structs.replace(
            record, exact=exact, detail=original, delay_seconds=record.delay_seconds if delayed else None
        )
        line = names.line(record)
        (found,) = LogParser().records([line.encode()])
        assert found == msgspec.structs.replace(
            record,
            namespace=names.get(record.namespace),
            name=names.get(record.name),
            reconcile_id=UUID if record.reconcile_id == UUID else names.get("odd"),
            detail=shown,
        )
        assert "team-" not in line
        assert "rc-0" not in line

    @pytest.mark.parametrize("subject", [Subject.LEADER_ACQUIRED, Subject.LEADER_LOST, Subject.THROTTLED])
    def test_lines_without_key_stay_without_key(self, subject: Subject) -> None:
        record = LogRecord(time=1.0, subject=subject, delay_seconds=2.0, detail="what no address looks like")
        (found,) = LogParser().records([Pseudonyms().line(record).encode()])
        assert (found.subject, found.name) == (subject, "")
        assert found.detail.strip() == ""

    @pytest.mark.long
    def test_real_logs_keep_their_records_when_anonymised(self, shared: Path) -> None:
        for folder in ("errors-quota-refused", "throttled-classic-queue", "expectation-blocked", "verbose-log"):
            paths = (shared / "recordings" / folder).glob("operator.*.gz")
            lines = [line for path in paths for line in gzip.decompress(path.read_bytes()).splitlines()]
            names = Pseudonyms(SECRET)
            before = list(LogParser().records(lines))
            after = list(LogParser().records(names.line(record).encode() for record in before))
            plain = [msgspec.structs.replace(change, namespace="", name="", detail="") for change in before]
            assert [msgspec.structs.replace(change, namespace="", name="", detail="") for change in after] == plain
            assert [(change.namespace, change.name) for change in after] == [
                (names.get(change.namespace), names.get(change.name)) for change in before
            ]


def test_arguments_keep_order_numbers_and_switches() -> None:
    args = ("/manager", "--qps=50", "--burst", "100", "--watch-namespace=team-a", "--x", "/path", "-v=true", "--Odd=1")
    assert list(anonymise_args(args)) == [
        "…", "--qps=50", "--burst", "100", "--watch-namespace=…", "--x", "…", "-v=true", "…",
    ]  # fmt: skip


def test_watched_namespaces_get_the_pseudonyms_of_their_objects() -> None:
    pseudonyms, flag = Pseudonyms(), "--watch-namespace"
    hidden = f"{pseudonyms.get('a')},{pseudonyms.get('b')}"
    args = (f"{flag}=a,b", flag, "a,b", "a", f"{flag}=$(WATCHED)")
    assert list(anonymise_args(args, pseudonyms)) == [f"{flag}={hidden}", flag, hidden, "…", f"{flag}=…"]


def test_anonymised_line_is_valid_json() -> None:
    record = LogRecord(
        time=1.0, subject=Subject.ERROR, controller="rayjob", namespace='a"\n', name="b", detail='"\n\x00'
    )
    assert json.loads(Pseudonyms().line(record))["logger"] == "controllers.RayJob"


@pytest.mark.parametrize(
    ("metric", "label", "controller"),
    [
        ("workqueue_depth", "name", "raycluster-controller"),
        ("workqueue_depth", "name", "kustomization"),
        ("controller_runtime_active_workers", "name", "workflow_queue"),
        ("argo_workflows_queue_depth_gauge", "queue_name", "workflow_queue"),
    ],
)
def test_queue_keeps_its_controllers_name(metric, label, controller):
    sample = Sample(metric, ((label, controller),), 1.0)
    assert Pseudonyms(SECRET).exposition(Exposition([sample], {}, 0, ended=True)).samples == [sample]
