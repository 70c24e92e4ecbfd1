import importlib
import importlib.metadata
import os
import re
import sys
import tarfile
import tomllib
import zipfile
from pathlib import Path

import pytest

import advisor
from advisor.cli.manual import split_sections
from fakes.paths import ROOT
from scripts.licences import packages

needs_wheel = pytest.mark.skipif(
    os.environ.get("ADVISOR_EXPECT_WHEEL") != "1", reason="looks at the installed wheel, which `make unit` installs"
)


def source_files(folder: str) -> set[str]:
    """Return a source folder's files, as paths relative to the repository."""
    return {
        path.relative_to(ROOT).as_posix()
        for path in (ROOT / folder).rglob("*")
        if path.is_file() and not {"__pycache__", "node_modules"} & set(path.parts)
    }


def only_in_dist(pattern: str) -> Path:
    """Return the only file in dist/ that matches the pattern."""
    (path,) = (ROOT / "dist").glob(pattern)
    return path


@needs_wheel
def test_tests_run_against_the_installed_wheel() -> None:
    imported = Path(advisor.__file__).resolve()
    assert "site-packages" in imported.parts
    assert not imported.is_relative_to(ROOT / "advisor")


@needs_wheel
def test_wheel_holds_every_file_of_the_package_and_nothing_else() -> None:
    with zipfile.ZipFile(only_in_dist("*.whl")) as wheel:
        shipped = {name for name in wheel.namelist() if ".dist-info/" not in name}
    manual = {f"advisor/{name}" for name in source_files("docs") if name.endswith(".md")}
    manual -= {f"advisor/{name}" for name in source_files("docs/validation")}
    assert shipped == source_files("advisor") | manual
    assert "advisor/py.typed" in shipped


@needs_wheel
@pytest.mark.long
def test_sdist_holds_tests_and_docs() -> None:
    with tarfile.open(only_in_dist("*.tar.gz")) as sdist:
        shipped = {name.split("/", 1)[1] for name in sdist.getnames()}
    wanted = {"LICENSE", "NOTICE", "Makefile", "conftest.py", "pyproject.toml", "requirements/dev.txt"}
    for folder in ("advisor", "docs", "fakes", "lab", "tests"):
        wanted |= source_files(folder)
    assert wanted - shipped == set()


@needs_wheel
def test_wheel_includes_licence_notice_and_vendored_licence() -> None:
    with zipfile.ZipFile(only_in_dist("*.whl")) as wheel:
        licences = {name.rpartition("/")[2] for name in wheel.namelist() if ".dist-info/licenses/" in name}
        assert "advisor/service/web/static/vendor/uplot/LICENSE" in wheel.namelist()
    assert licences == {"LICENSE", "NOTICE"}


@needs_wheel
def test_metadata_has_version_licence_and_python_requirement() -> None:
    metadata = importlib.metadata.metadata("kuberay-advisor")
    assert metadata["Version"] == advisor.__version__
    assert metadata["License-Expression"] == "Apache-2.0"
    assert metadata["Requires-Python"] == ">=3.11"


@needs_wheel
def test_command_is_installed() -> None:
    (script,) = importlib.metadata.entry_points(group="console_scripts", name="kuberay-advisor")
    assert script.value == "advisor.cli:main"
    assert callable(script.load())
    assert os.access(Path(sys.executable).parent / "kuberay-advisor", os.X_OK)


def test_changelog_has_current_version_or_unreleased_section() -> None:
    text = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    assert "## [Unreleased]" in text or f"## [{advisor.__version__}]" in text


def package_names() -> list[str]:
    """Import names of the package and of every package under it."""
    inits = (ROOT / "advisor").rglob("__init__.py")
    return sorted(".".join(path.parent.relative_to(ROOT).parts) for path in inits)


@pytest.mark.parametrize("name", package_names())
@pytest.mark.filterwarnings("ignore:advisor:DeprecationWarning")  # __all__ also lists deprecated names
def test_public_names_exist(name: str) -> None:
    module = importlib.import_module(name)
    names = list(getattr(module, "__all__", []))
    assert len(names) == len(set(names))
    assert [attribute for attribute in names if not hasattr(module, attribute)] == []


def test_each_direct_dependency_is_explained_in_contributing() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    lines = [
        *project["dependencies"],
        *(requirement for extra in project["optional-dependencies"].values() for requirement in extra),
    ]
    lines += [path.read_text(encoding="utf-8") for path in (ROOT / "requirements").glob("*.in")]
    direct = set(re.findall(r"^\w[\w-]*", "\n".join(lines), re.MULTILINE)) | {name for name, _, _ in packages()}
    table = split_sections((ROOT / "CONTRIBUTING.md").read_text(encoding="utf-8"))["dependencies"]
    cells = " ".join(re.findall(r"^\| (`.+?`) \|", table, re.MULTILINE))
    assert set(re.findall(r"`(.+?)`", cells)) == direct


def test_lock_files_contain_no_url() -> None:
    files = sorted((ROOT / "requirements").iterdir())
    assert files
    assert [path.name for path in files if "://" in path.read_text(encoding="utf-8")] == []
