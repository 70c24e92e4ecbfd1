"""Selection of a built-in profile or a profile file (docs/formats.md)."""

from pathlib import Path
from typing import Any, Final

import msgspec

from advisor.errors import UnknownNameError, nearest
from advisor.knowledge.profile import KUBERAY_NAME, Profile
from advisor.knowledge.profiles import PROFILES, get_profile
from advisor.knowledge.recognition import ProfileChoice

AUTO: Final = "auto"
"""Chooses the profile by what the input shows of the operator."""
_ENDINGS: Final = (".yaml", ".yml", ".json")
_PAGE: Final = "`kuberay-advisor docs formats profile`"


def get_profile_file(text: str) -> Path | None:
    """Return the file that the text names, None for a profile's name."""
    return Path(text) if "/" in text or "\\" in text or text.lower().endswith(_ENDINGS) else None


def make_profile_absolute(text: str, folder: Path) -> str:
    """Resolve a path relative to a folder; a profile's name is returned unchanged."""
    path = get_profile_file(text)
    return text if path is None else str(folder / path)


def check_profile(text: str) -> str:
    """Return a path or a known name; an UnknownNameError for anything else."""
    if text != AUTO and get_profile_file(text) is None and get_profile(text) is None:
        names = [profile.name for profile in PROFILES]
        longer = next((f"did you mean {name}?" for name in names if name.startswith(text)), "")
        meant = nearest(text, names, longer)
        raise UnknownNameError(
            f"there is no profile {text!r}",
            where="profile",
            hint=f"{meant}{meant and ' '}there are {AUTO}, {', '.join(names)}, and files of your own (.yaml)",
        )
    return text


def select_profile(text: str | None) -> ProfileChoice | None:
    """Return the named profile, None for automatic choice; errors as for `check_profile` and `read_profile`."""
    if text is None or check_profile(text) == AUTO:
        return None
    path = get_profile_file(text)
    if path is not None:
        return ProfileChoice(profile=read_profile(path), why=f"it was chosen, from the file {path.name}")
    profile = get_profile(text)
    assert profile is not None
    return ProfileChoice(profile=profile, why="it was chosen")


def read_profile(path: Path) -> Profile:
    """Read and check a profile file; errors are those of `YamlFormat.read`."""
    # Imported here: most analyses read no profile file, and YAML is slow to import.
    from advisor.sources.text.strict_yaml import YamlFormat

    return YamlFormat("profile", Profile, _PAGE).read(path, _convert)


def _convert(document: dict[str, Any]) -> Profile:
    profile = msgspec.convert(document, Profile)
    if profile.name == KUBERAY_NAME:
        message = (
            f"the name {KUBERAY_NAME!r} is that of the profile with KubeRay's releases; choose another - at `$.name`"
        )
        raise msgspec.ValidationError(message)
    return profile
