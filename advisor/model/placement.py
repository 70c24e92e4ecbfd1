"""Where an operator runs, so that patches can name it."""

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True)
class Placement:
    """The names that were found in the cluster; None where the input lacks one."""

    namespace: str | None = None
    deployment: str | None = None
    container: str | None = None
    kubectl: str = "kubectl"  # with the quoted options that select the cluster


UNKNOWN_PLACEMENT: Final = Placement()
