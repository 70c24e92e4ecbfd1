"""Reader of facts files, for users without samples (docs/formats.md).

An evaluation case can be read as a facts file: its additional keys are ignored.
"""

from pathlib import Path
from typing import Any

import msgspec

from advisor.knowledge.profiles import PROFILES, get_profile
from advisor.model.inputs.facts import ControllerFacts, Facts
from advisor.sources.text.strict_yaml import YamlFormat, add_place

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
        try:
            msgspec.convert(controller, ControllerFacts)
        except msgspec.ValidationError as error:
            raise msgspec.ValidationError(add_place(str(error), f"$.controllers.{name}")) from error
    facts = msgspec.convert(document, Facts)
    profile = facts.operator.profile
    if profile is not None and get_profile(profile) is None:
        names = ", ".join(profile.name for profile in PROFILES)
        raise msgspec.ValidationError(f"there is no profile {profile!r}: there are {names} - at `$.operator.profile`")
    return facts
