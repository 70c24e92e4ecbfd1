"""The Dockerfile's steps, run on this machine through `rootfs`, and the resulting program."""

import json
import os
import shutil
import signal
import stat
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

import advisor
from fakes.http.servers import answer, serving
from fakes.paths import ROOT
from fakes.waiting import until
from tests.image.dockerfile import Stage, read_dockerfile
from tests.image.rootfs import Machine, base_python, find_skip_reason
from tests.served import OPERATOR_METRICS, get, read_port

# The first test waits for the build.
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(find_skip_reason()), reason=find_skip_reason() or "can be followed here"),
    pytest.mark.timeout(900),
]

VOLUME: Final = "/var/lib/kuberay-advisor"
_MEMORY: Final = Path("/dev/shm")


@dataclass(frozen=True, slots=True)
class Built:
    """The built image: its last stage and the machine that runs it."""

    machine: Machine
    stage: Stage

    @property
    def environment(self) -> Path:
        return self.machine.layer(self.stage) / "opt" / "kuberay-advisor"

    def command(self, *words: str) -> tuple[list[str], dict[str, str]]:
        """Return the command and environment for the entry point with these arguments."""
        return self.machine.started(self.stage, [*self.stage.entrypoint, *words], VOLUME)

    def run(self, *words: str, entry: Sequence[str] | None = None) -> "subprocess.CompletedProcess[str]":
        """Run the entry point, or ``entry`` instead, and wait for it."""
        entry = self.stage.entrypoint if entry is None else entry
        command, environ = self.machine.started(self.stage, [*entry, *words], VOLUME)
        return subprocess.run(command, env=environ, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def built() -> Iterator[Built]:
    """Build all stages once, passing the version as `make image` does."""
    arguments = {"VERSION": advisor.__version__, "MYPYC_OPT_LEVEL": "0"}
    stages = read_dockerfile((ROOT / "Dockerfile").read_text(encoding="utf-8"), arguments)
    release = stages[-1].base.split(":")[1].split("-")[0]
    # Some 130 MiB of small files, quicker in memory.
    folder = Path(tempfile.mkdtemp(prefix="kuberay-advisor-image-", dir=_MEMORY if _MEMORY.is_dir() else None))
    patterns = (ROOT / ".dockerignore").read_text(encoding="utf-8")
    machine = Machine(folder, base_python(release), ROOT, patterns)
    try:
        if reason := machine.find_overlay_problem():
            pytest.skip(reason)
        machine.build(stages)
        yield Built(machine, stages[-1])
    finally:
        shutil.rmtree(folder)


def test_compiled_program_starts_on_a_read_only_root(built: Built) -> None:
    done = built.run("--version")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == f"kuberay-advisor, version {advisor.__version__} (compiled)\n"


def test_process_is_unprivileged_and_writes_only_to_tmp_and_volume(built: Built) -> None:
    look = (
        "import json, os, sys\n"
        "def refused(path):\n"
        "    try: open(path, 'w').close()\n"
        "    except OSError as error: return type(error).__name__ + ' ' + str(error.errno)\n"
        "    return ''\n"
        "status = dict(line.split(':', 1) for line in open('/proc/self/status'))\n"
        "print(json.dumps([os.getuid(), os.getgid(), os.getgroups(), int(status['CapEff'], 16), os.getcwd(),\n"
        "  refused('/etc/x'), refused(sys.prefix + '/x'), refused('/tmp/x'), refused('x'), sorted(os.environ)]))\n"
    )
    done = built.run("-c", look, entry=("/opt/kuberay-advisor/bin/python",))
    uid, gid, groups, rights, folder, etc, own, temporary, volume, environ = json.loads(done.stdout)
    assert (uid, gid, groups, rights, folder) == (65532, 65532, [], 0, VOLUME)
    assert (etc, own) == ("OSError 30", "OSError 30")
    assert (temporary, volume) == ("", "")
    # The shell that changes to WORKDIR sets PWD and the like.
    assert set(environ) - {"PWD", "OLDPWD", "SHLVL", "_"} == set(built.stage.environ)


def test_extras_are_installed_and_example_is_analysed(built: Built) -> None:
    assert "--log-pod" in built.run("sidecar", "--help").stdout
    found = built.run(
        "-c",
        "import advisor.sources.kubernetes.api.transport, truststore, wsproto, advisor.service.mcp.server",
        entry=("/opt/kuberay-advisor/bin/python",),
    )
    assert found.stderr == ""
    (example,) = built.environment.glob("lib/python3.*/site-packages/advisor/examples/saturated-one-worker")
    done = built.run("analyze", "--recording", f"/{example.relative_to(built.machine.layer(built.stage))}")
    assert done.returncode == 0, done.stderr
    assert "--reconcile-concurrency from 1 to" in done.stdout


def test_service_answers_probes_and_exits_on_stop_signal(built: Built, tmp_path: Path) -> None:
    with serving(answer(OPERATOR_METRICS)) as operator:
        store = f"{VOLUME}/history.db"
        args = ("--listen-port", "0", "--store-path", store, "--scrape", operator.url, "--schedule-interval", "1s")
        command, environ = built.command("serve", *args)
        log = tmp_path / "log"
        with log.open("w") as file, subprocess.Popen(command, env=environ, stderr=file, text=True) as process:
            try:
                until(lambda: read_port(log) or process.poll() is not None)
                port = read_port(log)
                assert port is not None, log.read_text()
                assert get(port, "/healthz")[0] == 200
                assert get(port, "/readyz")[0] == 200
                assert "kuberay" in get(port, "/")[1]
                process.send_signal(signal.Signals[built.stage.stop_signal])
                assert process.wait(30.0) == 0
            finally:
                process.kill()


def test_image_has_package_and_licence_but_no_build_tools(built: Built) -> None:
    for module in ("pip", "ensurepip", "setuptools", "hatchling", "build", "mypyc"):
        for python in ("/opt/kuberay-advisor/bin/python", "/usr/local/bin/python3"):
            assert "No module named" in built.run("-I", "-c", f"import {module}", entry=(python,)).stderr, module
    names = {path.name for path in (built.environment / "bin").iterdir()}
    assert not any(name.startswith("pip") for name in names)
    (packages,) = built.environment.glob("lib/python3.*/site-packages")
    files = {
        path.relative_to(packages).as_posix()
        for path in (packages / "advisor").rglob("*")
        if path.is_file() and path.suffix not in (".pyc", ".so")
    }
    # Caches that tools leave in the source tree are not part of the package.
    wanted = {
        path.relative_to(ROOT).as_posix()
        for path in (ROOT / "advisor").rglob("*")
        if path.is_file() and "__pycache__" not in path.parts
    }
    pages = (path for path in (ROOT / "docs").rglob("*.md") if path.parent.name != "validation")
    manual = {f"advisor/{path.relative_to(ROOT).as_posix()}" for path in pages}
    assert files == wanted | manual
    assert sorted(path.name for path in packages.glob("kuberay_advisor-*.dist-info/licenses/*")) == [
        "LICENSE",
        "NOTICE",
    ]


def test_every_module_has_hash_based_bytecode(built: Built) -> None:
    """Bytecode with a timestamp would differ between builds."""
    (packages,) = built.environment.glob("lib/python3.*/site-packages")
    compiled = list((packages / "advisor").rglob("*.pyc"))
    assert len(compiled) == len(list((packages / "advisor").rglob("*.py")))
    # The second word holds the flags: 1 means hash-based and unchecked (PEP 552).
    assert {path.read_bytes()[4:8] for path in compiled} == {(1).to_bytes(4, "little")}


def test_only_root_can_change_the_environment(built: Built) -> None:
    wrong = [
        path
        for path in built.environment.rglob("*")
        if not path.is_symlink() and (path.stat().st_uid != 0 or path.stat().st_mode & (stat.S_IWOTH | stat.S_IWGRP))
    ]
    assert wrong == []
    volume = (built.machine.layer(built.stage) / VOLUME.lstrip("/")).stat()
    assert (volume.st_uid, volume.st_gid, stat.S_IMODE(volume.st_mode)) == (65532, 0, 0o770)


def test_build_leaves_no_mounts(built: Built) -> None:
    assert str(built.machine.layer(built.stage).parent) not in Path("/proc/self/mounts").read_text(encoding="utf-8")
    assert not os.path.ismount(built.machine.layer(built.stage).parent / "mount")
