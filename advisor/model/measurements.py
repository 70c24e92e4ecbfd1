"""What is measured from the operator's log and the changes of objects, as an input of the analysis."""

import msgspec

from advisor.model.harm import Harm
from advisor.model.incident import Request
from advisor.model.inputs.work import Work
from advisor.model.reason import Reason


class Measurements(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A watcher measures these as things happen, so they are whole even if it has dropped the raw lines.

    Times are Unix seconds. Recordings store it, so new fields need a default.
    """

    finished: tuple[Request, ...]
    unfinished: tuple[Request, ...]
    reasons: tuple[Reason, ...]
    unwatched: tuple[tuple[float, float], ...] = ()  # start and end of the times in which no request could be seen
    requests_since: float = 0.0  # requests that finished earlier were dropped
    objects_since: float = 0.0  # likewise the raw changes of objects
    work: Work | None = None  # without it, the log is measured again
    downtimes: tuple[tuple[float, float], ...] = ()  # in which no replica ran and led, beyond a usual handover
    harms: tuple[Harm, ...] = ()
    risk_times: tuple[tuple[float, float], ...] = ()  # in which RayJobs queued so long that their ends would fail
