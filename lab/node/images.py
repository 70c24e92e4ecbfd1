"""The node's container images, built with buildah without any public registry.

An image's tag is a digest of its inputs, so an image is built again only when they change.
"""

import hashlib
import os
import resource
import shutil
import ssl
import tempfile
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from fakes.paths import ROOT
from fakes.processes import run_command
from lab.binaries import KUBERAY_RELEASES, Toolbox, cache_folder

RECIPES: Final = Path(__file__).parent / "images"
_DEBIAN: Final = "bookworm"
_CERTIFICATES: Final = "etc/ssl/certs/ca-certificates.crt"


@dataclass(frozen=True, slots=True)
class Image:
    """An image and its inputs.

    ``files`` maps names in the build context to files or folders.
    """

    name: str
    files: Mapping[str, Path]
    arguments: Mapping[str, str] = field(default_factory=dict)
    prepare: Callable[[Path], None] | None = None
    """Downloads files into the context; their versions belong in ``arguments``."""

    def tag(self) -> str:
        """Return a digest of the build arguments, file names and contents."""
        digest = hashlib.sha256(repr(sorted(self.arguments.items())).encode())
        for name, path in sorted(self.context().items()):
            digest.update(name.encode() + b"\0" + hashlib.sha256(path.read_bytes()).digest())
        return digest.hexdigest()[:16]

    def context(self) -> dict[str, Path]:
        """Every file of the build context by its name there, without byte code."""
        found = {}
        for name, source in self.files.items():
            for path in source.rglob("*") if source.is_dir() else [source]:
                if path.is_file() and "__pycache__" not in path.parts:
                    found[str(Path(name) / path.relative_to(source))] = path
        return found

    def reference(self) -> str:
        """Its name in buildah's storage."""
        return f"localhost/{self.name}:{self.tag()}"


def buildah(*arguments: str | Path) -> list[str | Path]:
    """A buildah command on the lab's own storage."""
    storage = cache_folder() / "images"
    own = ("--root", storage / "root", "--runroot", storage / "run", "--storage-driver", "overlay")
    return ["buildah", *own, *arguments]


def list_images(tools: Toolbox) -> dict[str, Image]:
    """Return all images by name, in dependency order."""
    base, old_base = _make_base("base", "python=3.13.16"), _make_base("old-base", "python=3.12.15")
    old_ray = {".": RECIPES / "ray", "requirements.txt": RECIPES / "old-ray" / "requirements.txt"}
    on_base = {"BASE_IMAGE": base.reference()}
    compiler = Image("compiler", {".": RECIPES / "compiler"}, on_base)
    operator = tools.path(f"operator-{KUBERAY_RELEASES[-1]}")
    images = (
        base,
        Image("pause", {".": RECIPES / "pause", "busybox": Path(shutil.which("busybox") or "busybox")}),
        Image("ray", {".": RECIPES / "ray"}, on_base),
        old_base,
        Image("old-ray", old_ray, {"BASE_IMAGE": old_base.reference()}),
        Image("kuberay-operator", {".": RECIPES / "operator", "manager": operator}),
        compiler,
        Image(
            "kuberay-advisor",
            {name: ROOT / name for name in ("Dockerfile", *_read_docker_context())},
            on_base | {"COMPILER_IMAGE": compiler.reference(), "MYPYC_OPT_LEVEL": "0"},
        ),
    )
    return {image.name: image for image in images}


def _make_base(name: str, python: str) -> Image:
    return Image(name, {".": RECIPES / "base"}, {"DEBIAN": _DEBIAN, "PYTHON": python}, partial(_install_root, python))


def build_images(images: Iterable[Image], say: Callable[[str], None]) -> None:
    """Build the images that are missing, and remove their older builds.

    Raises:
        LabError: a build fails.
    """
    stored = run_command(buildah("images", "--format", "{{.Name}}:{{.Tag}}")).split()
    for image in images:
        reference = image.reference()
        if reference in stored:
            continue
        say(f"image {image.name}: building")
        begin = time.monotonic()
        _build(image, reference)
        for old in stored:
            if old.startswith(f"localhost/{image.name}:"):
                run_command(buildah("rmi", old))
        say(f"image {image.name}: ready after {time.monotonic() - begin:.0f} s")


def _read_docker_context() -> list[str]:
    lines = (ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()
    return [line.removeprefix("!") for line in lines if line.startswith("!")]


def _build(image: Image, reference: str) -> None:
    # buildah would raise these limits, which needs CAP_SYS_RESOURCE.
    open_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    limits = (f"--ulimit=nofile={open_files}:{open_files}", "--ulimit=nproc=4096:4096")
    arguments = [f"--build-arg={name}={value}" for name, value in image.arguments.items()]
    # Only the Dockerfile has steps worth keeping: those that install its dependencies.
    layers = f"--layers={'Dockerfile' in image.files}"
    with tempfile.TemporaryDirectory() as folder:
        context = Path(folder)
        for name, path in image.context().items():
            (context / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, context / name)
        if image.prepare:
            image.prepare(context)
        options = ("--isolation=chroot", "--pull-never", layers, *limits, *arguments)
        run_command(buildah("build", *options, "--tag", reference, context), timeout_seconds=3600)


def _install_root(python: str, context: Path) -> None:
    """Debian with Python and pip in /usr/local, as in the official Python images."""
    root = context / "root"
    mirror = os.environ.get("DEBIAN_MIRROR", "").split()
    debian: list[str | Path] = ["debootstrap", "--variant=minbase", "--include=wget,netbase", _DEBIAN, root, *mirror]
    run_command(debian, timeout_seconds=3600)
    for unused in ("var/cache/apt/archives", "usr/share/doc", "usr/share/man", "usr/share/locale", "usr/local"):
        shutil.rmtree(root / unused)
    prefix = ("--always-copy", "--prefix", root / "usr/local", "--relocate-prefix", "/usr/local")
    channel = ("--override-channels", "--channel", "conda-forge")
    run_command(["micromamba", "create", "--yes", "--quiet", *prefix, *channel, python, "pip"], timeout_seconds=3600)
    # pip has to trust what this machine trusts, such as the CA of a package mirror.
    (root / _CERTIFICATES).parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(ssl.get_default_verify_paths().cafile or f"/{_CERTIFICATES}", root / _CERTIFICATES)
    (root / "etc/pip.conf").write_text(f"[global]\ncert = /{_CERTIFICATES}\n", encoding="utf-8")
