"""Input and result of a file form."""

from dataclasses import dataclass, fields
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from advisor.errors import AdvisorError
from advisor.model.inputs.facts import Facts
from advisor.model.inputs.source_data import ReadNote
from advisor.sources.text.text_stream import LineReader

if TYPE_CHECKING:
    from advisor.sources.metrics.pasted_metrics import SavedScrapes


@dataclass(frozen=True)
class InputFile:
    """A file or folder that can be read several times."""

    path: Path

    @cached_property
    def head(self) -> str:
        """The first 256 KiB, unpacked and decoded; "" for a folder."""
        return LineReader(self.path).read_head().decode("utf-8", "replace") if self.path.is_file() else ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Contents:
    """The evidence in one file, or in several: ``+`` merges them.

    Recordings and logs may be larger than the memory, so they stay files until they are analysed.
    """

    recordings: tuple[Path, ...] = ()  # samples with times
    logs: tuple[Path, ...] = ()
    pastes: tuple[Path, ...] = ()  # kubectl's output and single messages; a log may contain these too
    scrapes: "tuple[SavedScrapes, ...]" = ()
    facts: tuple[tuple[str, Facts], ...] = ()  # each with the name of its file
    notes: tuple[ReadNote, ...] = ()
    errors: tuple[AdvisorError, ...] = ()  # of unusable files; reported as notes if another file is usable

    def __add__(self, other: "Contents") -> "Contents":
        """Merge the contents of two files or parts."""
        names = (field.name for field in fields(self))
        return Contents(**{name: getattr(self, name) + getattr(other, name) for name in names})

    @property
    def kind(self) -> str:
        """The kinds of evidence without time series, for the report; "" if there is none."""
        kinds = {"facts": self.facts, "log": self.logs, "scrape": self.scrapes, "paste": self.pastes}
        return " and ".join(kind for kind, evidence in kinds.items() if evidence)

    def list_notes(self) -> tuple[ReadNote, ...]:
        """Return the notes, and one for each unusable file."""
        return (*self.notes, *map(_describe_unused, self.errors))


def _describe_unused(error: AdvisorError) -> ReadNote:
    hint = f" ({error.hint})" if error.hint else ""
    return ReadNote(where=Path(error.where).name, message=f"not used: {error.message}{hint}")


class FileForm(Protocol):
    """A module that reads one form of file."""

    def recognise(self, file: InputFile) -> bool:
        """Whether the file has content of this form, judged by its beginning."""
        ...

    def read(self, file: InputFile) -> Contents:
        """Return all evidence in the file; an InputError if it has none."""
        ...
