"""Options of ``sidecar`` and of ``analyze --sidecar``."""

import json
from pathlib import Path

import pytest

from advisor.model.incident import Objective
from advisor.sidecar.settings import LogPod, Settings
from fakes.http.servers import serving
from tests.cli.sidecar_command import started_settings
from tests.messages import Mentions
from tests.sources.fake_sidecar import files, serve_files
from tests.support import run

__all__ = ["started_settings"]


class TestOptions:
    def test_no_options_give_default_settings(self, started_settings: list[Settings]) -> None:
        assert run("sidecar") == 0
        assert started_settings == [Settings()]

    def test_every_option_reaches_the_settings(self, started_settings: list[Settings]) -> None:
        text = (
            "--operator-metrics https://op:8443/m --scrape-interval 2s --operator-cpu-limit 0.5 --log-file /l/op.log "
            "--from-start --no-watch --namespace a --namespace b --kubeconfig /k --qps 3 --burst 4 "
            "--reconcile-concurrency 2 --keys 5 --cpu-budget 0.2 --memory-limit 64 --listen [::1]:9 --max-series 99 "
            "--objective-delay 1m --objective-per-pod 0"
        )
        assert run("sidecar", *text.split()) == 0
        assert started_settings == [
            Settings(
                operator_metrics="https://op:8443/m",
                scrape_interval_seconds=2.0,
                operator_cpu_limit_cores=0.5,
                log_file=Path("/l/op.log"),
                from_start=True,
                watch=False,
                namespaces=("a", "b"),
                kubeconfig=Path("/k"),
                qps=3.0,
                burst=4,
                reconcile_concurrency=2,
                keys=5,
                cpu_budget_cores=0.2,
                memory_limit_bytes=64 << 20,
                host="::1",
                port=9,
                most_series=99,
                objective=Objective(delay_seconds=60.0, seconds_per_pod=0.0),
            )
        ]

    def test_environment_sets_options_and_flags_override_it(
        self, started_settings: list[Settings], monkeypatch: pytest.MonkeyPatch
    ) -> None:
        for name, value in {
            "OPERATOR_METRICS": "http://a:1/metrics",
            "LOG_STDIN": "true",
            "WATCH": "false",
            "NAMESPACE": "a b",
            "LISTEN": ":9999",
            "KEYS": "7",
            # Kubernetes sets these for a Service of the same name; they are not options.
            "PORT": "tcp://10.0.0.1:8090",
            "SERVICE_HOST": "10.0.0.1",
        }.items():
            monkeypatch.setenv(f"KUBERAY_ADVISOR_SIDECAR_{name}", value)
        assert run("sidecar", "--keys", "8") == 0
        assert started_settings == [
            Settings(
                operator_metrics="http://a:1/metrics",
                log_stdin=True,
                watch=False,
                namespaces=("a", "b"),
                port=9999,
                keys=8,
            )
        ]

    @pytest.mark.parametrize(
        ("value", "pod"),
        [
            ((), LogPod()),
            (("op-1",), LogPod(name="op-1")),
            (("ray/op-1",), LogPod(namespace="ray", name="op-1")),
            (("app=a,b!=c",), LogPod(selector="app=a,b!=c")),
            (("app.kubernetes.io/name=a",), LogPod(selector="app.kubernetes.io/name=a")),
            (("ray/app.kubernetes.io/name=a",), LogPod(namespace="ray", selector="app.kubernetes.io/name=a")),
        ],
    )
    def test_log_pod_is_selected_by_name_or_labels(
        self, started_settings: list[Settings], value: tuple[str, ...], pod: LogPod
    ) -> None:
        assert run("sidecar", "--log-pod", *value) == 0
        assert started_settings[0].log_pod == pod

    @pytest.mark.parametrize(
        ("args", "error"),
        [
            (
                ("--log-stdin", "--log-file", "a"),
                "only one ... --log-file ... --log-stdin ... --log-pod",
            ),
            (("--from-start",), "--from-start ... --log-file ... --log-stdin ... --log-pod"),
            (("--scrape-pods",), "--scrape-pods ... --log-pod ... --operator-pod"),
            (("--log-pod", "a/b/c"), "'a/b/c' ... NAMESPACE/NAME ... NAMESPACE/LABEL=VALUE"),
            (("--operator-metrics", "op:8080"), "--operator-metrics: expected http://HOST[:PORT][/PATH]"),
            (("--scrape-interval", "2m"), "--scrape-interval ... 60 s"),
            (("--listen", "8090x"), "'8090x' ... 0.0.0.0:8090"),
            (("--listen", "a:70000"), "'a:70000' is no address"),
        ],
    )
    def test_invalid_sidecar_options_exit_with_2(
        self, started_settings: list[Settings], capsys: pytest.CaptureFixture[str], args: tuple[str, ...], error: str
    ) -> None:
        assert run("sidecar", *args) == 2
        assert capsys.readouterr().err == Mentions(error)
        assert started_settings == []


class TestAnalyze:
    @pytest.mark.long
    def test_analyze_reads_a_sidecar(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(serve_files(files())) as server:
            assert run("analyze", "--sidecar", server.url, "--output", "json", "--header", "X-A: b") == 0
            assert {handler.headers["X-A"] for handler in server.requests} == {"b"}
        printed = capsys.readouterr()
        document = json.loads(printed.out)
        assert document["source"]["kind"] == "sidecar"
        assert document["findings"][0]["code"] == "workers-saturated"
        assert printed.err == ""

    @pytest.mark.parametrize(
        ("args", "error"),
        [
            (("--sidecar", "pod:8090"), "--sidecar: pod:8090: expected http://HOST[:PORT][/PATH]"),
            (("--sidecar", "http://a", "--scrape", "http://b"), "Give one input: "),
            (("--sidecar", "http://a", "--header", "x"), "--header: expected 'Name: value'."),
            (("--sidecar", "http://a", "--for", "5m"), "--for belongs to --scrape URL."),
            (("--header", "A: b"), "--header belongs to --scrape URL."),
        ],
    )
    def test_conflicting_analyze_options_exit_with_2(
        self, capsys: pytest.CaptureFixture[str], args: tuple[str, ...], error: str
    ) -> None:
        assert run("analyze", *args) == 2
        assert error in capsys.readouterr().err

    def test_missing_sidecar_exits_with_3(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(serve_files({})) as server:
            assert run("analyze", "--sidecar", server.url) == 3
        assert "status 404 Not Found" in capsys.readouterr().err
