"""A kill loop: the operator's container is killed again and again. All times are Unix seconds.

Between two kills the operator runs, and may even serve every request in time. But each restart can fail jobs, so the
whole loop is one harm (`model.harm`), and with that one incident. It lasts until the operator has clearly outlived its
last run. Suppose that it was killed for memory after a run of 100 s, and started again at second 500:

>>> 500.0 + get_probation_seconds(100.0, MEMORY)
700.0
"""

from typing import Final, NamedTuple

from advisor.model.harm import KILLED, Harm

# Why the container is killed. These are no enum, so that a reader can skip a cause that a later release adds.
UNKNOWN: Final = ""  # metrics show only the restarts
SIGNAL: Final = "signal"  # it was told to stop, which in a Pod that stays is nearly always for a probe
PROBE: Final = "probe"  # an Event says how its liveness or startup probe fails, and that is not `METRICS_TIMEOUT`
METRICS_TIMEOUT: Final = "metrics-timeout"  # an Event says that such a probe on /metrics times out
MEMORY: Final = "memory"
_CAUSES: Final = (UNKNOWN, SIGNAL, PROBE, METRICS_TIMEOUT, MEMORY)
"""The one that says most comes last."""

MIN_KILLS: Final = 2
BACKOFF_SECONDS: Final = 300.0
"""The kubelet's longest pause between a container's exit and its next start."""
MAX_RUN_SECONDS: Final = 600.0
"""The kubelet forgets its back-off once a container has run for this long (kubernetes/kubernetes,
pkg/kubelet/kubelet.go). Kills that lie further apart are no loop."""
_SETTLED_FACTOR: Final = 2.0
_MIN_PROBATION_SECONDS: Final = 60.0
"""By then a new process has the lease, and has listed all objects."""
_MIN_PROBE_PROBATION_SECONDS: Final = 300.0
"""A probe kills only after several failures in a row, so near its timeout the runs vary by chance."""


def get_probation_seconds(run_seconds: float, cause: str) -> float:
    """Return for how long the operator has to run until a loop with such runs is over."""
    is_by_probe = cause in (SIGNAL, PROBE, METRICS_TIMEOUT)
    min_seconds = _MIN_PROBE_PROBATION_SECONDS if is_by_probe else _MIN_PROBATION_SECONDS
    return min(MAX_RUN_SECONDS, max(min_seconds, _SETTLED_FACTOR * run_seconds))


class KillLoop(NamedTuple):
    """At least `MIN_KILLS` kills of the operator's container in one Pod."""

    since: float  # the first kill that is known
    last_kill: float
    expires: float  # when the loop is over, unless another kill comes
    kill_count: int  # there may have been more
    cause: str

    def join(self, later: "KillLoop") -> "KillLoop":
        """Return the loop with what a later look shows of it. Events expire, so the known cause stays."""
        return KillLoop(
            since=min(self.since, later.since),
            last_kill=max(self.last_kill, later.last_kill),
            expires=later.expires,
            kill_count=max(self.kill_count, later.kill_count),
            cause=max(self.cause, later.cause, key=_CAUSES.index),
        )

    def end_by(self, time: float) -> "KillLoop":
        """Return the loop of a Pod that is gone at this time."""
        return self._replace(expires=min(self.expires, time))

    def to_harm(self, subject: str, now: float) -> Harm:
        """Return the loop as far as it has come by ``now``."""
        until = max(min(now, self.expires), self.since + 1.0)
        is_ongoing = now < self.expires
        return Harm(
            kind=KILLED,
            subject=subject,
            since=self.since,
            until=until,
            count=self.kill_count,
            is_ongoing=is_ongoing,
            cause=self.cause,
        )
