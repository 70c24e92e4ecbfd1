"""Slots: the places in a file that decide a setting."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from advisor.knowledge.command_line import effective_flags
from advisor.manifests.settings.yaml_file import Place

RESTART: Final = "The operator reads its configuration file only when it starts: restart it after the rollout."


@dataclass(frozen=True, slots=True)
class Slot:
    """Where a setting is written; ``present`` is None if the files do not set it."""

    place: Place | str
    present: str | None
    write: Callable[[str], None]
    note: str = ""  # what a reviewer of the change has to check; one line for each note
    has_default: bool = True  # whether a chart or a base may set it where the files do not
    default: str | None = None  # the chart's value, if the files show that it is in effect

    def with_notes(self, *notes: str) -> "Slot":
        """Return the slot with further notes; empty ones are left out."""
        return replace(self, note="\n".join(filter(None, (self.note, *notes))))


def make_field_slot(place: Place, note: str = "") -> Slot:
    """Return the slot of a key's value; a number keeps the type that it has in the file."""
    present = place.value

    def write(text: str) -> None:
        value: Any = text
        if text[-1].isdigit() and not isinstance(present, str):
            value = float(text) if isinstance(present, float) or "." in text else int(text)
        place.set(value)

    return Slot(place, None if present is None else str(present), write, note)


def find_flag_slot(arguments: Sequence[Place], flag: str) -> Slot | None:
    """Return the slot of a flag's last value, which is the one in effect; None without the flag."""
    words = read_words(arguments)
    for index, name, is_joined in reversed(list(effective_flags(words))):
        if f"--{name}" == flag:
            return _make_argument_slot(arguments[index]) if is_joined else make_field_slot(arguments[index + 1])
    return None


def read_words(arguments: Sequence[Place]) -> tuple[str, ...]:
    """Return the texts of arguments."""
    return tuple(str(argument.value) for argument in arguments)


def _make_argument_slot(place: Place) -> Slot:
    flag, _, present = place.value.partition("=")
    return Slot(place, present, lambda text: place.set(f"{flag}={text}"))
