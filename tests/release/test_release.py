"""The release workflow, and its steps against a registry on loopback."""

import base64
import hashlib
import json
import os
import re
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

from advisor import __version__
from fakes.paths import ROOT
from fakes.waiting import until
from tests.support import FAST_GO, find_tool, skip_unless_linux

WORKFLOW = ROOT / ".github" / "workflows" / "release.yaml"
PULL_REQUESTS = WORKFLOW.with_name("test.yaml")
WEEKLY = WORKFLOW.with_name("weekly.yaml")
JOB = ROOT / "helm" / "gitops" / "pull-request" / "github-actions.yaml"
LOGIN = "releaser:$2b$04$VpmSEGbQw1sYhfjChOz7XeVFuo8QF3/oCcwa21EbcTHngFPChrp2a"  # the password is "secret"
MAKE = "make --silent --old-file tools"
Shell = Callable[..., str]


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """Run commands in a temporary checkout, without the user's logins.

    ``bin`` is first on PATH.
    """
    skip_unless_linux()  # the steps use GNU make and coreutils
    for name in ("Makefile", "release.mk", "Dockerfile", "advisor", "helm", "lab"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "CHANGELOG.md").write_text(f"## [Unreleased]\n## [{__version__}] - today\n- New.\n## [0.0.1]\n- Old.\n")
    for name in ("bin", "dist"):
        (tmp_path / name).mkdir()
    environ = {"PATH": f"{tmp_path}/bin:{ROOT}/.venv-tools/bin:{os.environ['PATH']}", "HOME": str(tmp_path), **FAST_GO}

    def run(command: str, *, fails: bool = False) -> str:
        words = ["bash", "-euc", command]
        done = subprocess.run(words, cwd=tmp_path, env=environ, capture_output=True, text=True, check=False)
        assert bool(done.returncode) == fails, done.stdout + done.stderr
        return done.stderr if fails else done.stdout

    return run


@pytest.fixture
def registry(tmp_path: Path) -> Iterator[str]:
    """The address of a registry that needs a login."""
    users, file, log = (tmp_path / name for name in ("users", "registry.yaml", "registry.log"))
    users.write_text(LOGIN)
    storage, auth = {"inmemory": {}}, {"htpasswd": {"realm": "test", "path": str(users)}}
    file.write_text(yaml.dump({"version": "0.1", "storage": storage, "auth": auth, "http": {"addr": "127.0.0.1:0"}}))
    command, listening = [find_tool("docker-registry"), "serve", file], re.compile(r'listening on ([\d.:]+)"')
    with log.open("w") as out, subprocess.Popen(command, env={}, stdout=out, stderr=out) as process:
        try:
            until(lambda: listening.search(log.read_text()))
            yield listening.findall(log.read_text())[0]
        finally:
            process.kill()


def write_program(path: Path, script: str) -> None:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def save_image(folder: Path, architecture: str) -> None:
    """Write an image with one empty layer, as ``docker save`` does."""
    (files := folder / architecture).mkdir()
    (files / "layer.tar").write_bytes(layer := bytes(1024))
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}
    (files / "config.json").write_text(json.dumps({"architecture": architecture, "os": "linux", "rootfs": rootfs}))
    (files / "manifest.json").write_text(json.dumps([{"Config": "config.json", "Layers": ["layer.tar"]}]))
    with tarfile.open(folder / "dist" / f"image-{architecture}.tar", "w") as archive:
        for path in files.iterdir():
            archive.add(path, path.name)


@pytest.mark.parametrize("path", [WORKFLOW, PULL_REQUESTS, WEEKLY, JOB], ids=lambda path: path.name)
@pytest.mark.long_except("test.yaml")
def test_workflow_passes_actionlint_and_pins_its_actions(path: Path) -> None:
    subprocess.run([find_tool("actionlint"), "-shellcheck", find_tool("shellcheck"), path], check=True)
    assert re.findall(r"uses: (?!\S+@[0-9a-f]{40} # v).*", path.read_text()) == []


def test_each_step_is_a_make_target(shell: Shell) -> None:
    targets = {f"make {line.split()[0]}" for line in shell("make help").splitlines() if line.startswith(" ")}
    jobs = yaml.safe_load(WORKFLOW.read_text())["jobs"].values()
    steps = {" ".join(step["run"].split()[:2]) for job in jobs for step in job["steps"] if "run" in step}
    assert {target for target in targets if "release-" in target} < steps < targets


@pytest.mark.parametrize(
    ("path", "command"),
    [
        (WORKFLOW, "make test-all"),
        (PULL_REQUESTS, "make test"),
        (PULL_REQUESTS, "make test-long"),
        (PULL_REQUESTS, "make coverage"),
    ],
)
def test_workflow_runs_the_tests_without_write_access(path: Path, command: str) -> None:
    workflow = yaml.safe_load(path.read_text())
    (job,) = (job for job in workflow["jobs"].values() if {"run": command} in job["steps"])
    assert job.get("permissions", workflow["permissions"]) == {"contents": "read"}


def test_release_check_needs_tag_changelog_and_registry(shell: Shell) -> None:
    check = f"{MAKE} release-check REGISTRY=127.0.0.1/team TAG=v{__version__}"
    assert "ready" in shell(check)
    assert "TAG is 'v9'" in shell(f"{check} TAG=v9", fails=True)
    assert "set REGISTRY" in shell(f"{check} REGISTRY=", fails=True)
    assert "has no part" in shell(f"echo '## [Unreleased]' > CHANGELOG.md; {check}", fails=True)


@pytest.mark.parametrize("build", [" (compiled)", ""])
def test_only_a_compiled_image_is_saved(shell: Shell, tmp_path: Path, build: str) -> None:
    """The engine is a script that records its arguments."""
    answers = {"RepoDigests": "python@sha256:1", "Architecture": "arm64", "analyze": "workers-saturated"}
    answers["--version"] = __version__ + build
    cases = "".join(f"*{word}*) echo '{answer}';; " for word, answer in answers.items())
    write_program(tmp_path / "bin" / "docker", f'echo "$@" >> calls; case "$*" in {cases} esac')
    shell(f"{MAKE} release-image", fails=not build)
    calls = (tmp_path / "calls").read_text()
    assert "--build-arg BASE_IMAGE=python@sha256:1 --build-arg COMPILER_IMAGE=python@sha256:1" in calls
    assert ("save --output dist/image-arm64.tar" in calls) == bool(build)


@pytest.mark.release
def test_published_release_can_be_installed_and_verified(shell: Shell, registry: str, tmp_path: Path) -> None:
    for tool in ("crane", "cosign", "helm"):
        find_tool(tool)
    for architecture in ("amd64", "arm64"):
        save_image(tmp_path, architecture)
    for name in ("a.whl", "a.tar.gz", "image.cdx.json"):
        (tmp_path / "dist" / name).write_text('{"bomFormat": "CycloneDX"}')
    # A local key and configuration files without services keep cosign from contacting the public Sigstore.
    shell("COSIGN_PASSWORD= cosign generate-key-pair")
    shell("cosign signing-config create --out services.json; cosign trusted-root create --out root.json")
    make = f"COSIGN_PASSWORD= {MAKE} REGISTRY={registry}/team HELM_ARGS=--plain-http"
    make += " COSIGN_ARGS='--key cosign.key --signing-config services.json --trusted-root root.json'"
    write_program(tmp_path / "bin" / "gh", 'echo "$@"; cat')
    shell(f"{make} release-push", fails=True)
    shell(f"REGISTRY_USER=releaser REGISTRY_PASSWORD=secret {make} release-login release-push release-sign")

    image, chart = (f"{registry}/team/{folder}kuberay-advisor:{__version__}" for folder in ("", "charts/"))
    index = json.loads(shell(f"crane manifest {image}"))
    assert [manifest["platform"]["architecture"] for manifest in index["manifests"]] == ["amd64", "arm64"]
    assert set(re.findall(r'image: "?([^"\s]+)', shell(f"helm template oci://{chart} --plain-http"))) == {image}
    trust = "--key cosign.pub --trusted-root root.json --insecure-ignore-tlog"
    for signed in (image, f"{image}-arm64", chart):
        shell(f"cosign verify {trust} {signed}")
    attached = json.loads(shell(f"cosign verify-attestation {trust} --type cyclonedx {image}"))
    assert json.loads(base64.b64decode(attached["payload"]))["predicate"] == {"bomFormat": "CycloneDX"}

    call, notes = shell(f"{make} release-page").splitlines()
    summed = set(re.findall(r"(\S+): OK", shell("cd dist; sha256sum --check SHA256SUMS")))
    assert set(re.findall(r"dist/(\S+)", call)) == summed | {"SHA256SUMS", "SHA256SUMS.sigstore.json"}
    assert notes == "- New."
    verify = f"cosign verify-blob {trust} --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS"
    shell(verify)
    shell(f"echo >> dist/SHA256SUMS; {verify}", fails=True)
