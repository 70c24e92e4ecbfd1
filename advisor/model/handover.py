"""The handover of one start of the operator, which `advisor.signals.requests.handovers` measures."""

import enum
from typing import Final

import msgspec

from advisor.model.signal import Window

LEASE_WAIT_SECONDS: Final = 17.0
"""A new process usually waits so long to lead: the old one's lease lasts 15 s, and it asks every 2 s."""
USUAL_HANDOVER_SECONDS: Final = 60.0
"""In a rollout or restart, the next process is seen to lead within this time. The old one's lease lasts 15 s
(kubernetes-sigs/controller-runtime, pkg/manager/internal.go), and a scrape on each side may show no leader."""
MAX_HANDOVER_SECONDS: Final = 300.0
"""An operator that has not taken over by then is failing, and that is an effect of its settings. KubeRay exits if its
caches have not synced within two minutes (controller-runtime, `CacheSyncTimeout`), which leaves time for a resync."""


class StartKind(enum.StrEnum):
    """Why a process of the operator started.

    A `rollout` came with other settings. A `restart` replaced a process with the same settings at the same address,
    which is usually a crash. Any `other` start is that of a new Pod, or of the first process in the data.
    """

    ROLLOUT = "rollout"
    RESTART = "restart"
    OTHER = "other"


class Handover(msgspec.Struct, frozen=True, kw_only=True):
    """One start of the operator, in Unix times. A time is null if no scrape shows it."""

    kind: StartKind
    began_at: float
    idle_until: float | None = None  # the last scrape without a reconcile, within the time of a usual handover
    led_by: float | None = None  # the first scrape with a reconcile
    served_by: float | None = None  # the first scrape at which the existing objects no longer held up new requests
    drained_by: float | None = None  # the first scrape at which all existing objects had been reconciled
    scrape_seconds: float  # the usual time between two scrapes

    @property
    def idle(self) -> Window | None:
        """The time in which the process is proven to have reconciled nothing."""
        return None if self.idle_until is None else Window(self.began_at, self.idle_until)

    @property
    def lease_wait(self) -> Window:
        """The likely time before the process led: the usual wait, as far as the scrapes allow it."""
        end = max(self.began_at + LEASE_WAIT_SECONDS, self.idle_until or self.began_at)
        return Window(self.began_at, min(end, self.led_by or end))

    @property
    def pause(self) -> Window:
        """The time from the last scrape that can show the old process at work to the first that can show this one."""
        return Window(self.began_at - self.scrape_seconds, (self.idle_until or self.began_at) + self.scrape_seconds)

    def covers(self, window: Window) -> bool:
        """Whether a time lies within a usual handover around this start, or ends with a longer initial list."""
        end = max(self.began_at + USUAL_HANDOVER_SECONDS, self.served_by or self.began_at)
        return self.began_at - USUAL_HANDOVER_SECONDS <= window.start and window.end <= end

    def find_serving_time(self, end: float) -> Window:
        """Return the process's time after the handover, up to ``end``. It is empty if the handover lasts until then."""
        start = self.served_by or self.began_at + MAX_HANDOVER_SECONDS
        return Window(min(start, end), end)

    def is_near(self, window: Window, seconds: float) -> bool:
        """Whether all of a time lies within some seconds of this start, as exactly as scrapes can show that."""
        distance_seconds = max(self.began_at - window.start, window.end - self.began_at)
        return distance_seconds <= seconds + self.scrape_seconds

    def overlaps(self, window: Window) -> bool:
        """Whether a time has a part of this handover, which lasts as long as usual, or until its list was drained."""
        usual_end = self.began_at + max(USUAL_HANDOVER_SECONDS, self.scrape_seconds)
        return self.began_at <= window.end and (window.start < usual_end or self.drains_after(window.start))

    def is_idle_at(self, time: float) -> bool:
        """Whether the process is proven to have run at a Unix time, without having reconciled anything yet."""
        return self.idle is not None and time in self.idle

    def drains_after(self, time: float) -> bool:
        """Whether the initial list is known to have been drained only after a Unix time."""
        return self.drained_by is not None and time < self.drained_by

    def has_stalled(self, now: float) -> bool:
        """Whether no reconcile has followed this start, although a usual handover would be over."""
        return self.led_by is None and not self.is_near(Window(now, now), USUAL_HANDOVER_SECONDS)
