"""Build or fetch the lab's programs, cached by the hash of their sources.

Each folder in ``go/`` is a separate module, so that programs can need different releases of a library.
"""

import hashlib
import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal, get_args

from lab.prebuilt import Prebuilt

_GO: Final = Path(__file__).parent / "go"
_SOURCES: Final = ("go.mod", "go.sum", "*.go")


class BuildError(Exception):
    """A program failed to build, or is not built yet."""


@dataclass(frozen=True, slots=True)
class Module:
    """A Go module, its programs, and files copied from its dependencies.

    ``programs`` maps names to packages. ``copies`` maps a toolbox folder to a dependency and a file pattern.
    """

    name: str
    programs: Mapping[str, str]
    copies: Mapping[str, tuple[str, str]]
    tags: str = ""
    """Build tags."""
    stamps: Mapping[str, str] = field(default_factory=dict)
    """Version variables that the linker sets, each mapped to the dependency whose version it gets."""
    prebuilt: Mapping[str, Prebuilt] = field(default_factory=dict)
    """Programs that are fetched instead of built, if available."""

    @property
    def folder(self) -> Path:
        return _GO / self.name

    def key(self) -> str:
        """Return a digest of the build inputs, excluding tests."""
        more = f"{self.stamps or ''}{self.prebuilt or ''}"
        digest = hashlib.sha256(f"{self.programs}{self.copies}{self.tags}{more}".encode())
        for path in sorted({path for pattern in _SOURCES for path in self.folder.glob(pattern)}):
            if not path.name.endswith("_test.go"):
                digest.update(f"{path.name}\0".encode() + path.read_bytes() + b"\0")
        return digest.hexdigest()[:16]


KubeRayRelease = Literal["1.2.2", "1.4.2", "1.5.1", "1.6.1", "1.7.0", "1.8.0"]
KUBERAY_RELEASES: Final[tuple[KubeRayRelease, ...]] = get_args(KubeRayRelease)
"""The operator releases that the lab runs, oldest first."""

_GATEKEEPER: Final = "github.com/open-policy-agent/gatekeeper/v3"
_KUBERNETES: Final = "k8s.io/kubernetes/cmd"
_PROMETHEUS: Final = "github.com/prometheus/prometheus/cmd"
_PROMETHEUS_OPERATOR: Final = "github.com/prometheus-operator/prometheus-operator"
_RAY_OPERATOR: Final = "github.com/ray-project/kuberay/ray-operator"

MODULES: Final = (
    Module("faultproxy", {"faultproxy": "."}, {}),
    *(
        Module(
            f"operator-{version}",
            {f"operator-{version}": _RAY_OPERATOR},
            {f"crds-{version}": (_RAY_OPERATOR, "config/crd/bases/*.yaml")},
        )
        for version in KUBERAY_RELEASES
    ),
    Module(
        "controlplane",
        {
            "etcd": "go.etcd.io/etcd/server/v3",
            "kube-scheduler": f"{_KUBERNETES}/kube-scheduler",
            "kube-controller-manager": f"{_KUBERNETES}/kube-controller-manager",
            "kube-apiserver": f"{_KUBERNETES}/kube-apiserver",
        },
        {},
        # Otherwise the API server reports v0.0.0, which helm rejects as too old for any chart.
        stamps={"k8s.io/component-base/version.gitVersion": "k8s.io/kubernetes"},
        # Building these takes almost half an hour on two cores.
        prebuilt={
            "etcd": Prebuilt("etcd", "3.4.16", "0ecaf7feef2caa0eb0d9f7fb5054c40a54d269167020ec870f8697617361e8a4"),
            **dict.fromkeys(
                ("kube-apiserver", "kube-scheduler", "kube-controller-manager"),
                Prebuilt(
                    "kubernetes-server",
                    "1.34.3",
                    "631a0431adb3dde7c9599b4dc0f8b8b2c53d2c7bb3b1dc558f66adef0024c907",
                ),
            ),
        },
    ),
    Module(
        "kwok",
        {"kwok": "sigs.k8s.io/kwok/cmd/kwok"},
        {"stages": ("sigs.k8s.io/kwok", "kustomize/stage/*/fast/*.yaml")},
    ),
    Module(
        "kueue",
        {"kueue": "sigs.k8s.io/kueue/cmd/kueue"},
        {"kueue-crds": ("sigs.k8s.io/kueue", "config/components/crd/bases/*.yaml")},
    ),
    Module("gatekeeper", {"gatekeeper": _GATEKEEPER}, {"gatekeeper-manifest": (_GATEKEEPER, "deploy/gatekeeper.yaml")}),
    Module(
        "helm",
        {"helm": "helm.sh/helm/v4/cmd/helm"},
        {},
        # Building it takes five minutes on two cores, and the chart tests need it.
        prebuilt={
            "helm": Prebuilt(
                "kubernetes-helm", "4.2.0", "3ffe57d53a8e727ac8c896efad0c2cd334bda2aa9d79332a0b63beccbbff693b"
            )
        },
    ),
    # Built without the cloud service discovery clients.
    Module(
        "prometheus",
        {"promtool": f"{_PROMETHEUS}/promtool", "prometheus": f"{_PROMETHEUS}/prometheus"},
        {},
        "remove_all_sd",
    ),
    Module(
        "prometheus-operator",
        {
            "prometheus-operator": f"{_PROMETHEUS_OPERATOR}/cmd/operator",
            "prometheus-config-reloader": f"{_PROMETHEUS_OPERATOR}/cmd/prometheus-config-reloader",
        },
        {"prometheus-operator-crds": (_PROMETHEUS_OPERATOR, "example/prometheus-operator-crd/*.yaml")},
    ),
    Module("google", {}, {"google-crds": ("github.com/GoogleCloudPlatform/prometheus-engine", "manifests/setup.yaml")}),
)

OLD_HELM: Final = Module(
    "helm3",
    {"helm": ""},
    {},
    prebuilt={
        "helm": Prebuilt(
            "kubernetes-helm", "3.19.0", "fe3c66055645592d83f85603ad03392cb1df5fa205786f6b3dd5e8548009a899"
        )
    },
)
"""Helm 3, which is fetched when a test needs it, and never built."""


def cache_folder(environ: Mapping[str, str] = os.environ) -> Path:
    """Return KUBERAY_LAB_CACHE, or a folder in the user's cache."""
    given = environ.get("KUBERAY_LAB_CACHE")
    return Path(given) if given else Path(environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kuberay-lab"


def _place(module: Module, cache: Path) -> Path:
    return cache / f"{module.name}-{module.key()}"


@dataclass(frozen=True, slots=True)
class Toolbox:
    """Paths of the built programs and copied folders."""

    places: Mapping[str, Path]

    def path(self, name: str) -> Path:
        """Return the path of a program or copied folder.

        Raises:
            BuildError: it is not built.
        """
        if name not in self.places:
            raise BuildError(f"{name} is not built; run: make lab-build")
        return self.places[name]

    def missing(self, needed: Iterable[str] | None = None) -> list[str]:
        """Return the needed names that are not built; by default, all programs."""
        names = [program for module in MODULES for program in module.programs] if needed is None else needed
        return [name for name in names if name not in self.places]


def toolbox(cache: Path | None = None) -> Toolbox:
    """Return the cached builds that match the current sources."""
    cache = cache or cache_folder()
    found: dict[str, Path] = {}
    for module in MODULES:
        place = _place(module, cache)
        if place.is_dir():
            found |= {name: place / name for name in (*module.programs, *module.copies)}
    return Toolbox(found)


def build(
    say: Callable[[str], None], cache: Path | None = None, only: Collection[str] = (), *, compiles: bool = True
) -> Toolbox:
    """Build missing modules and remove their outdated builds.

    Args:
        say: receives progress messages.
        cache: where programs are kept.
        only: names of the modules to build; empty means all.
        compiles: whether to compile programs that are not available prebuilt.

    Raises:
        BuildError: Go is needed but missing, a module name is unknown, or a build fails.
    """
    cache = cache or cache_folder()
    if unknown := set(only) - {module.name for module in MODULES}:
        known = ", ".join(module.name for module in MODULES)
        raise BuildError(f"there is no module {', '.join(sorted(unknown))}; known are {known}")
    wanted = [module for module in MODULES if not only or module.name in only]
    if compiles and any(module.programs.keys() - module.prebuilt.keys() for module in wanted):
        _require_go()
    for module in wanted:
        build_module(module, say, cache, compiles=compiles)
    return toolbox(cache)


def build_module(module: Module, say: Callable[[str], None], cache: Path, *, compiles: bool) -> Path:
    """Build a module unless it is cached, and return its folder."""
    place = _place(module, cache)
    if place.is_dir():
        say(f"{module.name}: built before, in {place}")
        return place
    begin = time.monotonic()
    _make_module(module, place, say, compiles=compiles)
    for old in cache.glob(f"{module.name}-*"):
        if old != place and old.name.removeprefix(f"{module.name}-").isalnum():
            shutil.rmtree(old)
    say(f"{module.name}: ready after {time.monotonic() - begin:.0f} s, in {place}")
    return place


def find_operator_source(version: KubeRayRelease) -> Path:
    """The folder of a KubeRay release's source in Go's module cache."""
    return find_source(f"operator-{version}", _RAY_OPERATOR)


def find_source(name: str, dependency: str) -> Path:
    """The folder of a module's dependency in Go's module cache."""
    return _download(next(module for module in MODULES if module.name == name), dependency)


def _make_module(module: Module, place: Path, say: Callable[[str], None], *, compiles: bool) -> None:
    """Build in a temporary folder and rename it, so ``place`` is complete."""
    part = place.with_name(f"{place.name}.part")
    shutil.rmtree(part, ignore_errors=True)
    part.mkdir(parents=True)
    for program in module.programs:
        if program in module.prebuilt and (source := module.prebuilt[program].fetch(program, part)):
            say(f"{module.name}: {program} is taken from {source}")
        elif not compiles:
            raise BuildError(f"{program} is not there ready-made")
        else:
            say(f"{module.name}: building {program}")
            _build_program(module, program, part)
    for folder, (dependency, pattern) in module.copies.items():
        _copy(_download(module, dependency), pattern, part / folder)
    part.rename(place)


def _require_go() -> None:
    if shutil.which("go") is None:
        raise BuildError("there is no go on PATH; the lab's programs are built with Go 1.26 or newer")


def _build_program(module: Module, program: str, part: Path) -> None:
    _require_go()
    stamps = "".join(f" -X {name}={release(module.name, path)}" for name, path in module.stamps.items())
    linker_flags = f"-ldflags=-s -w{stamps}"
    package = module.programs[program]
    _go(module, "build", "-trimpath", f"-tags={module.tags}", linker_flags, "-o", str(part / program), package)


def _go(module: Module, *arguments: str) -> str:
    # Without cgo, the programs run wherever they are copied to.
    environ = {**os.environ, "CGO_ENABLED": "0", "GOFLAGS": "-mod=readonly", "GOWORK": "off"}
    done = subprocess.run(
        ["go", *arguments], cwd=module.folder, env=environ, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise BuildError(f"{module.name}: go {' '.join(arguments)}: {done.stderr.strip()[-2000:]}")
    return done.stdout


def _download(module: Module, dependency: str) -> Path:
    return Path(json.loads(_go(module, "mod", "download", "-json", dependency))["Dir"])


def _copy(source: Path, pattern: str, target: Path) -> None:
    target.mkdir()
    for path in sorted(source.glob(pattern)):
        if path.name != "kustomization.yaml":
            shutil.copyfile(path, target / "-".join(path.relative_to(source).parts))


def release(module: str, path: str) -> str:
    """Return a dependency's version from a module's ``go.mod``.

    Raises:
        BuildError: the dependency is not listed.
    """
    named = _GO / module / "go.mod"
    for line in named.read_text(encoding="utf-8").splitlines():
        words = line.split()
        # The tool block lists the same path without a version.
        if words[:1] == [path] and words[1:2]:
            return words[1]
    raise BuildError(f"{named} names no release of {path}")


def versions() -> Iterator[tuple[str, str]]:
    """Yield each component's version, from ``--version`` or else from ``go.mod``."""
    tools = toolbox()
    for name, program, path in (
        ("Kubernetes", "kube-apiserver", "k8s.io/kubernetes"),
        ("etcd", "etcd", "go.etcd.io/etcd/server/v3"),
    ):
        yield name, _read_version(tools.places.get(program)) or release("controlplane", path)
    yield "kwok", release("kwok", "sigs.k8s.io/kwok")
    for version in reversed(KUBERAY_RELEASES):
        runtime = release(f"operator-{version}", "sigs.k8s.io/controller-runtime")
        yield f"KubeRay {version} with controller-runtime", runtime


def _read_version(program: Path | None) -> str:
    """Return the version from ``--version``, or "" if unavailable."""
    if program is None:
        return ""
    done = subprocess.run([program, "--version"], capture_output=True, text=True, check=False)
    match = re.search(r"\d+\.\d+\.\d+", done.stdout)
    return f"v{match[0]}" if match else ""
