import json
from typing import Any, Final

import pytest
import yaml

from advisor.errors import AdvisorError, InputFormatError, NothingToAnalyseError, SettingsError
from advisor.manifests.inject.injection import InjectionResult, inject, remove
from advisor.manifests.inject.options import Options, parse_mebibytes
from advisor.sidecar.settings import Settings
from tests.cli.sidecar_command import started_settings
from tests.manifests.inject.manifests import deployment
from tests.support import run

__all__ = ["started_settings"]

OPTIONS: Final = Options(image="advisor:1")
CONFIG: Final = {"command": ["/manager"], "args": ["--config=/etc/k/c.yaml"], "volumeMounts": [
    {"name": "c", "mountPath": "/etc/k"}]}  # fmt: skip
CONFIG_POD: Final = {
    "volumes": [{"name": "c", "configMap": {"name": "conf", "items": [{"key": "x", "path": "c.yaml"}]}}]
}


def inject_deployment(options: Options = OPTIONS, **changes: Any) -> tuple[InjectionResult, dict[str, Any]]:
    """Inject into a changed Deployment; return the result and the Pod spec."""
    outcome = inject(yaml.safe_dump(deployment(**changes)), options)
    return outcome, yaml.safe_load(outcome.text)["spec"]["template"]["spec"]


def get_sidecar_args(options: Options = OPTIONS, **changes: Any) -> list[str]:
    words = inject_deployment(options, **changes)[1]["containers"][-1]["args"]
    assert isinstance(words, list)
    return words


def make_configured_manifests(text: str, style: str) -> str:
    """Return a ConfigMap with a configuration file, and a Deployment using it."""
    if style in ("|", ">"):
        value = f"{style}\n" + "".join(f"    {line}\n" for line in text.splitlines())
    else:
        value = json.dumps(text) if style == '"' else f"'{text}'"
    head = f"kind: ConfigMap\nmetadata: {{name: conf}}\ndata:\n  x: {value}\n"
    if style == "json":
        head = json.dumps({"kind": "ConfigMap", "metadata": {"name": "conf"}, "data": {"x": text}})
    return f"{head}\n---\n{yaml.safe_dump(deployment(container=CONFIG, pod=CONFIG_POD))}"


class TestLog:
    @pytest.mark.parametrize(
        "args",
        [
            ["--log-file-path=/logs/a/op.log"],
            ["-log-file-path", "/logs/a/op.log", "--qps=1"],
            ["--log-file-path", "/x", "--enable-metrics", "--log-file-path=/logs/a/op.log", "", "--log-file-path=/y"],
        ],
    )
    def test_existing_log_is_mounted_through_its_deepest_volume(self, args: list[str]) -> None:
        mounts = [
            {"name": "all", "mountPath": "/"},
            {"name": "l", "mountPath": "/logs/", "subPath": "s"},
            {"name": "n", "mountPath": "/log"},
        ]
        _, pod = inject_deployment(container={"args": args, "volumeMounts": mounts})
        sidecar = pod["containers"][-1]
        assert sidecar["args"][1] == "--log-file=/logs/a/op.log"
        assert sidecar["volumeMounts"] == [{"name": "l", "mountPath": "/logs", "readOnly": True, "subPath": "s"}]
        assert pod["containers"][0]["args"] == args

    def test_log_outside_any_volume_gets_an_empty_dir(self) -> None:
        _, pod = inject_deployment(container={"args": ["--log-file-path=/a/b/c.log"]})
        assert pod["containers"][0]["volumeMounts"] == [{"name": "kuberay-logs", "mountPath": "/a/b"}]
        assert pod["volumes"] == [{"name": "kuberay-logs", "emptyDir": {}}]

    def test_log_options_apply_and_unmounted_volume_is_reused(self) -> None:
        options = Options(image="a:1", log_folder="/l", log_name="k.log")
        _, pod = inject_deployment(
            options, pod={"volumes": [{"name": "kuberay-logs", "emptyDir": {"sizeLimit": "8Gi"}}]}
        )
        assert pod["containers"][0]["args"] == ["--log-file-path=/l/k.log"]
        assert pod["volumes"] == [{"name": "kuberay-logs", "emptyDir": {"sizeLimit": "8Gi"}}]

    @pytest.mark.parametrize(
        ("changes", "says"),
        [
            ({"container": {"args": ["--log-file-path="]}}, "empty --log-file-path"),
            ({"container": {"args": ["--log-file-path=/$(POD)/x"]}}, "another container cannot resolve"),
            ({"container": {"args": ["--log-file-path=x.log"]}}, "another container cannot resolve"),
            ({"container": {"args": ["--log-file-path=/x.log"]}}, "at /"),
            ({"container": {"command": ["sh", "-c", "/manager"]}}, "started through sh -c"),
            ({"container": {"command": ["/tini", "--", "/manager"]}}, "started through /tini --"),
            (
                {"container": {"volumeMounts": [{"name": "x", "mountPath": "/var/log", "subPathExpr": "$(P)"}]}},
                "subPathExpr",
            ),
            (
                {"container": {"volumeMounts": [{"name": "x", "mountPath": "/var/log", "readOnly": True}]}},
                "which is read-only",
            ),
            ({"pod": {"volumes": [{"name": "kuberay-logs", "hostPath": {"path": "/x"}}]}}, "has the kind hostPath"),
            ({"container": {"ports": [{"containerPort": 8090}]}}, "which the watcher needs"),
            ({"container": {"ports": [{"containerPort": 1, "name": "advisor"}]}}, "which the watcher needs"),
            ({"container": {"args": ["--metrics-addr=:8090"]}}, "metrics use port 8090"),
            ({"after": [{"name": "kuberay-advisor-sidecar"}]}, "did not add"),
        ],
    )
    def test_unusable_log_setup_is_rejected(self, changes: dict[str, Any], says: str) -> None:
        with pytest.raises(SettingsError, match=says):
            inject_deployment(**changes)

    @pytest.mark.parametrize(
        ("changes", "says"),
        [
            ({"pod": {"volumes": [{"name": "kuberay-logs", "emptyDir": {"sizeLimit": "1Gi"}}]}}, "sizeLimit 1Gi"),
            ({"container": {"resources": {"limits": {"ephemeral-storage": "500M"}}}}, "ephemeral-storage 500M"),
            ({"pod": {"hostNetwork": True}}, "node's network"),
            ({"container": {"securityContext": {"runAsUser": 0}}}, "runs as root"),
            ({"container": {"args": ["--zap-log-level", "5"]}}, "controller-runtime/pull/3588"),
        ],
    )
    def test_risky_setup_is_injected_with_a_warning(self, changes: dict[str, Any], says: str) -> None:
        outcome, pod = inject_deployment(**changes)
        assert says in " ".join(outcome.warnings)
        assert pod["containers"][-1]["name"] == "kuberay-advisor-sidecar"


class TestConfiguration:
    TEXT: Final = "kind: Configuration\nqps: 100\nlogFileEncoder: json\n"

    @pytest.mark.parametrize("style", ["|", '"', "json"])
    def test_log_path_is_added_to_the_configuration_file(self, style: str) -> None:
        """With a configuration file, the operator ignores its flags."""
        text = make_configured_manifests(self.TEXT, style)
        outcome = inject(text, OPTIONS)
        first, second = yaml.safe_load_all(outcome.text)
        wanted = 'kind: Configuration\nlogFile: "/var/log/kuberay/operator.log"\nqps: 100\nlogFileEncoder: json\n'
        assert first["data"]["x"] == wanted
        assert second["spec"]["template"]["spec"]["containers"][0]["args"] == ["--config=/etc/k/c.yaml"]
        assert remove(outcome.text, OPTIONS).text == text

    def test_log_path_of_the_configuration_file_is_used(self) -> None:
        text = make_configured_manifests("kind: Configuration\nlogFile: /etc/k/a.log\n", "|")
        with pytest.raises(SettingsError, match="which is read-only"):
            inject(text, OPTIONS)
        outcome = inject(text.replace("/etc/k/a.log", "/z/a.log"), OPTIONS)
        assert "--log-file=/z/a.log" in outcome.text

    @pytest.mark.parametrize(
        ("text", "style", "says"),
        [
            ("kind: Configuration\n", ">", "folded"),
            ("{kind: Configuration}", "'", "block style"),
            ("a: [\n", "|", "ConfigMap conf, x: .*YAML"),
            ("- a\n", "|", "not a configuration"),
        ],
    )
    def test_uneditable_configuration_file_is_rejected(self, text: str, style: str, says: str) -> None:
        with pytest.raises(InputFormatError, match=says):
            inject(make_configured_manifests(text, style), OPTIONS)

    def test_absent_configuration_file_needs_log_options(self) -> None:
        text = yaml.safe_dump(deployment(container=CONFIG, pod=CONFIG_POD))
        with pytest.raises(InputFormatError, match=r"logging\.baseDir"):
            inject(text, OPTIONS)
        outcome = inject(text, Options(image="a:1", log_folder="/l", log_name="k.log"))
        assert "--log-file=/l/k.log" in outcome.text
        assert "from --log-dir" in outcome.warnings[0]

    def test_deployment_without_its_config_map_warns_on_remove_and_fails_on_inject(self) -> None:
        live = inject(make_configured_manifests(self.TEXT, "|"), OPTIONS).text.partition("---\n")[2]
        assert "keeps it" in remove(live, OPTIONS).warnings[0]
        with pytest.raises(InputFormatError, match="not in the input"):
            inject(live, OPTIONS)


BY_HAND: Final = """\
# Written by hand.
apiVersion: apps/v1
kind: &kind Deployment
metadata: {name: &name kuberay-operator, labels: {app.kubernetes.io/component: *name}}
spec:
    template:
        spec:
            containers:
            -   # first
                name: proxy
                args:
                - |
                  a\tb

                  c

            # the operator
            -
                name: kuberay-operator
                command: [ /manager ]   # as built
                args: [--qps=100,   # not the default
                       --burst=200
                      ]
                env:
                -
                    name: A
                    value:
            # that was all
...
"""


class TestByHand:
    def test_irregular_yaml_is_injected_and_restored(self) -> None:
        outcome = inject(BY_HAND, OPTIONS)
        (after,) = yaml.safe_load_all(outcome.text)
        pod = after["spec"]["template"]["spec"]
        assert [container["name"] for container in pod["containers"]] == [
            "proxy",
            "kuberay-operator",
            "kuberay-advisor-sidecar",
        ]
        assert pod["containers"][0]["args"] == ["a\tb\n\nc\n"]
        assert pod["containers"][1]["args"] == [f"--log-file-path={OPTIONS.log_path}", "--qps=100", "--burst=200"]
        assert {"                env:", "            # that was all"} <= set(outcome.text.splitlines())
        assert remove(outcome.text, OPTIONS).text == BY_HAND

    def test_result_is_the_same_without_libyaml(self, monkeypatch: pytest.MonkeyPatch) -> None:
        wanted = inject(BY_HAND.replace("\t", " "), OPTIONS).text
        monkeypatch.setattr("advisor.manifests.yaml_tree.LOADER", yaml.SafeLoader)
        assert inject(BY_HAND.replace("\t", " "), OPTIONS).text == wanted

    def test_reformatted_sidecar_can_be_removed(self) -> None:
        text = inject(BY_HAND, OPTIONS).text
        moved = text.replace("- name: kuberay-advisor-sidecar", "-\n              name: kuberay-advisor-sidecar")
        assert moved != text
        assert remove(moved, OPTIONS).text == BY_HAND


class TestOperatorSelection:
    def test_name_or_namespace_selects_among_several_deployments(self) -> None:
        one, two = deployment(), deployment()
        two["metadata"] = {"name": "second", "namespace": "n"}
        text = yaml.safe_dump_all([one, two])
        with pytest.raises(SettingsError, match=r"2 Deployments.* kuberay-operator, n/second"):
            inject(text, OPTIONS)
        for options in (Options(image="a:1", name="second"), Options(image="a:1", namespace="n")):
            assert inject(text, options).title == "n/second"
        with pytest.raises(NothingToAnalyseError, match="no Deployment x/second"):
            inject(text, Options(image="a:1", name="second", namespace="x"))

    @pytest.mark.parametrize(
        "image", ["host:5000/a/kuberay/operator@sha256:0", "b/kuberay-operator", "kuberay/operator:1"]
    )
    def test_operator_is_recognised_by_image(self, image: str) -> None:
        manifest = deployment(
            container={"name": "manager", "image": image}, after=[{"name": "proxy", "image": "proxy"}]
        )
        manifest["spec"]["template"]["metadata"] = {}
        assert inject(yaml.safe_dump(manifest), OPTIONS).changed

    def test_ambiguous_or_unknown_container_is_rejected(self) -> None:
        changes: dict[str, Any] = {"container": {"name": "a", "image": "x"}, "after": [{"name": "b"}]}
        with pytest.raises(SettingsError, match=r"container.* a, b\b"):
            inject_deployment(**changes)
        with pytest.raises(SettingsError, match="no container c"):
            inject_deployment(Options(image="a:1", container="c"), **changes)
        assert inject_deployment(Options(image="a:1", container="a"), **changes)[1]["containers"][0]["volumeMounts"]

    @pytest.mark.parametrize(
        ("old", "new", "says"),
        [
            ("containers:", "containers: []\n      other:", "no containers"),
            ("    spec:", "    other:", r"no spec\.template\.spec"),
            ("command:", "command: [x]\n        command:", "a duplicate key 'command'"),
            ("containers:", "containers:\n      - text", "item in containers .* is not a container"),
            ("containers:", "volumes: text\n      containers:", r"volumes in line \d+ must be a list"),
            ("- command:", "- <<: {a: b}\n        command:", "merges keys"),
        ],
    )
    def test_malformed_deployment_is_rejected(self, old: str, new: str, says: str) -> None:
        text = yaml.safe_dump(deployment())
        assert old in text
        with pytest.raises(InputFormatError, match=says):
            inject(text.replace(old, new, 1), OPTIONS)

    def test_yaml_anchor_or_alias_in_edited_part_is_rejected(self) -> None:
        text = yaml.safe_dump(deployment(container={"args": ["--qps=1"]})).replace("args:", "args: &a")
        with pytest.raises(InputFormatError, match="would change with it"):
            inject(f"{text}other: *a\n", OPTIONS)
        with pytest.raises(InputFormatError, match="is a YAML alias"):
            inject(yaml.safe_dump(deployment()).replace("spec:\n  replicas", "x: &x {}\nspec:\n  replicas").replace(
                "command:\n        - /manager", "args: *x"), OPTIONS)  # fmt: skip

    @pytest.mark.parametrize("record", ["{", '{"version":2,"container":"kuberay-operator","list":"containers"}'])
    def test_damaged_annotation_is_rejected(self, record: str) -> None:
        template = {"metadata": {"annotations": {"kuberay-advisor/sidecar": record}}}
        manifest = deployment(template=template)
        with pytest.raises(InputFormatError, match="kuberay-advisor/sidecar"):
            remove(yaml.safe_dump(manifest), OPTIONS)


class TestSidecar:
    def test_sidecar_command_accepts_the_injected_arguments(self, started_settings: list[Settings]) -> None:
        container = {
            "args": ["--metrics-addr", "10.0.0.1:9999", "--watch-namespace=a, b"],
            "resources": {"limits": {"cpu": "1.5"}},
        }
        options = Options(image="a:1", port=9000, memory="96Mi", arguments=("--keys=5",))
        assert run(*get_sidecar_args(options, container=container)) == 0
        (settings,) = started_settings
        assert str(settings.log_file) == "/var/log/kuberay/operator.log"
        assert settings.operator_metrics == "http://10.0.0.1:9999/metrics"
        assert settings.operator_cpu_limit_cores == 1.5
        assert settings.namespaces == ("a", "b")
        assert (settings.port, settings.memory_limit_bytes, settings.keys) == (9000, 64 << 20, 5)

    def test_disabled_metrics_pass_no_address(self) -> None:
        assert "--operator-metrics" not in " ".join(get_sidecar_args(container={"args": ["--metrics-addr=0"]}))

    def test_sidecar_runs_as_the_operators_user(self) -> None:
        context = {"runAsUser": 1000, "runAsGroup": 2000}
        own = inject_deployment(container={"securityContext": context})[1]["containers"][-1]["securityContext"]
        assert (own["runAsUser"], own["runAsGroup"], own["runAsNonRoot"]) == (1000, 2000, True)
        root = inject_deployment(pod={"securityContext": {"runAsUser": 0}})[1]["containers"][-1]["securityContext"]
        assert "runAsNonRoot" not in root

    def test_native_sidecar_is_a_restartable_init_container(self) -> None:
        _, pod = inject_deployment(Options(image="a:1", native=True), pod={"initContainers": [{"name": "i"}]})
        assert [container.get("restartPolicy") for container in pod["initContainers"]] == [None, "Always"]
        assert len(pod["containers"]) == 1

    def test_sidecar_has_no_probes_and_requests_equal_limits(self) -> None:
        sidecar = inject_deployment()[1]["containers"][-1]
        assert not {"readinessProbe", "livenessProbe", "startupProbe", "lifecycle"} & sidecar.keys()
        assert sidecar["resources"]["limits"] == sidecar["resources"]["requests"]

    @pytest.mark.parametrize(
        "wrong",
        [
            {"image": ""},
            {"image": "a b"},
            {"port": 0},
            {"cpu": "0"},
            {"cpu": "1x"},
            {"memory": "10Mi"},
            {"memory": ""},
            {"log_folder": "logs"},
            {"log_folder": "/a/../b"},
            {"log_name": "a/b"},
            {"login_secret": ""},
            {"login_secret": "Upper"},
            {"login_secret": "a/../b"},
        ],
    )
    def test_invalid_option_is_rejected_by_name(self, wrong: dict[str, Any]) -> None:
        with pytest.raises(SettingsError) as caught:
            Options(**{"image": "a:1"} | wrong)
        assert caught.value.where.startswith("--")

    def test_kubernetes_quantities_are_parsed(self) -> None:
        assert [parse_mebibytes(text) for text in ("1Gi", "1048576", "1024Ki", "x")] == [1024.0, 1.0, 1.0, None]


def test_malformed_manifest_raises_only_advisor_errors() -> None:
    base = yaml.safe_dump(deployment(container={"args": ["a"], "volumeMounts": [{"name": "a", "mountPath": "/a"}]}))
    for old in ("args:", "volumeMounts:", "containers:", "metadata:", "labels:", "name: kuberay-operator", "spec:"):
        for new in ("x: 1\n", f"{old} 5 #", f"{old} [[]] #", f"{old} {{}} #"):
            try:
                inject(base.replace(old, new), OPTIONS)
            except AdvisorError:
                continue
