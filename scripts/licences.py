"""Write docs/licences.md from the lock files and the licences of their distributions.

Newer distributions have an SPDX expression in their metadata, older ones a text or a classifier. If the metadata is
unclear, or the test environment lacks the distribution, its licence is listed in this module.
"""

import importlib.metadata
import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
_PIN = re.compile(r"(?P<name>[A-Za-z0-9._-]+)(?:\[[^\]]*\])?==(?P<version>\S+)(?: ; (?P<marker>.*?))? *\\?")
_HASH = re.compile(r" +--hash=sha256:([0-9a-f]{64})(?: \\)?")
_NEEDED_BY = re.compile(r" +#(?: via|  ) *(.*)")
Installed = Mapping[str, importlib.metadata.Distribution]
"""Distributions of an environment by normalised name."""
_WORDS = {
    "Apache 2.0": "Apache-2.0",
    "BSD 2-Clause License": "BSD-2-Clause",
    "The MIT License (MIT)": "MIT",
    "ZPL 2.1": "ZPL-2.1",
}
"""SPDX expressions for other texts in the field ``License``."""
_CLASSIFIERS = {
    "License :: OSI Approved :: Apache Software License": "Apache-2.0",
    "License :: OSI Approved :: MIT License": "MIT",
    "License :: OSI Approved :: Mozilla Public License 2.0 (MPL 2.0)": "MPL-2.0",
}
"""SPDX expressions for classifiers of a single licence; "BSD License" can be any of several."""
_READ = {
    "auditwheel": "MIT",
    "boolean-py": "BSD-2-Clause",
    "ciw": "MIT",
    "colorama": "BSD-3-Clause",
    "cosmic-ray": "MIT",
    "cyclonedx-python-lib": "Apache-2.0",
    "defusedxml": "PSF-2.0",
    "filelock": "MIT",
    "grafana-dashboard-builder": "Apache-2.0",
    "hatchling": "MIT",
    "httpx2-jsfetch": "BSD-3-Clause",
    "itsdangerous": "BSD-3-Clause",
    "jinja2": "BSD-3-Clause",
    "license-expression": "Apache-2.0",
    "msgpack": "Apache-2.0",
    "packageurl-python": "MIT",
    "parso": "MIT",
    "promql-parser": "MIT",
    "protobuf": "BSD-3-Clause",
    "py-serializable": "Apache-2.0",
    "pyelftools": "Unlicense",
    "pyproject-hooks": "MIT",
    "python-dateutil": "Apache-2.0 OR BSD-3-Clause",
    "pywin32": "PSF-2.0",
    "ray": "Apache-2.0",
    "stevedore": "Apache-2.0",
    "tomlkit": "MIT",
    "trove-classifiers": "Apache-2.0",
    "tzdata": "Apache-2.0",
    "build": "MIT",
    "uv": "MIT OR Apache-2.0",
    "wheel": "MIT",
}
"""Licences from the distribution's licence file, or from metadata that the test environment does not have."""
_PERMISSIVE = frozenset(
    ("0BSD", "Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "CC0-1.0", "CNRI-Python", "ISC", "MIT", "PSF-2.0", "Zlib")
) | {"MIT-0", "Unlicense", "ZPL-2.1"}
"""Permissive licences: they only require keeping the notice."""
_RESTRICTED = {
    "MPL-2.0": ("changes to its files must be published under the same licence; code that only uses it is exempt")
}
_PURPOSES = {
    "runtime": "Required dependencies",
    "image": "Added in the container image",
    "dev": "Checks and tests",
    "build": "Build",
    "compile": "Compiled wheel",
    "dashboards": "Dashboard generation",
    "lock": "Lock file generation",
    "mutants": "Mutation testing",
    "ray": "Tests on a real Ray",
    "sbom": "Bill of materials",
}
_HEAD = """\
# Third-party licences

kuberay-advisor is licensed under Apache-2.0. This page lists the SPDX licence of every pinned dependency. The files
`requirements/*.txt` have the versions, and say which package needs which. Only the first three lists are distributed to
users. The last column shows obligations beyond keeping the licence text and copyright notice."""
_NPM = ROOT / "tests" / "browser" / "package-lock.json"


@dataclass(frozen=True, slots=True)
class Pin:
    """One version of one distribution.

    Args:
        name: normalised name, lower case with dashes.
        version: the pinned version.
        marker: environment marker; "" for all environments.
        sha256: digests of its files.
        needed_by: distributions that require it, and requirement files as ``-r FILE``.
    """

    name: str
    version: str
    marker: str
    sha256: tuple[str, ...]
    needed_by: tuple[str, ...]


def lock_files() -> list[Path]:
    """Return all lock files, sorted by name."""
    return sorted((ROOT / "requirements").glob("*.txt"))


def pins(path: Path) -> Iterator[Pin]:
    """Yield the pins of a lock file.

    Raises:
        ValueError: a line has another format.
    """
    found: re.Match[str] | None = None
    digests: list[str] = []
    needed_by: list[str] = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if start := _PIN.fullmatch(line):
            if found:
                yield _pin(found, digests, needed_by)
            found, digests, needed_by = start, [], []
        elif digest := _HASH.fullmatch(line):
            digests.append(digest[1])
        elif by := _NEEDED_BY.fullmatch(line):
            needed_by += [by[1]] if by[1] else []
        elif not line.startswith("#"):
            raise ValueError(f"{path}:{number}: not a line of a lock file: {line}")
    if found:
        yield _pin(found, digests, needed_by)


def _pin(found: re.Match[str], digests: list[str], needed_by: list[str]) -> Pin:
    asking = tuple(sorted(requirer for requirer in needed_by if not requirer.startswith("-c ")))
    return Pin(normal(found["name"]), found["version"], found["marker"] or "", tuple(sorted(digests)), asking)


def normal(name: str) -> str:
    """Normalise the name of a distribution."""
    return re.sub(r"[-_.]+", "-", name).lower()


def installed(folders: list[str] | None = None) -> Installed:
    """Return the distributions of this environment, or of the given folders."""
    found = importlib.metadata.distributions() if folders is None else importlib.metadata.distributions(path=folders)
    return {normal(package.name): package for package in found}


def licence_of(name: str, environment: Installed) -> tuple[str, bool]:
    """Return a distribution's SPDX expression, "" if unknown, and whether it comes from its own metadata."""
    declared = _declared(environment[name].metadata) if name in environment else ""
    return (declared, True) if declared else (_READ.get(name, ""), False)


def _declared(metadata: importlib.metadata.PackageMetadata) -> str:
    values = metadata.json
    for field in ("license_expression", "license"):
        lines = str(values.get(field) or "").strip().splitlines()
        first = lines[0].strip() if lines else ""
        text = _WORDS.get(first, first)
        if _is_spdx(text):
            return text
    named = {
        _CLASSIFIERS.get(classifier, "")
        for classifier in metadata.get_all("Classifier") or []
        if "License ::" in classifier
    }
    # Several classifiers, or an unknown one, need the licence file.
    return named.pop() if len(named) == 1 else ""


def _is_spdx(text: str) -> bool:
    return bool(text) and all(licence in _PERMISSIVE or licence in _RESTRICTED for licence in _licences(text))


def _licences(expression: str) -> list[str]:
    """Return the licences in an expression."""
    return re.split(r" (?:AND|OR|WITH) ", expression.replace("(", "").replace(")", ""))


def restrictions(expression: str) -> list[str]:
    """Return the licences of an expression that are not permissive and have no permissive alternative."""
    parts = re.split(r" AND ", expression)
    return [part for part in parts if not any(licence in _PERMISSIVE for licence in _licences(part))]


def packages() -> Iterator[tuple[str, str, str]]:
    """Yield name, version and licence of each npm package."""
    for path, entry in json.loads(_NPM.read_text(encoding="utf-8"))["packages"].items():
        if path:
            yield path.rpartition("/")[2], entry["version"], entry["license"]


def page(environment: Installed | None = None) -> str:
    """Return the text of docs/licences.md.

    Raises:
        LookupError: a licence is not known; read it and add it to this module.
    """
    known = installed() if environment is None else environment
    parts = [_HEAD]
    files = {path.stem: path for path in lock_files()}
    order = [*_PURPOSES, *sorted(files.keys() - _PURPOSES.keys())]
    for stem in order:
        before = {pin.name for pin in pins(files["runtime"])} if stem != "runtime" else set()
        names = sorted({pin.name for pin in pins(files[stem])} - before)
        rows = [(f"`{name}`", _known(name, known)) for name in names]
        parts.append(_table(f"{_PURPOSES.get(stem, 'Further')}: `requirements/{stem}.txt`", rows))
        if stem == "runtime":
            vendored = [(f"**{name}**", licence) for name, _, licence in packages() if _is_vendored(name)]
            parts.append(_table("Vendored: `advisor/service/web/static/vendor`", vendored))
    others = [(f"**{name}**", licence) for name, _, licence in packages() if not _is_vendored(name)]
    parts.append(_table("Browser tests: `tests/browser/package-lock.json`", others))
    return "\n\n".join(parts) + "\n"


def _known(name: str, environment: Installed) -> str:
    licence, _ = licence_of(name, environment)
    if not licence:
        raise LookupError(f"{name}: its licence is not known; read it and name it in scripts/licences.py")
    return licence


def _is_vendored(name: str) -> bool:
    return (ROOT / "advisor" / "service" / "web" / "static" / "vendor" / name).is_dir()


def _table(title: str, rows: list[tuple[str, str]]) -> str:
    lines = [f"| {name} | {licence} | {_asks(licence)} |" for name, licence in rows]
    return "\n".join(
        (f"## {title}", "", "| distribution | licence | further obligations |", "| --- | --- | --- |", *lines)
    )


def _asks(licence: str) -> str:
    return "; ".join(f"**{restriction}**: {_RESTRICTED[restriction]}" for restriction in restrictions(licence))
