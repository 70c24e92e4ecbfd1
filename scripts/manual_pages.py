"""The pages of the manual, their sections and their code blocks."""

import re
from typing import Final

from advisor.cli.manual_search import split_sections
from fakes.paths import ROOT

_PATTERNS: Final = (
    "*.md",
    "docs/**/*.md",
    "fakes/*.md",
    "lab/**/*.md",
    "benchmarks/diagnosis.md",
    "benchmarks/regret/*.md",
)
PAGES: Final = sorted(page for pattern in _PATTERNS for page in ROOT.glob(pattern))
TASKS: Final = sorted(page.stem for page in (ROOT / "docs" / "tasks").glob("*.md"))
BLOCK: Final = re.compile(r"^(?:<!-- ([^\n]+) -->\n)?```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
"""The comment before a code block, its language and its text."""


def read_section(page: str, anchor: str) -> str:
    """A section of a page in docs/, with its subsections."""
    return split_sections((ROOT / "docs" / f"{page}.md").read_text(encoding="utf-8"))[anchor]


def read_example(page: str, anchor: str) -> str:
    """The first YAML block of a section."""
    return next(str(text) for _, language, text in BLOCK.findall(read_section(page, anchor)) if language == "yaml")


def read_task_files(task: str) -> dict[str, str]:
    """The blocks of a task's page that are marked as files, by their names."""
    blocks = BLOCK.findall((ROOT / "docs" / "tasks" / f"{task}.md").read_text(encoding="utf-8"))
    return {comment.removeprefix("file: "): text for comment, _, text in blocks if comment.startswith("file: ")}


def read_readme_installation() -> str:
    """README's commands that create the login's Secret and install the chart."""
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    return "\n".join(re.findall(r"^(?:kubectl .* create secret|helm install) .*", readme, re.MULTILINE))
