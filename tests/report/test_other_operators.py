"""Reports on operators that are not KubeRay's."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest

from advisor.analysis import Options, load_facts, make_report
from advisor.report.rendering.json_report import render_json
from advisor.sources.files.facts import read_facts
from tests.report.forms import plain_report

KUBERAY_TERMS: Final = re.compile(
    r"KubeRay|(?<!-)kuberay(?!-advisor)|raycluster|rayjob|rayservice|reconcileConcurrency|kubeClient|--reconcile-concurrency",
    re.IGNORECASE,
)


def texts(value: Any) -> Iterator[str]:
    """Yield every string in a JSON value."""
    if isinstance(value, str):
        yield value
    for item in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from texts(item)


@pytest.mark.long
def test_advice_for_other_operators_has_no_kuberay_terms(shared: Path) -> None:
    seen = 0
    for path in sorted((shared / "cases").glob("*.facts.yaml")):
        loaded = load_facts(read_facts(path))
        if loaded.observed.choice.profile.is_kuberay:
            continue
        seen += 1
        report = make_report(loaded, Options())
        document = json.loads(render_json(report))
        phrases = {text for part in (document["findings"], document["advice"]["actions"]) for text in texts(part)}
        text = plain_report(report, width=10_000, verbose=True)
        for phrase in sorted(phrases, key=len, reverse=True):
            text = text.replace(phrase, "")
        assert KUBERAY_TERMS.findall(text) == [], path.name
    assert seen
