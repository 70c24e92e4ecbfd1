"""What the commands of this benchmark share: their options, and their tables in its README."""

import argparse
from pathlib import Path
from typing import Final

_ROOT: Final = Path(__file__).parents[2]
_DOCUMENT: Final = _ROOT / "benchmarks" / "regret" / "README.md"


def _parse_seeds(text: str) -> range:
    first, _, last = text.partition("-")
    seeds = range(int(first), int(last or first) + 1)
    if not seeds:
        raise argparse.ArgumentTypeError(f"{text} ends before it begins")
    return seeds


def make_parser(module: str, description: str) -> argparse.ArgumentParser:
    """Return the options of a command that scores the advice."""
    parser = argparse.ArgumentParser(prog=f"python -m {module}", description=description)
    parser.add_argument("seeds", nargs="*", type=_parse_seeds, help="such as 7 or 0-29; by default the published ones")
    parser.add_argument("--verbose", action="store_true", help="print each load, not only the misses")
    parser.add_argument("--cache", type=Path, default=_ROOT / ".regret-cache", help="folder for recordings and runs")
    parser.add_argument("--jobs", type=int, help="processes; by default one for each core")
    return parser


def publish(name: str, tables: str) -> None:
    """Replace the tables between the README's marks of this name."""
    begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->\n"
    text = _DOCUMENT.read_text(encoding="utf-8")
    _DOCUMENT.write_text(text.partition(begin)[0] + begin + tables + text[text.index(end) :], encoding="utf-8")
