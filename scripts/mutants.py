"""Put mistakes into the modules that decide, one at a time, and count those that their own tests catch.

Cosmic Ray finds and makes the mutants. It runs in an environment of its own, and changes only a copy of the package.
"""

import argparse
import difflib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from typing import Final, NamedTuple

from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code
from cosmic_ray.plugins import get_operator, operator_names

ROOT: Final = Path(__file__).resolve().parent.parent
_TESTS: Final = {
    "advisor/advice": ("tests/advice",),
    "advisor/analysis/phase_finding.py": ("tests/analysis/test_phase_finding.py",),
    "advisor/analysis/standing": ("tests/analysis/standing", "tests/advice"),
    "advisor/delay": ("tests/delay",),
    "advisor/diagnosis": ("tests/diagnosis",),
    "advisor/report/summary": ("tests/report",),
    "advisor/service/record": ("tests/service/record",),
}
"""The modules that decide, and the tests that have to catch their mutants."""
_ARITHMETIC: Final = "(?:Add|Sub|Mul|Div)"
_ORDER: Final = "(?:Eq|NotEq|Lt|LtE|Gt|GtE)"
_OPERATORS: Final = re.compile(
    rf"core/(?:ReplaceBinaryOperator_{_ARITHMETIC}_{_ARITHMETIC}"
    rf"|ReplaceComparisonOperator_(?:{_ORDER}_{_ORDER}|Is_IsNot|IsNot_Is)"
    r"|ReplaceUnaryOperator_Delete_(?:Not|USub)|Replace\w+With\w+|AddNot|NumberReplacer|ZeroIterationForLoop)"
)
"""The others, such as a shift in the place of a sum, mostly raise a TypeError, which any test catches."""
_HANG_SECONDS: Final = 1200.0
_TESTS_FAILED: Final = (1, 2)
"""The exit codes of pytest for a failed test, and for a module that cannot be imported."""


class Mutant(NamedTuple):
    """One occurrence of a mutation in a module, whose path is from the repository's root."""

    path: str
    line: int
    operator: str
    occurrence: int

    def make_source(self) -> str:
        """Return the module with the mistake."""
        return str(mutate_code(_read(self.path), get_operator(self.operator)(), self.occurrence))

    def describe(self) -> str:
        """Return its place and the changed line."""
        changes = difflib.unified_diff(_read(self.path).splitlines(), self.make_source().splitlines(), n=0)
        lines = (f"    {line[0]} {line[1:].strip()}" for line in list(changes)[2:] if line[0] in "+-")
        return "\n".join((f"{self.path}:{self.line}", *lines))


def _read(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


def list_mutants(path: str) -> Iterator[Mutant]:
    """Yield the mutants of a module, without those of decorators and of the options of classes."""
    source = _read(path)
    nodes, lines = list(ast_nodes(get_ast(source))), source.splitlines()
    for name in sorted(filter(_OPERATORS.fullmatch, operator_names())):
        operator = get_operator(name)()
        starts = (start for node in nodes for start, _ in operator.mutation_positions(node))
        for occurrence, (line, _) in enumerate(starts):
            if not lines[line - 1].lstrip().startswith(("@", "class ", "if TYPE_CHECKING")):
                yield Mutant(path, line, name, occurrence)


def list_modules(prefixes: Sequence[str]) -> list[str]:
    """Return the modules that decide, as far as their paths begin with one of the prefixes."""
    paths = (path.relative_to(ROOT).as_posix() for path in sorted((ROOT / "advisor").rglob("*.py")))
    return [path for path in paths if path.startswith(tuple(_TESTS)) and path.startswith(tuple(prefixes))]


def _get_tests(path: str) -> tuple[str, ...]:
    return next(tests for prefix, tests in _TESTS.items() if path.startswith(prefix))


def _list_test_files(path: str) -> list[str]:
    """Return the test files for a module. Those that name it come first, since the first failure ends a run."""
    module = path.removesuffix(".py").replace("/", ".")
    all_files = sorted(file.relative_to(ROOT).as_posix() for file in (ROOT / "tests").rglob("test_*.py"))
    files = [file for file in all_files if file.startswith(_get_tests(path))]
    return sorted(files, key=lambda file: (Path(path).stem not in Path(file).stem, module not in _read(file)))


def _do_tests_fail(python: str, copy: Path, files: Sequence[str]) -> bool:
    """Run tests against the copy of the package; a hang is a failure too."""
    options = (
        "-x",
        "-q",
        "-m",
        "not untraced and not release",
        "-p",
        "no:randomly",
        "-p",
        "no:cacheprovider",
    )
    # With -P, Python does not put the working folder, which has the original, in front of the copy.
    environment = os.environ | {"PYTHONPATH": os.pathsep.join((str(copy), str(ROOT)))}
    command = (python, "-P", "-m", "pytest", *options, *files)
    try:
        done = subprocess.run(
            command, cwd=ROOT, env=environment, capture_output=True, text=True, timeout=_HANG_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        return True
    # Exit code 4 is that of a wrong option, but also of a conftest.py that cannot import the mutant.
    if done.returncode and done.returncode not in _TESTS_FAILED and "while loading conftest" not in done.stderr:
        sys.exit(f"mutants: pytest ended with {done.returncode}\n{done.stdout}{done.stderr}")
    return bool(done.returncode)


def is_caught(mutant: Mutant, python: str, copy: Path) -> bool:
    """Whether a test of its package fails with a mutant."""
    file = copy / mutant.path
    try:
        _replace(file, mutant.make_source())
        return _do_tests_fail(python, copy, _list_test_files(mutant.path))
    finally:
        _replace(file, _read(mutant.path))


def _replace(file: Path, source: str) -> None:
    """Python would keep the compiled module if the size and the second of the change were the same."""
    file.write_text(source, encoding="utf-8")
    for compiled in (file.parent / "__pycache__").glob(f"{file.stem}.*.pyc"):
        compiled.unlink()


def main() -> None:
    """Draw the mutants, run the tests, and print those that survive."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", default=list(_TESTS), help="only the modules below these paths")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=60)
    parser.add_argument("--python", default=".venv-test/bin/python", help="the Python that runs the tests")
    arguments = parser.parse_args()
    mutants = [mutant for path in list_modules(arguments.paths) for mutant in list_mutants(path)]
    drawn = Random(arguments.seed).sample(mutants, min(arguments.count, len(mutants)))
    survivors = []
    with tempfile.TemporaryDirectory(prefix="kuberay-mutants-") as folder:
        copy = Path(folder)
        shutil.copytree(ROOT / "advisor", copy / "advisor")
        for mutant in drawn:
            has_failed = is_caught(mutant, arguments.python, copy)
            survivors += [] if has_failed else [mutant]
            sys.stdout.write(
                f"caught   {mutant.path}:{mutant.line}\n" if has_failed else f"SURVIVED {mutant.describe()}\n"
            )
            sys.stdout.flush()
        # Tests that always fail would catch every mutant. A survivor has shown that those of its package pass.
        passed = {_get_tests(mutant.path) for mutant in survivors}
        for tests in sorted({_get_tests(mutant.path) for mutant in drawn} - passed):
            if _do_tests_fail(arguments.python, copy, tests):
                sys.exit(f"mutants: {' and '.join(tests)} fail without any mutant")
    caught_count = len(drawn) - len(survivors)
    sys.stdout.write(f"{caught_count} of {len(drawn)} caught; drawn from {len(mutants)} with seed {arguments.seed}\n")


if __name__ == "__main__":
    main()
