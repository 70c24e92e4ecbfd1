"""The watcher's login in the chart, in README's commands, in ``check`` and in an injected sidecar."""

import json
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest
import yaml

from advisor.manifests.inject.injection import inject
from advisor.manifests.inject.options import Options
from scripts.manual_pages import read_readme_installation
from tests.chart.broken_installations import SIDECAR, list_value_options
from tests.chart.broken_installations import inject as add_sidecar
from tests.chart.checked_cluster import NAMESPACE, STACK, CheckedCluster, read_kuberay, select
from tests.chart.containers import configuration, deployments, get_main_container, sidecar_settings
from tests.chart.helm import Helm, Manifest
from tests.shell_blocks import copy_commands

NO_LOGIN = {**STACK, "watcher.login.existingSecret": ""}


def find_secret(pod: Manifest, container: Manifest, file: object) -> tuple[str, str]:
    """Return the Secret and the key that a container has at a path."""
    path = Path(str(file))
    (mount,) = (mount for mount in container["volumeMounts"] if mount["mountPath"] == str(path.parent))
    (secret,) = (volume["secret"] for volume in pod["volumes"] if volume["name"] == mount["name"])
    (key,) = (item["key"] for item in secret["items"] if item["path"] == path.name)
    return secret["secretName"], key


def find_tokens(manifests: tuple[Manifest, ...], folder: Path) -> list[tuple[str, str]]:
    """Return the Secret and key that the service sends, and those that the watcher requires."""
    files = [("service", configuration(manifests, folder)[1].operators[0].sidecar.bearer_token_file)]
    watchers = deployments(manifests, "watcher")
    files += [("watcher", sidecar_settings(get_main_container(watcher)).login_token_file) for watcher in watchers]
    pods = [(deployments(manifests, name)[0]["spec"]["template"]["spec"], file) for name, file in files if file]
    return [find_secret(pod, pod["containers"][0], file) for pod, file in pods]


def list_created_secrets(commands: str) -> dict[tuple[str, str, str], str]:
    """Run commands in a shell, and return the tokens that kubectl is given, by namespace, Secret and key."""
    script = f'kubectl() {{ echo "$@"; }}\nhelm() {{ :; }}\n{commands}'
    output = subprocess.run(["sh", "-euc", script], capture_output=True, text=True, check=True).stdout
    found = re.findall(r"--namespace (\S+) create secret generic (\S+) --from-literal=(\w+)=(\w{64})$", output, re.M)
    return {(namespace, name, key): token for namespace, name, key, token in found}


@pytest.mark.parametrize(
    ("login", "expected"),
    [
        ({"existingSecret": "a", "key": "b"}, [("a", "b")] * 2),
        ({"existingSecret": "a", "key": None}, [("a", "token")] * 2),
        (None, []),
        ({}, []),
    ],
)
@pytest.mark.long
def test_service_sends_the_token_that_the_watcher_requires(helm: Helm, tmp_path: Path, login, expected) -> None:
    manifests = helm.rendered({}, [f"--set-json=watcher={json.dumps({'login': login})}"])
    assert find_tokens(manifests, tmp_path) == expected
    assert all(manifest["kind"] != "Secret" for manifest in manifests)


@pytest.mark.long
def test_readme_and_check_create_the_secret_that_they_name(helm: Helm, check, tmp_path: Path) -> None:
    (missing,) = select(check(CheckedCluster([], time.time()), code=1), "failed")
    for commands in (read_readme_installation(), missing["command"]):
        ((namespace, *secret),) = list_created_secrets(commands)
        assert namespace == NAMESPACE
        assert find_tokens(helm.rendered({}, list_value_options(commands)), tmp_path) == [tuple(secret)] * 2


@pytest.mark.parametrize("form", ["text", "markdown"])
@pytest.mark.parametrize("is_installed", [False, True])
@pytest.mark.long
def test_printed_commands_create_the_secret_and_then_run_helm(
    helm: Helm, install, check, tmp_path: Path, form: str, *, is_installed: bool
) -> None:
    cluster = install(NO_LOGIN) if is_installed else CheckedCluster([], time.time())
    creation, helm_command = copy_commands(check(cluster, code=0 if is_installed else 1, form=form), form)
    assert list(list_created_secrets(creation)) == [(NAMESPACE, "advisor-watcher", "token")]
    assert shlex.split(helm_command)[:2] == ["helm", "upgrade" if is_installed else "install"]
    manifests = helm.rendered({}, list_value_options(helm_command))
    assert find_tokens(manifests, tmp_path) == [("advisor-watcher", "token")] * 2


def test_line_break_in_an_option_does_not_become_another_command(check) -> None:
    output = check(CheckedCluster([], time.time()), "--image-registry=first\nsecond", code=1, form="text")
    (line,) = (line for line in output.splitlines() if "second" in line)
    assert shlex.split(line)[:2] == ["helm", "install"]


@pytest.mark.long
def test_check_warns_without_a_login_until_its_commands_are_run(install, check) -> None:
    (warning,) = (found for found in check(install(NO_LOGIN)) if found["is_warning"])
    assert list(list_created_secrets(warning["command"])) == [(NAMESPACE, "advisor-watcher", "token")]
    assert "WARNING" in check(install(NO_LOGIN), form="text")
    assert not any(found["is_warning"] for found in check(install(NO_LOGIN, *list_value_options(warning["command"]))))


@pytest.mark.long
def test_open_sidecar_gets_one_token_in_its_namespace_and_in_the_services(install, check) -> None:
    cluster = install({**SIDECAR, "operator.namespace": NAMESPACE}, namespace="tools")
    add_sidecar(cluster, args=["sidecar"])
    checks = check(cluster, refuse=lambda request: 403 if "prometheus-prom-0" in request.path else None)
    (warning,) = (found for found in checks if found["is_warning"])
    tokens = list_created_secrets(warning["command"])
    assert {namespace for namespace, *_ in tokens} == {NAMESPACE, "tools"}
    assert len(set(tokens.values())) == 1
    assert "--login-secret=advisor-watcher" in warning["fix"]


@pytest.mark.long
def test_notes_inject_a_sidecar_with_the_token_that_the_service_sends(helm: Helm, tmp_path: Path) -> None:
    key = "--set=watcher.login.key=bearer"
    (option,) = (word for word in shlex.split(helm.notes("sidecar", key).replace("'", "")) if "--login-secret" in word)
    options = Options(image="advisor:1", login_secret=option.rpartition("=")[2])
    pod = yaml.safe_load(inject(yaml.safe_dump(read_kuberay("Deployment")[0]), options).text)["spec"]["template"][
        "spec"
    ]
    operator, sidecar = pod["containers"]
    required = find_secret(pod, sidecar, sidecar_settings(sidecar).login_token_file)
    assert find_tokens(helm.rendered({**SIDECAR}, [key]), tmp_path) == [required]
    # The operator must neither wait for the Secret nor see it.
    (volume,) = (volume for volume in pod["volumes"] if "secret" in volume)
    assert volume["secret"]["optional"]
    assert volume["name"] not in str(operator)
