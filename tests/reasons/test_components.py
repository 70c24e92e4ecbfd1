"""Each component's messages have their own kind and words, and a new component is one file."""

import re
import subprocess
import sys
from pathlib import Path
from string import Formatter

import pytest

from advisor.model.reason import ObjectId, Statement, StatementSource
from advisor.reasons.components import COMPONENTS
from advisor.reasons.explanation import explain
from advisor.reasons.holds import Hold
from advisor.reasons.kinds import PAGES
from advisor.reasons.matching import explain_harmless, list_patterns, match_statement
from fakes.paths import ROOT

SUBJECT = ObjectId("RayJob", "team-a", "demo")
_LINES = Path(__file__).with_name("messages.txt").read_text(encoding="utf-8").splitlines()
ROWS = [[cell.strip() for cell in line.split("|")] for line in _LINES if line and not line.startswith("#")]
WITH_OWN_TESTS = (StatementSource.CONTAINER_LOG, StatementSource.SPEC)
"""Components with patterns for these sources are tested with their readers."""


def make_statement(key, message):
    where, _, reporter = key.partition(" by ")
    source, _, reason = where.partition(" ")
    if source in StatementSource:
        return Statement(source=StatementSource(source), reason=reason, message=message, reporter=reporter)
    return Statement(source=StatementSource.CONDITION, about=source, reason=reason, message=message)


def test_message_has_its_kind_and_words():
    wrong = []
    for key, message, kind, words in ROWS:
        statement = make_statement(key, message)
        if (match := match_statement(statement)) is None:
            found = "harmless", explain_harmless(statement)
        else:
            found = match.kind, " ".join(explain(Hold(SUBJECT, statement, match, 0.0), SUBJECT)[:2])
        if found[0] != kind or words not in found[1]:
            wrong.append((key, message, found))
    assert wrong == []


@pytest.mark.parametrize("component", COMPONENTS, ids=lambda component: component.name)
@pytest.mark.long
def test_every_pattern_has_a_source_and_a_message(component):
    patterns = [pattern for own in component.patterns.values() for pattern in own]
    assert all(component.patterns)
    if not any(source in pattern.on for pattern in patterns for source in WITH_OWN_TESTS):
        statements = [make_statement(key, message) for key, message, _, _ in ROWS]
        matched = {match.pattern for match in map(match_statement, statements) if match}
        harmless = set(map(explain_harmless, statements))
        unused = [
            pattern
            for pattern in patterns
            if pattern not in matched and (pattern.kind or pattern.meaning not in harmless)
        ]
        assert [(pattern.on, pattern.text) for pattern in unused] == []


def test_wordings_name_only_known_values():
    of_place = {"namespace", "kind", "name", "pod", "container", "workload", "job", "ray_service"}
    known = of_place | {"restarted_pod", "restarted_container", "reporter", "request"}
    for pattern in list_patterns():
        texts = (pattern.meaning, pattern.fix, *pattern.commands)
        named = {field for text in texts for _, field, _, _ in Formatter().parse(text) if field}
        assert named <= known | re.compile(pattern.text).groupindex.keys(), pattern.text
    assert all(page.meaning and page.fix for page in PAGES.values())


TRIAL_COMPONENT = """
from advisor.model.reason import Owner, ReasonKind
from advisor.reasons.component import Component, Pattern

_DENIED = Pattern(
    ReasonKind.CONTAINER_CONFIG,
    r"budget (?P<budget>\\w+) is spent",
    on="event OverBudget",
    meaning="its budget {budget} is spent",
    fix="Ask for more.",
    commands=("kubectl describe budget {budget}",),
    owner=Owner.PLATFORM,
)
COMPONENT = Component("budgets", {"example/budgets pkg/events.go": (_DENIED,)}, reporters="budget-controller")
"""
TRIAL = """
import sys
from advisor.reasons.components import COMPONENTS
sys.path += sys.argv[1:]
import budgets
COMPONENTS.append(budgets.COMPONENT)

from advisor.reasons.chains.marking import ChainCollector
from tests.sources.pastes.pasting import read
from fakes.kubernetes.objects import NOW
from fakes.kubernetes.objects import Cluster
from fakes.kubernetes.objects import event
from fakes.kubernetes.objects import pod
from tests.reasons.chains.objects import cluster

denial = event("Pod/demo-head-x7k2p", "OverBudget", "budget gpus is spent")
live, collector = Cluster(cluster(), pod(), denial), ChainCollector()
for change in live.changes:
    collector.add(change)
cause = collector.finish(live.track(), NOW).list_unready()[0].cause
pasted = read("  Warning  OverBudget  5s  budget-controller  budget gpus is spent\\n").reasons[0]
for found in (live.reasons[0], cause, pasted):
    print(found.summary.rpartition(": ")[2], found.fix, found.next_step, found.owner, sep="|")
"""


@pytest.mark.long
def test_new_component_needs_one_file_and_its_line_in_the_registry(tmp_path):
    (tmp_path / "budgets.py").write_text(TRIAL_COMPONENT)
    done = subprocess.run([sys.executable, "-c", TRIAL, tmp_path, ROOT], capture_output=True, text=True, check=True)
    expected = "its budget gpus is spent|Ask for more.|kubectl describe budget gpus|platform"
    assert done.stdout.splitlines() == [expected] * 3
