"""Counts the reconciles that the operator's own counter shows, but its log does not.

From KubeRay 1.4 on, the reconcile of a RayCluster that no longer exists writes no line (``Reconcile`` in
``ray-operator/controllers/ray/raycluster_controller.go``; 1.3 wrote "Read request instance not found error!"). Each
change of its Pods and Services during garbage collection queues its key again, so where jobs come and go, these are up
to half of all reconciles. A sampled or interrupted log loses others.

How many of those changes the operator's queue merged depends on milliseconds, so watches cannot count them either.
"""

from collections import Counter, deque
from collections.abc import Mapping
from typing import Final

_CONFIRMING_SCRAPES: Final = 3
"""A difference counts once it has lasted for so many scrapes: lines come late from a new leader or connection."""


class UnloggedReconciles:
    """Compares one controller's counter of reconciles with those in its log.

    The count is the largest lasting difference so far, so it never falls, and an error of timing does not add up.

    Attributes:
        results: unlogged reconciles since the first scrape, by result.
    """

    def __init__(self) -> None:
        self.results: Counter[str] = Counter()
        self._differences: Counter[str] = Counter()
        self._totals = deque([0], maxlen=_CONFIRMING_SCRAPES)  # of the last differences
        self._before: tuple[Counter[str], Counter[str]] | None = None

    def restart(self, logged: Mapping[str, int]) -> None:
        """Record that the operator's counter starts at zero, when the log has shown so many reconciles."""
        if self._before is not None:
            self._before = Counter(), Counter(logged)

    def add_scrape(self, own: Mapping[str, float], logged: Mapping[str, int], in_progress: int) -> None:
        """Compare the counts by result at the time of a scrape.

        Args:
            own: the operator's counter, which falls after a restart.
            logged: reconciles in the log that have ended.
            in_progress: reconciles in the log whose end is not known yet; the operator may have counted them.
        """
        own_now, logged_now = Counter({result: round(count) for result, count in own.items()}), Counter(logged)
        before, self._before = self._before, (own_now, logged_now)
        if before is None:
            return
        own_before, logged_before = before
        has_restarted = own_now.total() < own_before.total()
        step = own_now.copy() if has_restarted else own_now - own_before
        step.subtract(logged_now - logged_before)
        if has_restarted and step.total() < 0:
            # The log also has the last reconciles of the old process, which no scrape has shown.
            return
        self._differences.update(step)
        self._totals.append(self._differences.total() - in_progress)
        self._count(min(self._totals) - self.results.total())

    def _count(self, missing: int) -> None:
        """Add reconciles to the results that lack the most.

        The total decides, since the result of a reconcile without a last line is only inferred from the log.
        """
        for result, lack in (self._differences - self.results).most_common():
            if missing <= 0:
                return
            self.results[result] += min(lack, missing)
            missing -= lack
