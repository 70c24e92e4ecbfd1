import re
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest
import yaml

from advisor.analysis import Options, load_facts, make_report
from advisor.model.inputs import facts
from advisor.model.inputs.facts import Facts
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.sources.files.facts import read_facts
from scripts.manual_pages import read_example

EXAMPLE: Final = read_example("formats", "facts-file")
PARTS: Final = tuple(
    (kind, field)
    for kind in vars(facts).values()
    if isinstance(kind, type) and issubclass(kind, msgspec.Struct)
    for field in kind.__struct_fields__
)


def example(folder: Path) -> Path:
    """Write the page's example to a file."""
    path = folder / "example.facts.yaml"
    path.write_text(EXAMPLE, encoding="utf-8")
    return path


@pytest.mark.parametrize(("kind", "field"), PARTS, ids=lambda value: getattr(value, "__name__", value))
def test_every_key_is_in_the_example(kind: type[msgspec.Struct], field: str) -> None:
    assert re.search(rf"\b{field}:", EXAMPLE), f"{kind.__name__}.{field}"


def test_the_example_is_complete_and_leads_to_advice(tmp_path: Path) -> None:
    parsed = read_facts(example(tmp_path))
    parts = (
        parsed,
        parsed.operator,
        *parsed.controllers.values(),
        parsed.client,
        parsed.external,
        parsed.process,
        parsed.demand,
    )
    absent = [name for part in parts for name in part.__struct_fields__ if getattr(part, name) in (None, (), {})]
    assert absent == []
    report = make_report(load_facts(parsed), Options())
    assert report.findings[0].code.value == "workers-saturated"
    assert [(name, knob.direction.value) for name, knob in report.advice.knobs()][:3] == [
        ("concurrency", "raise"),
        ("qps", "keep"),
        ("burst", "keep"),
    ]


def test_every_key_of_the_example_affects_the_signals(tmp_path: Path) -> None:
    document = yaml.safe_load(example(tmp_path).read_text(encoding="utf-8"))
    places = [(part, document[part]) for part in ("operator", "client", "external", "process", "demand")]
    places += [(name, controller) for name, controller in document["controllers"].items()]
    complete = observed(document)
    for part, place in places:
        for key in place.keys() - {"profile"}:  # the example's profile is also detected automatically
            value = place.pop(key)
            assert observed(document) != complete, (part, key)
            place[key] = value


def observed(document: dict[str, Any]) -> tuple[object, ...]:
    """Return the signals and the profile choice derived from a facts file."""
    observation = FactsObservation(msgspec.convert(document, Facts))
    return observation.signals(observation.window), observation.choice
