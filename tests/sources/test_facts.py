import codecs
import re
from pathlib import Path
from typing import Final

import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from advisor.errors import InputError, InputFormatError, InputNotFoundError
from advisor.model.inputs.facts import (
    ClientFacts,
    ControllerFacts,
    DemandFacts,
    Facts,
    OperatorFacts,
    ProcessFacts,
    ScalingPoint,
)
from advisor.sources.files.facts import read_facts
from tests.messages import Mentions

HINT: Final = "`kuberay-advisor docs formats facts-file` lists the keys, their units and ranges"


def read(folder: Path, content: str | bytes) -> Facts:
    path = folder / "operator.facts.yaml"
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return read_facts(path)


def refused(folder: Path, content: str | bytes) -> InputFormatError:
    """Return the read error, checking its file name and exit code."""
    with pytest.raises(InputFormatError) as caught:
        read(folder, content)
    assert re.fullmatch(rf"{re.escape(str(folder / 'operator.facts.yaml'))}(:\d+)?", caught.value.where)
    assert caught.value.exit_code == 3
    return caught.value


def test_all_sections_of_a_facts_file_are_read(tmp_path: Path) -> None:
    facts = read(
        tmp_path,
        """
        operator: {name: kuberay, version: "1.4.0", queue: classic}
        controllers:
          raycluster: {utilisation: 1, depth_by_priority: {"-100": 90}, scaling: [{workers: 4, items_per_second: 0.3}]}
        client: {qps: -1}
        process: {leader: false, restarts: 2}
        demand: {objects: {pod: 3}}
        missing_metrics: [workqueue_depth]
        """,
    )
    assert facts == Facts(
        operator=OperatorFacts(name="kuberay", version="1.4.0", queue="classic"),
        controllers={
            "raycluster": ControllerFacts(
                utilisation=1.0,
                depth_by_priority={"-100": 90.0},
                scaling=(ScalingPoint(workers=4.0, items_per_second=0.3),),
            )
        },
        client=ClientFacts(qps=-1.0),
        process=ProcessFacts(leader=False, restarts=2),
        demand=DemandFacts(objects={"pod": 3}),
        missing_metrics=("workqueue_depth",),
    )


def test_empty_file_and_nulls_give_empty_facts(tmp_path: Path) -> None:
    assert read(tmp_path, "{}") == Facts()
    assert read(tmp_path, "client: {qps: null}\nprocess:\ncontrollers: {a: }") == Facts()


def test_evaluation_keys_are_ignored(tmp_path: Path) -> None:
    answers = "id: c1\ntitle: .nan\nsource: [1]\nstated: {a: .inf}\nexpected: {primary: healthy}\n"
    assert read(tmp_path, answers + "client: {qps: 5}\n") == read(tmp_path, "client: {qps: 5}\n")
    assert "`expected`" in refused(tmp_path, "client: {expected: {}}").message


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("clients: {}", "`clients` ... `$`"),
        ("client: {QPS: 5}", "`QPS` ... `$.client`"),
        ("controllers: {a: {qps: 5}}", "`qps` ... `$.controllers.a`"),
        ("client: {qps: fast}", "'fast' ... number ... `$.client.qps`"),
        ("client: {qps: true}", "'true' ... number ... `$.client.qps`"),
        ("client: {qps: [5]}", "number ... list ... `$.client.qps`"),
        (
            "client: {qps: 2020-01-01}",
            "'2020-01-01' ... unit ... `$.client.qps`",
        ),
        ("client: {qps: -2}", "'-2' ... at least -1 ... `$.client.qps`"),
        ("client: [qps]", "mapping ... list ... `$.client`"),
        (
            "client: {limited_share: 1.01}",
            "'1.01' ... at most 1 ... 1.01% ... `$.client.limited_share`",
        ),
        ("client: {~: 1}", "`~` ... `$.client`"),
        (
            "controllers: {a: {queue_wait_seconds_mean: -1}}",
            "'-1' ... at least 0 ... `$.controllers.a.queue_wait_seconds_mean`",
        ),
        (
            "controllers: {a: {max_concurrent_reconciles: 0}}",
            "'0' ... at least 1 ... `$.controllers.a.max_concurrent_reconciles`",
        ),
        (
            "controllers: {a: {utilisation: 80}}",
            "'80' ... at most 1 ... 80% ... `$.controllers.a.utilisation`",
        ),
        (
            "controllers: {a: {scaling: [{workers: 4}]}}",
            "`items_per_second` ... `$.controllers.a.scaling[0]`",
        ),
        ("process: {restarts: 1.5}", "'1.5' ... whole number ... `$.process.restarts`"),
        ("process: {restarts: -1}", "'-1' ... at least 0 ... `$.process.restarts`"),
        ("process: {leader: 1}", "'1' ... true ... false ... `$.process.leader`"),
        ("demand: {resync_seconds: 0}", "'0' ... above 0 ... `$.demand.resync_seconds`"),
        ("operator: {queue: fast}", "'fast' ... classic, priority, unknown ... `$.operator.queue`"),
        (
            "schema: kuberay-advisor/facts/v2",
            "'kuberay-advisor/facts/v2' ... kuberay-advisor/facts/v1 ... `$.schema`",
        ),
        ("client: {qps: .nan}", "nan ... `$.client.qps`"),
        ("client: {qps: -.inf}", "-inf ... `$.client.qps`"),
        ("client: {qps: 1.0e+16}", "1e+16 ... `$.client.qps`"),
        ("client: {qps: 1.0e-300}", "1e-300 ... `$.client.qps`"),
        (
            f"process: {{restarts: {10**400}}}",
            "integer ... `$.process.restarts`",
        ),
        (
            "controllers: {a: {scaling: [{workers: .inf}]}}",
            "inf ... `$.controllers.a.scaling[0].workers`",
        ),
        ('operator: {name: "\\ud800"}', "'\\ud800' ... `$.operator.name`"),
        ('operator: {name: "a\\e[31m"}', "'a\\x1b[31m' ... `$.operator.name`"),
        ('controllers: {"a\\nb": {}}', "'a\\nb' ... `$.controllers.'a\\nb'`"),
    ],
)
def test_invalid_value_error_names_its_key(tmp_path: Path, content: str, message: str) -> None:
    error = refused(tmp_path, content)
    assert error.message == Mentions(message)
    assert HINT in error.hint or error.hint == Mentions("client?")


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("", "holds no mapping"),
        ("# nothing\n", "holds no mapping"),
        ("- a\n- b\n", "holds no mapping"),
        ("just words", "holds no mapping"),
        ("3", "holds no mapping"),
        ("client: {qps: 5", "YAML ... '}' ... line 1"),
        ("a: 1\n---\nb: 2\n", "YAML ... another document ... line 2"),
        ("client: {qps: 1, burst: 2, qps: 3}", "'qps' ... twice ... line 1"),
        ("client: {}\nprocess: {}\nclient: {}\n", "'client' ... twice ... line 3"),
        ("? [a, b]\n: 1\n", "key ... line 1"),
        ("? {a: b}\n: 1\n", "key ... line 1"),
        ("client: {<<: {qps: 1}, qps: 2}", "key ... line 1"),
        ("a: &a {qps: 1}\nclient: *a\n", "*a ... line 2"),
        ("a: &a [*a]", "*a ... line 1"),
        ("client: {qps: !!float abc}", "YAML ... 'abc'"),
        ("client: {qps: !!int ''}", "YAML"),
        ("client: {qps: !!bool abc}", "YAML ... 'abc'"),
        ("client: {qps: !!timestamp abc}", "YAML"),
        ("client: {qps: 2020-99-01}", "'2020-99-01' ... unit ... qps"),
        ("- " * 3000, "YAML ... recursion"),
    ],
)
def test_malformed_facts_file_is_an_error(tmp_path: Path, content: str, message: str) -> None:
    assert refused(tmp_path, content).message == Mentions(message)


def test_python_object_tags_are_refused(tmp_path: Path) -> None:
    message = refused(tmp_path, "!!python/object/apply:os.system [ls]").message
    assert message == Mentions("YAML ... constructor")


def test_yaml_aliases_are_refused(tmp_path: Path) -> None:
    """Nested aliases could fill the memory (billion laughs)."""
    lines = ["id: &a [x,x,x,x,x,x,x,x,x]"]
    lines += [
        f"{name}: &{name} [{','.join([f'*{before}'] * 9)}]" for before, name in zip("abcdefgh", "bcdefghi", strict=True)
    ]
    assert refused(tmp_path, "\n".join(lines)).message == Mentions("*a ... line 2")


@pytest.mark.parametrize(
    "content",
    [
        bytes(range(256)),
        b"\x00",
        b"\x1f\x8b\x08\x00binary",
        b"\xff\xfea\x00b",
    ],
)
def test_binary_file_is_an_error(tmp_path: Path, content: bytes) -> None:
    assert refused(tmp_path, content).message == Mentions("YAML ... unacceptable character")


@pytest.mark.parametrize(
    "content",
    [
        "client: {qps: 5}".encode("utf-16"),
        codecs.BOM_UTF16_BE + "client: {qps: 5}".encode("utf-16-be"),
        codecs.BOM_UTF8 + b"client: {qps: 5}",
        b"client: {qps: 5}\r\n",
    ],
)
def test_utf16_bom_and_crlf_are_accepted(tmp_path: Path, content: bytes) -> None:
    assert read(tmp_path, content) == Facts(client=ClientFacts(qps=5.0))


def test_file_over_256_kib_is_refused(tmp_path: Path) -> None:
    error = refused(tmp_path, b"# " + b"x" * (256 * 1024 - 1))
    assert (error.message, error.hint) == (Mentions("256 KiB"), Mentions("recording"))
    assert read(tmp_path, b"{} # " + b"x" * (256 * 1024 - 5)) == Facts()


def test_missing_file_or_folder_is_named_in_the_error(tmp_path: Path) -> None:
    for path in (tmp_path / "none.yaml", tmp_path):
        with pytest.raises(InputNotFoundError, match=r"No such file|folder") as caught:
            read_facts(path)
        assert caught.value.where == str(path)


KEYS: Final = (
    st.sampled_from(
        (
            "schema",
            "operator",
            "controllers",
            "client",
            "process",
            "demand",
            "external",
            "missing_metrics",
            "qps",
            "objects",
            "a",
            "scaling",
            "workers",
        )
    )
    | st.text(max_size=4)
    | st.integers()
    | st.booleans()
    | st.none()
)
SCALARS: Final = (
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=6) | st.dates() | st.binary(max_size=4)
)
VALUES: Final = st.recursive(
    SCALARS, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=4), max_leaves=12
)


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)
@given(st.binary(max_size=200))
def test_any_bytes_give_facts_or_an_input_error(tmp_path: Path, content: bytes) -> None:
    try:
        assert isinstance(read(tmp_path, content), Facts)
    except InputError as error:
        assert error.where  # noqa: PT017 - either outcome is right


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)
@given(st.dictionaries(KEYS, VALUES, max_size=4))
@pytest.mark.long
def test_any_mapping_gives_facts_or_an_input_error(tmp_path: Path, content: dict[object, object]) -> None:
    try:
        assert isinstance(read(tmp_path, yaml.safe_dump(content, allow_unicode=True)), Facts)
    except InputError as error:
        assert error.where  # noqa: PT017 - either outcome is right
