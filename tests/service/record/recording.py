"""The service's recorder, store, notifier and sender on a history file, in virtual time and in one thread."""

import resource
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.errors import AdvisorError
from advisor.service.notifying.delivery import Sender
from advisor.service.notifying.webhook import WebhookSettings
from advisor.service.record.values import RecordedIncident
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget, RunAnalysis
from advisor.service.state.freshness import Health, explain_outdated, get_platform_health
from advisor.service.state.history import SampleHistory, StoreSink, load_sent_notices
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.state.service_state import Service
from advisor.service.store.connections import MAX_UNWRITTEN_BYTES
from advisor.service.store.store import Store
from fakes.http.webhook_server import serve_webhook, statuses
from fakes.service.watching import VirtualClock, run_here
from fakes.waiting import HANG_SECONDS

NAME: Final = "prod"
GOING: Final = threading.Event()


@contextmanager
def limit_files(*, is_full: bool = True) -> Iterator[None]:
    """Let the kernel refuse this process's writes to files, or allow them again, for a block."""
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (0 if is_full else hard, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))


class Receiver:
    """A webhook that answers with ``status``; with None it takes the notices, and its answer is lost."""

    def __init__(self) -> None:
        self.status: int | None = 200
        self.notices: list[dict] = []

    @property
    def unique(self) -> list[dict]:
        """The notices, without those whose id it had before."""
        first: dict[str, dict] = {}
        return [notice for notice in self.notices if first.setdefault(notice["id"], notice) is notice]

    @property
    def incident_kinds(self) -> list[str]:
        return [notice["kind"] for notice in self.unique if notice["incident"]]

    def answer(self, handler) -> None:
        if self.status in (200, None):
            self.notices += handler.server.received.pop()[2]["notices"]
        if self.status is not None:
            statuses(self.status)(handler)


@contextmanager
def open_receiver(folder: Path) -> Iterator[Receiver]:
    receiver = Receiver()
    with serve_webhook(receiver.answer) as hook:
        (folder / "url").write_text(hook.url)
        yield receiver


class Crash(BaseException):
    """The end of the process."""


class Process:
    """One life of the service."""

    def __init__(self, folder: Path, now: float, rules: NotifyRules | None = None) -> None:
        self.clock = VirtualClock()
        self.clock.now = self.analysis_due = self._reading_due = now
        self.store = Store.open(folder / "history.db", now=now, unwritten_bytes=MAX_UNWRITTEN_BYTES)
        settings = WebhookSettings(name="webhook", url_file=folder / "url", timeout_seconds=HANG_SECONDS)
        self.sender = Sender(settings, self.store, self.clock.wall, lambda: 0.5)
        notifier = Notifier(rules or NotifyRules(), load_sent_notices(self.store))
        self.sink, self._standings = StoreSink(self.store, notifier, self.sender.send), StandingStore(self.store)
        self.recorder = Recorder(self.store, self.sink, lambda _name: setattr(self, "analysis_due", self.clock.now))
        self.service = Service(
            self.store,
            tuple,
            self.clock.wall,
            reading=self.recorder.get_reading,
            deliveries=lambda: [self.sender.figures],
        )

    def close(self) -> None:
        vars(self.store._connections).pop("_commit", None)  # it ends anyway, and needs no crash
        self.store.close()

    def crash_when(self, is_due) -> None:
        """Ask before and after each commit whether to crash, with the statements of its transaction."""
        connections = self.store._connections
        commit = connections._commit

        def commit_or_crash(writer):
            statements = " ".join(sql for sql, _ in connections._unwritten)
            for step in (lambda: None, lambda: commit(writer)):
                step()
                if statements and is_due(statements):
                    raise Crash

        connections._commit = commit_or_crash

    def make_context(self, run: RunAnalysis = run_here, options: Options | None = None) -> AnalysisContext:
        return AnalysisContext(
            options or Options(),
            HANG_SECONDS,
            3600.0,
            run,
            self.clock,
            get_settings=SampleHistory(self.store).get_settings,
            installations=self.sink.changes.installations,
            standings=self._standings,
            get_changes=self.sink.changes.recall,
            get_incidents=self.store.record.recall,
        )

    def act(self, target: OperatorTarget, now: float, analysis_seconds: float = 300.0) -> None:
        """Do what the service's threads do at a time."""
        self.clock.now = now
        self.store.flush()
        if now >= self._reading_due:
            self._reading_due = now + target.check_seconds
            self.recorder.read(target, GOING)
        if now >= self.analysis_due:
            self.analysis_due = now + analysis_seconds
            try:
                self.recorder.add_report(target, now, target.analyse(GOING), GOING)
            except AdvisorError as error:
                self.sink.failure(NAME, now, describe_failure(error))
        self.recorder.catch_up([target], GOING)
        self.sender.deliver()

    @property
    def health(self) -> Health:
        status = self.store.status(NAME)
        return get_platform_health(status, is_outdated=NAME in explain_outdated(self.service, [status]))

    @property
    def incidents(self) -> list[RecordedIncident]:
        """The oldest first."""
        return self.store.record.list_incidents(NAME)[::-1]
