"""Evidence in a log or a paste that suggests a cause, but does not prove it."""

from typing import NamedTuple

from advisor.model.finding import FindingCode, PossibleCause


class Hint(NamedTuple):
    """What was seen, what it suggests, and the one thing that would settle it. It changes no setting.

    Each text is a sentence without its capital and its full stop.
    """

    code: FindingCode  # the finding that proof would give
    where: str  # the file
    seen: str
    suggestion: str
    next_step: str

    @property
    def cause(self) -> PossibleCause:
        """The hint as one of a report's candidates."""
        return PossibleCause(code=self.code, reason=self.seen)
