"""scripts/system-deps.sh, with a PATH on which nothing can be installed."""

import shutil
import subprocess

import pytest

from fakes.paths import ROOT
from tests.support import find_tool

SCRIPT = ROOT / "scripts" / "system-deps.sh"


@pytest.fixture
def system_deps(tmp_path):
    """Run the script as a non-root user, with fake apt-get and sudo."""
    scripts = {"id": "echo 1000", "apt-get": "echo CALLED apt-get", "sudo": 'echo CALLED sudo "$@"', "present": ""}
    for name, script in scripts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)

    def run(*pairs, **environ):
        command = [shutil.which("bash"), SCRIPT, *pairs]
        return subprocess.check_output(command, env={"PATH": str(tmp_path), **environ}, text=True)

    return run


def test_user_gets_the_command_and_nothing_is_installed(system_deps):
    output = system_deps("present:here", "server:store", "client:store", "browser:chromium")
    assert " store chromium " in output
    assert "sudo make system-deps" in output
    assert "CALLED" not in output


def test_ci_installs_with_sudo(system_deps):
    assert system_deps("server:store", CI="true") == f"CALLED sudo {SCRIPT} server:store\n"


def test_nothing_is_installed_if_nothing_is_missing(system_deps):
    assert "CALLED" not in system_deps("present:here", CI="true")


def test_packages_are_listed_without_apt(system_deps, tmp_path):
    (tmp_path / "apt-get").unlink()
    assert system_deps("server:store", CI="true").endswith(": store\n")


def test_shellcheck_accepts_the_script():
    subprocess.run([find_tool("shellcheck"), SCRIPT], check=True)
