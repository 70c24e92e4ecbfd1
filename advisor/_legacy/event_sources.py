"""Start of a controller's event sources; workers start after all have synced."""

from collections.abc import Callable
from enum import Enum

from advisor.queueing.controller_loop import CACHE_SYNC_TIMEOUT_NS, StartupError


class SourceState(Enum):
    """State of one source."""

    STARTING = "starting"
    SYNCING = "syncing"
    SYNCED = "synced"


class Sources:
    """The sources of one controller, each bounded by the cache sync timeout.

    Each source is started once. One added after the start begins immediately, and the workers do not wait for it. The
    driver reports the progress of each source, and calls `tick` to enforce the timeout.
    """

    def __init__(self, controller: str, timeout_ns: int = CACHE_SYNC_TIMEOUT_NS) -> None:
        self._controller = controller
        self._timeout_ns = timeout_ns
        self._starters: dict[str, Callable[[], None]] = {}
        self._states: dict[str, SourceState] = {}
        self._late: set[str] = set()
        self._started_ns: int | None = None
        self._has_controller_started = False
        self._is_over = False

    @property
    def is_synced(self) -> bool:
        """Whether the sources were started and all have synced."""
        return self._started_ns is not None and all(state is SourceState.SYNCED for state in self._states.values())

    @property
    def held(self) -> int:
        """Number of sources not started yet."""
        return len(self._starters)

    def watch(self, name: str, start: Callable[[], None]) -> None:
        """Add a source; start it immediately if the others have been started.

        Raises:
            StartupError: the name is taken.
        """
        if name in self._states or name in self._starters or name in self._late:
            raise StartupError(f"{self._controller}: a source named {name} exists already")
        if self._started_ns is None:
            self._starters[name] = start
        else:
            self._late.add(name)
            start()

    def warm_up(self, now_ns: int) -> None:
        """Start all sources, unless they have been started.

        With warmup the driver calls it before the election, otherwise `start` does.
        """
        if self._started_ns is not None:
            return
        self._started_ns = now_ns
        starters, self._starters = self._starters, {}
        self._states = dict.fromkeys(starters, SourceState.STARTING)
        try:
            for start in starters.values():
                start()
        except BaseException:
            self._is_over = True
            raise

    def start(self, now_ns: int) -> None:
        """Start the controller and all sources that are not started yet."""
        if self._has_controller_started:
            raise StartupError(f"{self._controller}: started more than once")
        self._has_controller_started = True
        self.warm_up(now_ns)

    def started(self, name: str) -> None:
        """Report that a source has started."""
        if self._states.get(name) is SourceState.STARTING:
            self._states[name] = SourceState.SYNCING

    def synced(self, name: str) -> None:
        """Report that every handler has processed a source's initial list."""
        if name not in self._late:
            self._states[name] = SourceState.SYNCED

    def failed(self, name: str, reason: str) -> None:
        """Report that a source could not start or sync, which ends the manager.

        Raises:
            StartupError: always, with the reason.
        """
        self._is_over = True
        raise StartupError(f"{self._controller}: source {name}: {reason}")

    def next_deadline_ns(self) -> int | None:
        """Return when the timeout ends, None if no source is waited for."""
        if self._started_ns is None or self.is_synced or self._is_over:
            return None
        return self._started_ns + self._timeout_ns

    def tick(self, now_ns: int) -> None:
        """Check the timeout.

        Raises:
            StartupError: a source has not started or synced in time.
        """
        deadline_ns = self.next_deadline_ns()
        if deadline_ns is None or now_ns < deadline_ns:
            return
        for name, state in self._states.items():
            if state is SourceState.STARTING:
                self.failed(name, "timed out: its start must not block")
            if state is SourceState.SYNCING:
                self.failed(name, "timed out waiting for its cache to sync")

    def cancel(self) -> None:
        """Stop waiting without an error, as the process ends."""
        self._is_over = True
