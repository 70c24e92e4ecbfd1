import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import pytest

from lab import binaries
from lab.binaries import (
    KUBERAY_RELEASES,
    MODULES,
    BuildError,
    Module,
    Toolbox,
    build,
    cache_folder,
    release,
    toolbox,
    versions,
)

TOOL: Final = Module(
    "tool", {"tool": ".", "helper": "example.com/helper"}, {"files": ("example.com/kinds", "a/*.yaml")}
)
OTHER: Final = Module("other", {"other": "."}, {})
ALL_MODULES: Final = pytest.mark.parametrize("module", MODULES, ids=lambda module: module.name)

GO: Final = """#!/bin/sh
# Stands for go: notes each call, and makes what it is asked for.
echo "$PWD $CGO_ENABLED $*" >> "$FAKE_GO_CALLS"
if [ -n "$FAKE_GO_FAILS" ]; then
  echo "main.go:3:8: $FAKE_GO_FAILS" >&2
  exit 1
fi
case "$1" in
build)
  while [ "$1" != -o ]; do shift; done
  echo "built from $3" > "$2"
  ;;
mod)
  printf '{"Path": "%s", "Dir": "%s"}' "$4" "$FAKE_GO_MODULES/$4"
  ;;
esac
"""


@pytest.fixture(autouse=True)
def sources(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Two small modules in place of the lab's."""
    folder = tmp_path / "go"
    for module in (TOOL, OTHER):
        write(
            folder / module.name,
            {
                "go.mod": f"module lab/{module.name}\n",
                "go.sum": "",
                "main.go": "package main\n",
                "main_test.go": "package main\n",
                "README.md": "A module.\n",
            },
        )
    monkeypatch.setattr(binaries, "_GO", folder)
    monkeypatch.setattr(binaries, "MODULES", (TOOL, OTHER))
    return folder


@pytest.fixture
def cache(tmp_path: Path) -> Path:
    """A cache folder that does not exist yet."""
    return tmp_path / "cache" / "lab"


class FakeGo:
    """A fake ``go`` on PATH that records its calls."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self._calls, self._patch = folder / "calls", monkeypatch
        write(folder / "bin", {"go": GO})
        (folder / "bin" / "go").chmod(0o755)
        kinds = folder / "modules" / "example.com" / "kinds" / "a"
        write(kinds, {"b.yaml": "kind: b\n", "a.yaml": "kind: a\n", "kustomization.yaml": "", "notes.md": ""})
        monkeypatch.setenv("PATH", str(folder / "bin"), prepend=os.pathsep)
        monkeypatch.setenv("FAKE_GO_CALLS", str(self._calls))
        monkeypatch.setenv("FAKE_GO_MODULES", str(folder / "modules"))
        monkeypatch.delenv("FAKE_GO_FAILS", raising=False)

    def fail(self, why: str | None) -> None:
        """Make later calls fail with this message; None makes them succeed."""
        if why is None:
            self._patch.delenv("FAKE_GO_FAILS")
        else:
            self._patch.setenv("FAKE_GO_FAILS", why)

    def calls(self) -> list[str]:
        """Return and clear the recorded calls: folder, CGO_ENABLED and arguments."""
        if not self._calls.exists():
            return []
        lines = self._calls.read_text(encoding="utf-8").splitlines()
        self._calls.unlink()
        return lines


@pytest.fixture
def go(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeGo:
    return FakeGo(tmp_path / "fake", monkeypatch)


def write(folder: Path, files: Mapping[str, str]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")


def quiet(_: str) -> None:
    pass


class TestKey:
    @pytest.mark.parametrize("name", ["go.mod", "go.sum", "main.go", "another.go"])
    def test_key_follows_the_source_files(self, sources: Path, name: str) -> None:
        before = TOOL.key()
        path = sources / "tool" / name
        old = path.read_text(encoding="utf-8") if path.exists() else None
        path.write_text("// changed\n", encoding="utf-8")
        assert TOOL.key() != before
        if old is None:
            path.unlink()
        else:
            path.write_text(old, encoding="utf-8")
        assert TOOL.key() == before

    @pytest.mark.parametrize("name", ["main_test.go", "another_test.go", "README.md"])
    def test_key_ignores_tests_and_other_files(self, sources: Path, name: str) -> None:
        before = TOOL.key()
        (sources / "tool" / name).write_text("changed\n", encoding="utf-8")
        assert TOOL.key() == before

    def test_key_depends_on_programs_and_copies(self) -> None:
        other_programs = Module(TOOL.name, {"tool": "./cmd"}, TOOL.copies)
        other_copies = Module(TOOL.name, TOOL.programs, {})
        assert len({TOOL.key(), other_programs.key(), other_copies.key()}) == 3

    def test_key_changes_when_text_moves_between_files(self, sources: Path) -> None:
        write(sources / "tool", {"a.go": "1", "b.go": "2"})
        before = TOOL.key()
        write(sources / "tool", {"a.go": "12", "b.go": ""})
        assert TOOL.key() != before


class TestToolbox:
    def test_unbuilt_program_gives_build_hint(self, cache: Path) -> None:
        tools = toolbox(cache)
        assert tools.missing() == ["tool", "helper", "other"]
        for name in ("tool", "files"):
            with pytest.raises(BuildError, match=f"^{name} .*make lab-build$"):
                tools.path(name)

    def test_built_module_provides_its_paths(self, cache: Path) -> None:
        place = cache / f"tool-{TOOL.key()}"
        place.mkdir(parents=True)
        tools = toolbox(cache)
        assert tools.path("tool") == place / "tool"
        assert tools.path("files") == place / "files"
        assert tools.missing() == ["other"]

    def test_stale_or_partial_build_counts_as_missing(self, cache: Path, sources: Path) -> None:
        (cache / f"tool-{TOOL.key()}.part").mkdir(parents=True)
        assert "tool" in toolbox(cache).missing()
        (cache / f"tool-{TOOL.key()}").mkdir()
        (sources / "tool" / "main.go").write_text("package main // changed\n", encoding="utf-8")
        assert "tool" in toolbox(cache).missing()

    def test_cache_folder_follows_the_environment(self, monkeypatch: pytest.MonkeyPatch, cache: Path) -> None:
        assert cache_folder({"KUBERAY_LAB_CACHE": "/some/where", "XDG_CACHE_HOME": "/cache"}) == Path("/some/where")
        assert cache_folder({"XDG_CACHE_HOME": "/cache"}) == Path("/cache/kuberay-lab")
        assert cache_folder({}) == Path.home() / ".cache" / "kuberay-lab"
        (cache / f"other-{OTHER.key()}").mkdir(parents=True)
        monkeypatch.setenv("KUBERAY_LAB_CACHE", str(cache))
        assert toolbox().missing() == ["tool", "helper"]

    def test_program_and_folder_names_are_unique(self, monkeypatch: pytest.MonkeyPatch, cache: Path) -> None:
        monkeypatch.setattr(binaries, "MODULES", MODULES)
        names = [name for module in MODULES for name in (*module.programs, *module.copies)]
        assert len(set(names)) == len(names)
        assert {"etcd", "kube-apiserver", "kwok", "faultproxy", "crds-1.7.0", "operator-1.7.0"} <= set(names)
        assert toolbox(cache).missing() == [name for module in MODULES for name in module.programs]


class TestBuild:
    def test_build_without_go_fails_and_writes_nothing(
        self, cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setenv("PATH", str(tmp_path))
        with pytest.raises(BuildError, match="go on PATH"):
            build(quiet, cache)
        assert not cache.exists()

    def test_every_program_is_built_without_cgo(self, cache: Path, go: FakeGo, sources: Path) -> None:
        tools = build(quiet, cache)
        assert tools.missing() == []
        assert tools.path("tool").read_text(encoding="utf-8") == "built from .\n"
        assert tools.path("helper").read_text(encoding="utf-8") == "built from example.com/helper\n"
        assert tools.path("tool").parent == cache / f"tool-{TOOL.key()}"
        calls = go.calls()
        assert [call.split()[:3] for call in calls] == [
            [str(sources / "tool"), "0", "build"],
            [str(sources / "tool"), "0", "build"],
            [str(sources / "tool"), "0", "mod"],
            [str(sources / "other"), "0", "build"],
        ]

    def test_files_of_a_dependency_are_copied(self, cache: Path, go: FakeGo) -> None:
        folder = build(quiet, cache).path("files")
        found = {path.name: path.read_text(encoding="utf-8") for path in folder.iterdir()}
        assert found == {"a-a.yaml": "kind: a\n", "a-b.yaml": "kind: b\n"}

    def test_only_named_modules_are_built_and_unknown_names_rejected(
        self, cache: Path, go: FakeGo, sources: Path
    ) -> None:
        assert build(quiet, cache, ["other"]).missing() == ["tool", "helper"]
        assert [call.split()[0] for call in go.calls()] == [str(sources / "other")]
        with pytest.raises(BuildError, match=r"nothing, tol;.* tool, other$"):
            build(quiet, cache, ["tol", "other", "nothing"])
        assert go.calls() == []

    def test_nothing_is_built_twice(self, cache: Path, go: FakeGo) -> None:
        messages: list[str] = []
        build(messages.append, cache)
        go.calls()
        assert messages[:2] == ["tool: building tool", "tool: building helper"]
        assert messages[2].startswith("tool: ready after ")
        messages.clear()
        assert build(messages.append, cache).missing() == []
        assert go.calls() == []
        assert messages == [
            f"tool: built before, in {cache / f'tool-{TOOL.key()}'}",
            f"other: built before, in {cache / f'other-{OTHER.key()}'}",
        ]

    def test_changed_module_is_rebuilt_and_its_old_build_removed(self, cache: Path, go: FakeGo, sources: Path) -> None:
        build(quiet, cache)
        old, other = cache / f"tool-{TOOL.key()}", cache / f"other-{OTHER.key()}"
        foreign = cache / "tool-of-somebody-else"
        foreign.mkdir()
        go.calls()
        (sources / "tool" / "main.go").write_text("package main // changed\n", encoding="utf-8")
        tools = build(quiet, cache)
        assert [call.split()[0] for call in go.calls()] == [str(sources / "tool")] * 3
        assert sorted(cache.iterdir()) == sorted([cache / f"tool-{TOOL.key()}", other, foreign])
        assert not old.exists()
        assert tools.missing() == []

    def test_failed_build_reports_go_error_and_keeps_earlier_builds(self, cache: Path, go: FakeGo) -> None:
        build(quiet, cache)
        built = sorted(cache.iterdir())
        (binaries._GO / "other" / "main.go").write_text("package main // changed\n", encoding="utf-8")
        go.fail("expected 'package'")
        with pytest.raises(BuildError, match=r"^other: go build .*: main\.go:3:8: expected 'package'$"):
            build(quiet, cache)
        assert toolbox(cache).missing() == ["other"]
        assert set(built) <= set(cache.iterdir())

    def test_partial_build_is_discarded_on_retry(self, cache: Path, go: FakeGo) -> None:
        go.fail("no")
        with pytest.raises(BuildError):
            build(quiet, cache)
        part = cache / f"tool-{TOOL.key()}.part"
        write(part, {"rubbish": ""})
        go.fail(None)
        tools = build(quiet, cache)
        assert tools.missing() == []
        assert not part.exists()
        assert sorted(path.name for path in tools.path("tool").parent.iterdir()) == ["files", "helper", "tool"]

    def test_long_error_keeps_its_end(self, cache: Path, go: FakeGo) -> None:
        go.fail(f"{'x' * 5000} the end")
        with pytest.raises(BuildError) as failed:
            build(quiet, cache)
        assert str(failed.value).endswith("the end")
        assert len(str(failed.value)) < 3000


class TestShipped:
    """The lab's own modules, without building them."""

    @pytest.fixture(autouse=True)
    def _own(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(binaries, "_GO", Path(binaries.__file__).parent / "go")

    @ALL_MODULES
    def test_module_has_go_mod_checksums_and_packages(self, module: Module) -> None:
        text = (module.folder / "go.mod").read_text(encoding="utf-8")
        words = text.split()
        for package in module.programs.values():
            assert package in words or (package == "." and (module.folder / "main.go").is_file())
        for dependency, _ in module.copies.values():
            assert dependency in words
        assert ("require" not in words) or (module.folder / "go.sum").is_file()

    @pytest.mark.parametrize("kuberay", KUBERAY_RELEASES)
    def test_operator_module_pins_its_named_release(self, kuberay: str) -> None:
        assert release(f"operator-{kuberay}", "github.com/ray-project/kuberay/ray-operator") == f"v{kuberay}"

    def test_each_component_has_a_version(self) -> None:
        found = dict(versions())
        runtimes = {f"KubeRay {tag} with controller-runtime" for tag in KUBERAY_RELEASES}
        assert set(found) == {"Kubernetes", "etcd", "kwok"} | runtimes
        for version in found.values():
            major, minor, patch = version.removeprefix("v").split(".")
            assert version.startswith("v")
            assert (major + minor + patch).isdigit()
        assert len({found[name] for name in runtimes}) == len(runtimes)


def test_toolbox_accepts_arbitrary_paths() -> None:
    tools = Toolbox({"tool": Path("/a/tool")})
    assert tools.path("tool") == Path("/a/tool")
    assert tools.missing() == ["helper", "other"]
