"""Static checks of the Dockerfile."""

import os
import re
import subprocess
from pathlib import Path
from typing import Final

import pytest

import advisor
from fakes.paths import ROOT
from tests.image.dockerfile import Copy, DockerfileError, Run, Stage, ignored, read_dockerfile, select_copied_files

TEXT: Final = (ROOT / "Dockerfile").read_text(encoding="utf-8")
IGNORE: Final = (ROOT / ".dockerignore").read_text(encoding="utf-8")


def image(**given: str) -> Stage:
    """The last stage."""
    return read_dockerfile(TEXT, given)[-1]


def test_base_images_are_arguments_without_registry_or_digest() -> None:
    bases = [stage.base for stage in read_dockerfile(TEXT, {})]
    assert bases == ["python:3.13-bookworm", "python:3.13-slim-bookworm", "python:3.13-slim-bookworm"]
    pinned = f"python:3.13-slim-bookworm@sha256:{'0' * 64}"
    stages = read_dockerfile(TEXT, {"BASE_IMAGE": pinned, "COMPILER_IMAGE": "other"})
    assert [stage.base for stage in stages] == ["other", pinned, pinned]
    assert re.findall(r"sha256:[0-9a-f]+", TEXT) == []
    assert "://" not in TEXT
    assert re.findall(r"^FROM \S*[.:]\S*/", TEXT, re.MULTILINE) == []
    # A syntax directive would fetch a front end from a registry.
    assert "syntax=" not in TEXT


def test_base_python_satisfies_requires_python() -> None:
    project = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    least = re.search(r'requires-python = ">=3\.(\d+)"', project)
    assert least is not None
    assert int(image().base.split(":")[1].split("-")[0].split(".")[1]) >= int(least[1])


def test_container_starts_the_program_as_non_root() -> None:
    last = image()
    assert last.user == (65532, 65532)
    assert last.entrypoint == ("/opt/kuberay-advisor/bin/kuberay-advisor",)
    assert last.command == ("--help",)
    assert last.stop_signal == "SIGTERM"
    assert last.folder == "/var/lib/kuberay-advisor"
    assert last.environ["PYTHONDONTWRITEBYTECODE"] == "1"
    assert last.environ["PATH"].startswith("/opt/kuberay-advisor/bin:")


def test_oci_labels_come_from_build_arguments() -> None:
    labels = image(VERSION="1.2.3", REVISION="abc", SOURCE="somewhere", BASE_IMAGE="base").labels
    prefix = "org.opencontainers.image."
    assert {name.removeprefix(prefix): value for name, value in labels.items()} == {
        "title": "kuberay-advisor",
        "description": "Advises on concurrency, QPS and burst of the KubeRay operator",
        "licenses": "Apache-2.0",
        "version": "1.2.3",
        "revision": "abc",
        "source": "somewhere",
        "base.name": "base",
    }


def test_every_copy_source_is_in_the_build_context() -> None:
    stages = read_dockerfile(TEXT, {})
    seen: list[str] = []
    for stage in stages:
        for step in stage.steps:
            if isinstance(step, Copy) and step.stage:
                assert step.stage in seen
            elif isinstance(step, Copy):
                assert all(select_copied_files(ROOT, source, IGNORE) for source in step.sources), step
        seen.append(stage.name)


def test_tests_and_secrets_are_outside_the_build_context() -> None:
    kept = {path for path in ("LICENSE", "NOTICE", "pyproject.toml") if not ignored(path, IGNORE)}
    assert kept == {"LICENSE", "NOTICE", "pyproject.toml"}
    for path in (
        "README.md",
        "Dockerfile",
        ".git/config",
        ".venv-test/bin/python",
        "tests/data/tls/key.pem",
        "requirements/dev.txt",
        "dist/kuberay_advisor-0.1.0.tar.gz",
        "advisor/__pycache__/errors.cpython-313.pyc",
        "advisor/service/web/old.pyo",
        ".env",
        "kubeconfig",
    ):
        assert ignored(path, IGNORE), path
    # Hatchling decides which folders go into the wheel; the files that it needs must be in the context.
    assert "advisor/py.typed" in select_copied_files(ROOT, "advisor", IGNORE)


def test_installs_are_pinned_by_hash() -> None:
    steps = [step for stage in read_dockerfile(TEXT, {}) for step in stage.steps if isinstance(step, Run)]
    installs = [part for step in steps for part in step.command.split("&&") if " install " in part and "pip" in part]
    assert len(installs) == 4
    for part in installs:
        assert "--no-deps" in part, part
        assert ("--require-hashes" in part and "--only-binary :all:" in part) or "--no-index" in part, part


def test_dockerfile_has_no_secret_variables_or_downloads() -> None:
    for stage in read_dockerfile(TEXT, {}):
        for name in (*stage.arguments, *stage.environ):
            assert re.search("TOKEN|PASSWORD|SECRET|KEY|CREDENTIAL", name) is None
    assert (
        re.search(r"\b(curl|wget|apt-get|git)\b", "\n".join(line.split("#")[0] for line in TEXT.splitlines())) is None
    )


def test_image_pins_match_the_tested_pins() -> None:
    def pins(name: str) -> set[str]:
        text = (ROOT / "requirements" / name).read_text(encoding="utf-8")
        return set(re.findall(r"^([a-z0-9-]+==[^ ;\\]+)", text, re.MULTILINE))

    assert pins("runtime.txt") <= pins("image.txt") <= pins("dev.txt")
    assert any(pin.startswith("wsproto==") for pin in pins("image.txt"))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("FROM base\nHEALTHCHECK NONE\n", "line 2: HEALTHCHECK is not known"),
        ("FROM base\nADD x /x\n", "line 2: ADD is not known"),
        ("FROM base\nUSER nobody\n", "line 2: USER nobody: wants numbers"),
        ("FROM base\nUSER 1:1\nRUN true\n", "line 3: RUN true: comes after USER"),
        ("FROM base\nRUN --mount=type=cache,target=/x true\n", "line 2: RUN --mount"),
        ("FROM base\nCOPY --chown=1 a b\n", "wants the form COPY"),
        ("FROM base\nENV a b\n", "wants the form name=value"),
        ("RUN true\n", "comes before FROM"),
        ("FROM base\nRUN a \\\n", "line 2: is continued"),
    ],
)
def test_unknown_instruction_is_rejected_with_its_line(text: str, message: str) -> None:
    with pytest.raises(DockerfileError, match=re.escape(message)):
        read_dockerfile(text, {})


def test_parser_scopes_arguments_like_docker() -> None:
    text = "ARG A=1\nFROM base:${A} AS x\nARG B=${A}\nRUN one\nARG A\nARG C=$A\nENV D=${C}${E}\nRUN two\n"
    (stage,) = read_dockerfile(text, {})
    one, two = (step for step in stage.steps if isinstance(step, Run))
    assert (stage.name, stage.base) == ("x", "base:1")
    assert one.environ == {"B": ""}
    assert two.environ == {"A": "1", "B": "", "C": "1", "D": "1"}
    (given,) = read_dockerfile(text, {"A": "2", "B": "3"})
    assert given.base == "base:2"
    assert given.arguments == {"A": "2", "B": "3", "C": "2"}


def run_make_image(folder: Path, engine: str, *args: str) -> "subprocess.CompletedProcess[str]":
    """Run `make image` with the script ``engine`` as the only working engine."""
    for name in ("docker", "podman"):
        path = folder / name
        path.write_text(f"#!/bin/sh\n{engine if name == 'podman' else 'exit 1'}\n")
        path.chmod(0o755)
    environ = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}
    command = ["make", "--silent", "--directory", str(ROOT), "image", *args]
    return subprocess.run(command, env=environ, capture_output=True, text=True, check=False)


def test_make_image_fails_without_a_running_engine(tmp_path: Path) -> None:
    done = run_make_image(tmp_path, "exit 1")
    assert done.returncode != 0
    assert re.search(r"^image: .*docker.*podman", done.stderr, re.MULTILINE)


def test_make_image_passes_version_date_and_arguments(tmp_path: Path) -> None:
    done = run_make_image(
        tmp_path, 'echo "$@" "$SOURCE_DATE_EPOCH"', "IMAGE=x/y", "IMAGE_ARGS=--build-arg BASE_IMAGE=b@sha256:0"
    )
    assert done.returncode == 0, done.stderr
    message = done.stdout.splitlines()[0]
    assert message.startswith("build ")
    for part in (
        f"--build-arg VERSION={advisor.__version__} ",
        f"--tag x/y:{advisor.__version__} ",
        " --build-arg BASE_IMAGE=b@sha256:0 . ",
    ):
        assert part in message
    when = re.search(r"SOURCE_DATE_EPOCH=(\d+) ", message)
    assert when is not None
    assert message.endswith(f" {when[1]}")
