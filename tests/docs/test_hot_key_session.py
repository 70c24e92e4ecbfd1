"""The commands name a hot object as docs/sidecar.md promises, each in a process of its own."""

from pathlib import Path

import pytest

from tests.docs.examples import run_section
from tests.support import find_tool

pytestmark = [pytest.mark.long, pytest.mark.untraced]


def test_report_and_metrics_of_the_watcher_name_the_object_that_a_client_keeps_writing(tmp_path: Path) -> None:
    find_tool("curl")
    session = Path(__file__).with_name("hot_key_session.md").read_text(encoding="utf-8")
    run_section(session, tmp_path)  # asserts that each command succeeds, and prints the lines shown
