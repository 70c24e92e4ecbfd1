"""Commands import only what they need, to start quickly."""

import gc
import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import run

_PROGRAM = """
import json, sys
from advisor.cli import main
try:
    main(sys.argv[1:])
finally:
    print(json.dumps(sorted(sys.modules)))
"""


def list_imports(*args: str) -> set[str]:
    """Return the modules that one run of the command imports."""
    done = subprocess.run([sys.executable, "-c", _PROGRAM, *args], capture_output=True, text=True, check=True)
    return set(json.loads(done.stdout.splitlines()[-1]))


@pytest.mark.parametrize("option", ["--help", "--version"])
@pytest.mark.long
def test_bare_program_imports_no_analysis(option: str) -> None:
    modules = list_imports(option)
    assert "advisor.cli.commands" in modules
    if option == "--version":
        assert not modules & {"rich", "yaml", "ssl", "urllib3", "advisor.analysis", "advisor.cli.analyzing.record"}


def test_garbage_collection_is_on_after_the_imports() -> None:
    assert run("explain") == 0
    assert gc.isenabled()


@pytest.mark.long
def test_facts_analysis_imports_no_other_sources_or_formats(tmp_path: Path) -> None:
    facts = tmp_path / "a.facts.yaml"
    facts.write_text("controllers: {raycluster: {max_concurrent_reconciles: 1, utilisation: 1}}\n", encoding="utf-8")
    modules = list_imports("analyze", "--facts", str(facts))
    assert "advisor.sources.files.facts" in modules
    unneeded = {
        "ssl",
        "http.client",
        "urllib3",
        "rich.markdown",
        "advisor.sources.recordings.recording",
        "advisor.sources.metrics.scraping",
    }
    assert not modules & (
        unneeded
        | {
            "advisor.report.rendering.html_renderer",
            "advisor.report.rendering.markdown_renderer",
            "advisor.cli.analyzing.compare",
        }
    )
