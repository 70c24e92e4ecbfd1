"""Profiles of other operators on the command line."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from advisor.knowledge.profiles import PROFILES
from fakes.http.servers import sequence, serving, snapshots
from fakes.paths import ROOT
from scripts.manual_pages import read_example
from tests.messages import Mentions
from tests.support import Golden, run

EXAMPLE = ROOT / "advisor" / "examples" / "other-operator"
KUBERAY = ROOT / "advisor" / "examples" / "saturated-one-worker"
KUBERAY_TERMS = re.compile(r"Ray|raycluster|rayjob|--qps|--burst|--reconcile-concurrency|kuberay-operator|kuberay_")
FLUX = """
operator: {name: kustomize-controller}
controllers:
  kustomization:
    max_concurrent_reconciles: 4
    utilisation: 1.0
    depth_mean: 40
    depth_max: 80
    reconciles_per_second: 2.0
    queue_wait_seconds_mean: 20
    reconcile_seconds_mean: 2.0
    error_ratio: 0.0
client: {qps: 50, burst: 100, requests_per_second: 10, limiter_wait_seconds_mean: 0.0, request_seconds_mean: 0.03}
"""


def write_facts(folder: Path, text: str = FLUX) -> str:
    path = folder / "operator.facts.yaml"
    path.write_text(text, encoding="utf-8")
    return str(path)


def report(capsys: pytest.CaptureFixture[str], *args: str) -> Any:
    assert run("analyze", *args, "--output", "json") == 0
    return json.loads(capsys.readouterr().out)


class TestProfiles:
    def test_profiles_are_listed_as_text_and_json(self, capsys: pytest.CaptureFixture[str]) -> None:
        assert run("profiles") == 0
        assert [line.split()[0] for line in capsys.readouterr().out.splitlines()] == [
            profile.name for profile in PROFILES
        ]
        assert run("profiles", "--output", "json") == 0
        assert len(json.loads(capsys.readouterr().out)) == len(PROFILES)

    def test_builtin_profile_matches_golden(self, capsys: pytest.CaptureFixture[str], golden: Golden) -> None:
        assert run("profiles", "flux") == 0
        golden.check("cli/profile-flux.txt", capsys.readouterr().out)

    def test_custom_profile_matches_golden(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str], golden: Golden
    ) -> None:
        text = """
name: mine
title: Mine
summary: Ours.
recognised_by: {series: [mine_*]}
concurrency: {flags: {a: --a-workers}, helm_value: a.workers, defaults: [{value: 3, source: s, controller: a}]}
qps: {variable: QPS, defaults: [{value: -1, source: s, since: "2.0"}]}
burst: {field: burst}
controllers: [{name: a, workers: 2, source: s}, {name: b, external_calls: true, source: s}, {name: c, source: s}]
lease: mine
deployment: mine
"""
        assert run("profiles", write_facts(tmp_path, text)) == 0
        golden.check("cli/profile-own.txt", capsys.readouterr().out)

    def test_unknown_profile_and_auto_exit_with_2(self, capsys: pytest.CaptureFixture[str]) -> None:
        assert run("profiles", "nope") == 2
        assert "there is no profile 'nope'" in capsys.readouterr().err
        assert run("profiles", "auto") == 2
        assert "leaves the choice open" in capsys.readouterr().err


class TestReports:
    def test_report_on_unknown_operator_matches_golden(
        self, capsys: pytest.CaptureFixture[str], golden: Golden
    ) -> None:
        assert run("analyze", "--recording", str(EXAMPLE)) == 0
        golden.check("report/other-operator.txt", capsys.readouterr().out)

    def test_report_on_flux_matches_golden(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str], golden: Golden
    ) -> None:
        assert run("analyze", "--facts", write_facts(tmp_path)) == 0
        golden.check("report/flux.txt", capsys.readouterr().out)

    @pytest.mark.parametrize(
        "form", [("--verbose",), ("--output", "json"), ("--output", "markdown"), ("--output", "html")]
    )
    @pytest.mark.parametrize("kind", ["recording", "facts"])
    @pytest.mark.long_except("facts-form3")
    def test_no_format_mentions_kuberay(
        self, form: tuple[str, ...], kind: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        given = str(EXAMPLE) if kind == "recording" else write_facts(tmp_path)
        assert run("analyze", f"--{kind}", given, *form) == 0
        assert KUBERAY_TERMS.findall(capsys.readouterr().out) == []

    @pytest.mark.parametrize("profile", ["generic", "kueue"])
    @pytest.mark.long
    def test_chosen_profile_overrides_recognition(self, profile: str, capsys: pytest.CaptureFixture[str]) -> None:
        found = report(capsys, "--recording", str(KUBERAY), "--profile", profile)
        assert found["profile"]["name"] == profile
        assert found["profile"]["why"] == "it was chosen"
        assert found["settings"]["version"] is None
        assert not any(prediction["simulated"] for prediction in found["predictions"])
        assert {patch["kind"] for patch in found["advice"]["patches"]} == {"words"}

    @pytest.mark.long
    def test_kuberay_is_recognised(self, capsys: pytest.CaptureFixture[str]) -> None:
        found = report(capsys, "--recording", str(KUBERAY), "--profile", "auto")
        assert found["profile"] == {
            "name": "kuberay",
            "title": "KubeRay",
            "why": Mentions("raycluster, rayjob, rayservice"),
            "is_assumed": False,
        }

    def test_custom_profile_supplies_flags_and_defaults(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        profile = tmp_path / "own.yaml"
        profile.write_text(read_example("formats", "profile"), encoding="utf-8")
        args = "manager --kube-api-qps=40 --max-concurrent-reconciles=2"
        found = report(capsys, "--recording", str(EXAMPLE), "--profile", str(profile), "--args", args)
        settings = found["settings"]
        assert (settings["qps"]["value"], settings["qps"]["detail"]) == (40, "--kube-api-qps")
        assert (settings["burst"]["value"], settings["burst"]["source"]) == (30, "version_default")
        assert found["findings"][0]["code"] == "setting-not-applied"
        figure = found["figures"]["controllers.database.configured_concurrency"]
        assert (figure["value"], figure["origin"].startswith("--max-concurrent-reconciles")) == (2, True)
        assert "controllers.restore.configured_concurrency" not in found["figures"]

    @pytest.mark.usefixtures("instant_scrapes")
    def test_scraped_unknown_operator_gets_generic_profile(self, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(sequence(snapshots(EXAMPLE)[4:])) as server:
            args = ("--scrape", server.url, "--for", "1s", "--interval", "200ms")
            found = report(capsys, *args)
            assert found["profile"]["name"] == "generic"
            assert found["operator"] == "controller-runtime"
            assert report(capsys, *args, "--profile", "spark-operator")["operator"] == "spark-operator"

    @pytest.mark.parametrize(
        ("operator", "name", "why"),
        [
            ("{name: rook}", "flux", "by its controllers kustomization"),
            ("{profile: kueue}", "kueue", "the facts say so"),
            ("{version: '1.7.0'}", "flux", "by its controllers kustomization"),
        ],
    )
    def test_facts_select_the_profile(
        self, operator: str, name: str, why: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        text = FLUX.replace("{name: kustomize-controller}", operator)
        found = report(capsys, "--facts", write_facts(tmp_path, text))["profile"]
        assert (found["name"], found["why"]) == (name, why)
        assert (
            report(capsys, "--facts", write_facts(tmp_path, text), "--profile", "generic")["profile"]["name"]
            == "generic"
        )

    def test_facts_cannot_name_a_profile_file(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        text = FLUX.replace("{name: kustomize-controller}", "{profile: ./own.yaml}")
        assert run("analyze", "--facts", write_facts(tmp_path, text)) == 3
        assert "there is no profile './own.yaml'" in (printed := capsys.readouterr().err)
        assert "`$.operator.profile`" in printed


class TestOtherCommands:
    @pytest.mark.long
    def test_whatif_of_other_operator_exits_with_4(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        assert run("whatif", "--recording", str(EXAMPLE)) == 4
        assert capsys.readouterr().err == Mentions("only KubeRay's ... simulated")
        assert run("whatif", "--recording", str(KUBERAY), "--profile", "flux") == 4
        assert "Flux operator" in capsys.readouterr().err
        assert run("whatif", "--facts", write_facts(tmp_path), "--profile", "flux") == 4
        assert "Flux operator" in capsys.readouterr().err

    @pytest.mark.long
    def test_comparison_of_other_operators_has_no_kuberay_terms(
        self, tmp_path: Path, capsys: pytest.CaptureFixture[str]
    ) -> None:
        for form in ("text", "markdown", "html", "json"):
            assert run("compare", str(EXAMPLE), str(EXAMPLE), "--output", form) == 0
            assert KUBERAY_TERMS.findall(capsys.readouterr().out) == []
        assert (
            run("compare", write_facts(tmp_path), write_facts(tmp_path), "--profile", "kueue", "--output", "markdown")
            == 0
        )
        assert capsys.readouterr().out.startswith("## kustomize-controller operator before and after: ")

    @pytest.mark.usefixtures("instant_scrapes")
    def test_recording_stores_the_chosen_profile(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        with serving(sequence(snapshots(EXAMPLE)[4:])) as server:
            scrape = ("record", "--scrape", server.url, "--for", "1s", "--interval", "200ms")
            assert run(*scrape, "--out", str(tmp_path / "chosen"), "--profile", "cert-manager") == 0
            assert run(*scrape, "--out", str(tmp_path / "seen")) == 0
        capsys.readouterr()
        assert report(capsys, "--recording", str(tmp_path / "chosen"))["profile"] == {
            "name": "cert-manager",
            "title": "cert-manager",
            "why": "the recording says so",
            "is_assumed": False,
        }
        assert report(capsys, "--recording", str(tmp_path / "seen"))["profile"]["name"] == "generic"

    @pytest.mark.long
    def test_fleet_file_selects_profiles(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        (tmp_path / "own.yaml").write_text("name: own\ntitle: Own\nsummary: Ours.\n", encoding="utf-8")
        fleet = tmp_path / "fleet.yaml"
        fleet.write_text(
            f"defaults: {{profile: kueue}}\noperators:\n- {{name: a, recording: '{EXAMPLE}'}}\n"
            f"- {{name: b, recording: '{EXAMPLE}', profile: own.yaml}}\n"
            f"- {{name: c, facts: '{write_facts(tmp_path)}'}}\n",
            encoding="utf-8",
        )
        out = tmp_path / "out"
        assert run("analyze", "--fleet", str(fleet), "--out", str(out), "--jobs", "1") == 0
        names = {name: json.loads((out / f"{name}.json").read_text("utf-8"))["profile"]["name"] for name in "abc"}
        assert names == {"a": "kueue", "b": "own", "c": "kueue"}
        fleet.write_text(f"operators:\n- {{name: a, recording: '{EXAMPLE}', profile: nope}}\n", encoding="utf-8")
        capsys.readouterr()
        assert run("analyze", "--fleet", str(fleet), "--out", str(out)) == 3
        assert "`$.operators[0].profile`" in capsys.readouterr().err
