"""Reader of facts files, for users without samples (docs/formats.md).

An evaluation case can be read as a facts file: its additional keys are ignored.
"""

from pathlib import Path
from typing import Any

import msgspec

from advisor.knowledge.profiles import PROFILES, get_profile
from advisor.model.inputs.facts import ControllerFacts, Facts
from advisor.sources.text.strict_yaml import YamlFormat, report_at
from advisor.sources.text.typed_values import make_value_error

_FORMAT = YamlFormat(
    "facts file",
    Facts,
    "`kuberay-advisor docs formats facts-file`",
    instead="was a recording meant?",
    ignored=("id", "title", "source", "stated", "expected"),
)


def read_facts(path: Path) -> Facts:
    """Read and check a facts file; errors are those of `YamlFormat.read`."""
    return _FORMAT.read(path, _convert)


def _convert(document: dict[str, Any]) -> Facts:
    # Check each controller separately, so that an error names it.
    controllers = document.get("controllers")
    for name, controller in controllers.items() if isinstance(controllers, dict) else ():
        with report_at(f"$.controllers.{name}"):
            msgspec.convert(controller, ControllerFacts)
    facts = msgspec.convert(document, Facts)
    profile = facts.operator.profile
    if profile is not None and get_profile(profile) is None:
        names = ", ".join(profile.name for profile in PROFILES)
        raise make_value_error(f"there is no profile {profile!r}: there are {names}", "$.operator.profile")
    return facts
