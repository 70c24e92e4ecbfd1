import datetime as dt
from pathlib import Path
from typing import Final

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.sources.fleet_file import (
    FleetEntry,
    PrometheusSpec,
    ScrapeSpec,
    file_stem,
    make_access,
    read_fleet,
    scrape_plan,
)
from advisor.sources.text.log_time import parse_duration
from tests.messages import Mentions

STORE: Final = "http://store:9090"


def read(folder: Path, text: str) -> tuple[FleetEntry, ...]:
    path = folder / "fleet.yaml"
    path.write_text(text, encoding="utf-8")
    return read_fleet(path)


def refused(folder: Path, text: str) -> str:
    """Return the read error's message, checking its file name and hint."""
    with pytest.raises(InputFormatError) as caught:
        read(folder, text)
    assert caught.value.where.startswith(str(folder / "fleet.yaml"))
    assert caught.value.hint
    return caught.value.message


def prometheus(folder: Path, text: str, defaults: str = "{}") -> PrometheusSpec:
    """Read a one-operator fleet file and return its Prometheus settings."""
    document = f"defaults: {{prometheus: {defaults}}}\noperators: [{{name: a, prometheus: {text}}}]\n"
    (entry,) = read(folder, document)
    assert entry.prometheus is not None
    return entry.prometheus


def test_every_source_kind_is_read_with_paths_relative_to_the_file(tmp_path: Path) -> None:
    entries = read(
        tmp_path,
        f"""
        schema: kuberay-advisor/fleet/v1
        operators:
          - {{name: store, prometheus: {{url: "{STORE}", bearer_token_file: token}}}}
          - {{name: recording, recording: old/monday}}
          - {{name: facts, facts: /tmp/some.facts.yaml}}
          - {{name: live, scrape: {{urls: ["http://10.0.0.1:8080"], ca_file: ../ca.pem}}}}
        """,
    )
    assert [member.name for member in entries] == ["store", "recording", "facts", "live"]
    store, recording, facts, live = entries
    assert store.prometheus == PrometheusSpec(url=STORE, bearer_token_file=str(tmp_path / "token"))
    assert recording.recording == str(tmp_path / "old" / "monday")
    assert facts.facts == "/tmp/some.facts.yaml"
    assert live.scrape == ScrapeSpec(urls=("http://10.0.0.1:8080",), ca_file=str(tmp_path / ".." / "ca.pem"))


def test_defaults_fill_missing_keys_and_null_clears_them(tmp_path: Path) -> None:
    defaults = f"{{url: '{STORE}', tenant: a, last: 1h, headers: {{X-A: '1', X-B: '2'}}, ca_file: ca.pem}}"
    assert prometheus(tmp_path, "{}", defaults) == PrometheusSpec(
        url=STORE, tenant="a", last="1h", headers={"X-A": "1", "X-B": "2"}, ca_file=str(tmp_path / "ca.pem")
    )
    own = "{url: 'http://other', tenant: null, headers: {X-C: '3'}, ca_file: null, insecure: true}"
    assert prometheus(tmp_path, own, defaults) == PrometheusSpec(
        url="http://other", last="1h", headers={"X-C": "3"}, insecure=True
    )


def test_default_version_and_args_apply_unless_overridden(tmp_path: Path) -> None:
    entries = read(
        tmp_path,
        """
        defaults: {version: "1.7.0", args: "--qps=100 --name 'a b'"}
        operators:
          - {name: a, recording: a}
          - {name: b, recording: b, version: "1.6.1", args: [--qps=20, "--name=x y"]}
          - {name: c, recording: c, version: null, args: null}
          - {name: d, facts: d.yaml}
        """,
    )
    assert [(member.version, member.args) for member in entries] == [
        ("1.7.0", ("--qps=100", "--name", "a b")),
        ("1.6.1", ("--qps=20", "--name=x y")),
        (None, ()),
        (None, ()),
    ]


def test_scrape_duration_and_interval_come_from_defaults(tmp_path: Path) -> None:
    text = "defaults: {scrape: {for: 1m, interval: 5s}}\noperators: [{name: a, scrape: {urls: ['http://h:1/m']}}]\n"
    (entry,) = read(tmp_path, text)
    assert entry.scrape is not None
    (endpoint,), plan = scrape_plan(entry.scrape)
    assert (endpoint.url, plan.seconds, plan.interval) == ("http://h:1/m", 60.0, 5.0)


@pytest.mark.parametrize(
    ("written", "until"),
    [
        ("2026-11-30T03:00:00Z", dt.datetime(2026, 11, 30, 3, tzinfo=dt.UTC)),
        ("'2026-11-30T03:00:00Z'", dt.datetime(2026, 11, 30, 3, tzinfo=dt.UTC)),
        ("2026-11-30 03:00:00", dt.datetime(2026, 11, 30, 3)),
        ("1795980000", 1795980000.0),
    ],
)
def test_until_accepts_timestamps_and_unix_seconds(written: str, until: dt.datetime | float, tmp_path: Path) -> None:
    assert prometheus(tmp_path, f"{{url: '{STORE}', until: {written}}}").until == until


def test_authentication_keys_reach_the_client(tmp_path: Path) -> None:
    spec = prometheus(
        tmp_path,
        f"{{url: '{STORE}', user: me, password_file: pw, header_files: {{X-Key: key}}, client_cert: c.pem, "
        "client_key: k.pem, ca_file: ca.pem, tenant: t, headers: {X-A: '1'}}",
    )
    access = make_access(spec)
    assert (access.user, access.password_file) == ("me", tmp_path / "pw")
    assert access.header_files == {"X-Key": tmp_path / "key"}
    assert (access.client_cert, access.client_key) == (tmp_path / "c.pem", tmp_path / "k.pem")
    assert (access.ca_file, access.tenant, access.headers) == (tmp_path / "ca.pem", "t", {"X-A": "1"})
    command = prometheus(tmp_path, f"{{url: '{STORE}', token_command: \"print-token 'of me'\"}}")
    assert make_access(command).token_command == ("print-token", "of me")
    signed = prometheus(tmp_path, f"{{url: '{STORE}', sigv4_region: eu-west-1}}")
    assert make_access(signed).sigv4_region == "eu-west-1"


def test_entry_repr_hides_secrets() -> None:
    spec = PrometheusSpec(url="http://me:secret@store", headers={"X-Key": "secret"})
    entry = FleetEntry(name="a", prometheus=spec, scrape=ScrapeSpec(headers={"X-Key": "secret"}))
    assert "secret" not in repr(entry)


def one(text: str) -> str:
    """Build a fleet file with one operator."""
    return f"operators: [{text}]\n"


def in_store(text: str) -> str:
    """Build a fleet file with one operator read from Prometheus."""
    return one(f"{{name: a, prometheus: {{url: '{STORE}', {text}}}}}")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[]\n", "holds no mapping"),
        ("{}\n", "`operators` ... `$`"),
        ("operators: []\n", "Expected `array` of length >= 1 - at `$.operators`"),
        ("operators: {a: b}\n", "list ... mapping ... `$.operators`"),
        ("operators: [a]\n", "mapping ... `$.operators[0]`"),
        (f"{one('{name: a, recording: a}')}more: 1\n", "`more` ... `$`"),
        (f"schema: v2\n{one('{name: a, recording: a}')}", "'v2' ... kuberay-advisor/fleet/v1 ... `$.schema`"),
        (one("{recording: a}"), "`name` ... `$.operators[0]`"),
        (one("{name: '', recording: a}"), "Expected `str` of length >= 1 - at `$.operators[0].name`"),
        (one("{name: ' a', recording: a}"), "name ... blanks"),
        (one("{name: a, recording: a, recoding: b}"), "`recoding` ... `$.operators[0]`"),
        (one("{name: a}"), "'a' ... no source ... prometheus, recording, facts, scrape"),
        (one("{name: a, recording: a, facts: b}"), "'a' ... recording and facts"),
        (one("{name: a, facts: b, version: '1.7.0'}"), "version ... args ... facts file"),
        (one('{name: a, recording: b, args: "--x \'y"}'), "No closing quotation - at `$.operators[0].args`"),
        (one("{name: a, recording: a}, {name: a, facts: b}"), "'a' ... twice ... operators[0]"),
        (one("{name: a, recording: a}, {name: A, facts: b}"), "'A' ... file name ... 'a'"),
        (one("{name: a, recording: a, name: b}"), "'name' ... twice ... line 1"),
        (one("{name: a, prometheus: {}}"), "url ... defaults.prometheus ... `$.operators[0].prometheus"),
        (one("{name: a, prometheus: {url: 'ftp://a'}}"), "URL ... https://"),
        (in_store("lst: 1h"), "`lst` ... `$.operators[0].prometheus`"),
        (in_store("last: 1 month"), "'1 month' ... duration ... `$.operators[0].prometheus"),
        (in_store("last: 6"), "'6' is no duration"),
        (in_store("last: 0s"), "'0s' is no duration"),
        (in_store("until: yesterday"), "- at `$.operators[0].prometheus.until`"),
        (in_store("matchers: [env]"), "'env' ... matcher"),
        (in_store("user: a"), "user ... password ... `$.operators[0].prometheus`"),
        (in_store("bearer_token_file: a, sigv4_region: b"), "token ... AWS ... exclude"),
        (in_store("headers: {'a b': c}"), "header ... name"),
        (in_store('token_command: "a \'b"'), "No closing quotation"),
        (in_store("insecure: maybe"), "'maybe' ... `$.operators[0].prometheus.insecure`"),
        (in_store("until: .nan"), "nan is no figure"),
        (one("{name: a, scrape: {}}"), "URL ... `$.operators[0].scrape.urls`"),
        (one("{name: a, scrape: {urls: [nowhere]}}"), "expected http://HOST[:PORT][/PATH]"),
        (one("{name: a, scrape: {urls: ['http://a', 'http://a']}}"), "endpoint ... twice"),
        (one("{name: a, scrape: {urls: ['http://a'], for: 1s}}"), "shorter ... interval"),
        (one("{name: a, scrape: {urls: ['http://a'], headers: {'a b': c}}}"), "expected 'Name: value'"),
        ("defaults: {recording: a}\noperators: [{name: a}]\n", "`recording` ... `$.defaults`"),
        (
            "defaults: {prometheus: {urls: a}}\noperators: [{name: a}]\n",
            "`urls` ... `$.defaults.prometheus`",
        ),
        ("operators: [&a {name: a, recording: a}, *a]\n", "*a"),
    ],
)
def test_invalid_fleet_file_is_refused_with_its_location(text: str, message: str, tmp_path: Path) -> None:
    assert refused(tmp_path, text) == Mentions(message)


def test_errors_hide_header_values(tmp_path: Path) -> None:
    assert "geheim" not in refused(tmp_path, in_store("headers: {X-Key: gehéim}, tenant: geheim"))


def test_missing_fleet_file_is_named(tmp_path: Path) -> None:
    with pytest.raises(InputNotFoundError, match=r"none\.yaml: cannot be read"):
        read_fleet(tmp_path / "none.yaml")


@pytest.mark.long
def test_thousand_operators_are_read(tmp_path: Path) -> None:
    lines = "".join(f"- {{name: op-{index}, recording: r/{index}}}\n" for index in range(1000))
    assert len(read(tmp_path, f"operators:\n{lines}")) == 1000


@pytest.mark.parametrize(
    ("text", "seconds"), [("90s", 90.0), ("5m", 300.0), ("1h30m", 5400.0), ("7d", 604800.0), ("1w", 604800.0)]
)
def test_durations_are_parsed_to_seconds(text: str, seconds: float) -> None:
    assert parse_duration(text) == seconds


@given(st.text(max_size=300), st.text(max_size=300))
def test_file_stems_are_safe_and_unique(one: str, other: str) -> None:
    stem = file_stem(one)
    assert set(stem) <= set("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+%")
    assert not stem.startswith(".")
    assert stem.casefold() != "fleet"
    assert len(stem) <= 180
    assert (file_stem(other) == stem) == (other == one)


def test_long_file_stem_keeps_its_prefix_and_stays_unique() -> None:
    assert file_stem("x" * 180) == "x" * 180
    assert file_stem("x" * 200).startswith("x" * 150)
    assert file_stem("x" * 200) != file_stem("x" * 201)


def test_prometheus_spec_round_trips_through_json(tmp_path: Path) -> None:
    spec = prometheus(tmp_path, f"{{url: '{STORE}', headers: {{X-A: '1'}}, until: 2026-11-30T03:00:00Z}}")
    assert msgspec.json.decode(msgspec.json.encode(spec), type=PrometheusSpec) == spec
