"""The running service: joins configuration, store, scheduler, pages and HTTP server."""

import logging
import random
import secrets
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from errno import EADDRINUSE
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from flask import Flask, Response
from waitress.server import create_server
from werkzeug.exceptions import HTTPException

from advisor.analysis.comparing.setting_changes import ChangeRules
from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.analysis.whatif.runner import RunLimits, WhatIfRunner
from advisor.errors import OutputError
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFailure
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.configuration.settings import Config
from advisor.service.notifying.delivery import Sender
from advisor.service.notifying.webhook import WebhookSettings, make_webhooks
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.scheduler import Scheduler
from advisor.service.scheduling.sidecar_checks import SidecarChecks
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget, WatchPlan, make_watch_plan
from advisor.service.state.freshness import has_outdated_report
from advisor.service.state.history import SampleHistory, StoreSink, load_sent_notices
from advisor.service.state.lost_operators import LostOperators
from advisor.service.state.notices import Notice, Notifier
from advisor.service.state.service_state import HealthIssue, Service
from advisor.service.store.connections import MAX_UNWRITTEN_BYTES
from advisor.service.store.errors import StoreReadError, StoreWriteError
from advisor.service.store.store import Store
from advisor.service.web import api, mcp_endpoint, metrics, pages
from advisor.service.web.page_layout import DEMO, HEALTH_ISSUES, IS_OUTDATED, make_error_response
from advisor.service.web.security import AccessPolicy, protect, serve_below_prefix
from advisor.sources.metrics.scraping import Clock

_LOG: Final = logging.getLogger("advisor.web.assembly")
_MAX_BODY_BYTES: Final = 65_536
"""Requests carry only small forms and JSON."""
_THREADS: Final = 8
_MAX_CONNECTIONS: Final = 500
"""A slow client occupies a connection but no thread."""
_PRUNE_SECONDS: Final = 300.0
_CHECK_TICK_SECONDS: Final = 1.0
_CATCH_UP_TICK_SECONDS: Final = 5.0
_CONTACT_SECONDS: Final = 30.0
"""Longest time between two searches for lost operators."""
_STALE_INTERVALS: Final = 3.0
"""A report older than this many analysis intervals is stale."""
_STOP_SECONDS: Final = 2.0
_ALL_ADDRESSES: Final = ("0.0.0.0", "::", "*")  # noqa: S104 - only compared
_NEVER_MATCHES: Final = secrets.token_hex()
"""Random, since a Basic password is base64 and can encode any fixed text."""


class Advisor:
    """The whole service.

    Raises an OutputError if the address is in use or the history cannot be written, and an InputError if a file that
    the configuration names cannot be read.
    """

    def __init__(
        self, config: Config, clock: Clock | None = None, describe_demo: Callable[[str], str] | None = None
    ) -> None:
        self._clock = clock or Clock()
        self._stop = threading.Event()
        self.store = Store.open(
            config.store.path, now=self._clock.wall(), retention=config.store, unwritten_bytes=MAX_UNWRITTEN_BYTES
        )
        self._notifier = Notifier(config.notify, load_sent_notices(self.store))
        self.sink = StoreSink(self.store, self._notifier, self._notify)
        self._scheduler = Scheduler(config.schedule, self, random.random, self._clock)
        self.recorder = Recorder(self.store, self.sink, self._scheduler.hurry)
        self._scheduler.has_incident = lambda name: self.recorder.get_reading(name).has_incident
        self._sidecar_checks = SidecarChecks()
        self._history = SampleHistory(self.store)
        self._whatifs = _whatifs(config)
        self.standings = StandingStore(self.store)
        self._kinds: dict[str, str] = {}
        self._senders: dict[str, Sender] = {}
        self._scraping = threading.Event()
        self._access = _make_access(config, config.listen.host)
        self._watched = WatchPlan((), ())
        service = Service(
            self.store,
            self._scheduler.states,
            self._clock.wall,
            lambda name: self._kinds.get(name, "prometheus"),
            self._explain_not_stored,
            lambda: _STALE_INTERVALS * self._schedule.interval_seconds,
            self.list_issues,
            whatif_runner=self._whatifs,
            change_rules=lambda: self.sink.changes.rules,
            scrapes=lambda: tuple(scrape.state for scrape in self._watched.scrapes),
            sidecar_checks=self._sidecar_checks.get,
            options=lambda: self._options,
            reading=self.recorder.get_reading,
            deliveries=lambda: [sender.figures for sender in self._senders.values()],
            is_watched=self._scheduler.is_watched,
            describe_demo=describe_demo,
        )
        self.objects = service.objects
        self._loads = service.loads
        self._lost = LostOperators(service)
        self._schedule = config.schedule
        self._options = config.analysis
        self._host = config.listen.host
        with ExitStack() as on_failure:
            on_failure.callback(self.store.close)
            self._server = _create_server(create_app(service, lambda: self._access), self._host, config.listen.port)
            on_failure.callback(self._close_server)
            self._port = self._server.effective_port
            self.apply(config)
            on_failure.pop_all()

    @property
    def address(self) -> str:
        """Return its URL."""
        return f"http://{self._server.effective_host}:{self._server.effective_port}/"

    def start(self) -> None:
        """Start all threads."""
        self.start_watching()
        self.start_serving()

    def start_serving(self) -> None:
        """Answer requests from what is stored."""
        threading.Thread(target=self._serve, name="server", daemon=True).start()

    def start_watching(self) -> None:
        """Start the analyses, and all other work that needs no request."""
        self._scheduler.start()
        if self._whatifs is not None:
            self._whatifs.start()
        loops = {
            "pruning": self._prune,
            "contact": self._follow_contact,
            "checks": self._check,
            "catching up": self._catch_up,
        }
        for name, body in loops.items():
            threading.Thread(target=body, name=name, daemon=True).start()

    def announce(self, operators: Sequence[OperatorSpec]) -> None:
        """Tell the pages which kind of source each operator has, without reading the sources."""
        self._kinds = {operator.name: operator.kind for operator in operators}

    def make_context(self, config: Config) -> AnalysisContext:
        """Return what the analyses of this service read from, and write to."""
        return AnalysisContext(
            config.analysis,
            config.schedule.timeout_seconds,
            config.schedule.last_seconds,
            clock=self._clock,
            snapshots=self.store,
            get_settings=self._history.get_settings,
            objects=self.objects,
            installations=self.sink.changes.installations,
            get_changes=self.sink.changes.recall,
            check_seconds=config.schedule.check_seconds,
            standings=self.standings,
            get_incidents=self.store.record.recall,
        )

    def apply(self, config: Config) -> None:
        """Apply a new configuration, except address and store path.

        Operators that stay keep their state, and waiting notices go to the new webhook of the same kind. If a
        configured file cannot be read, nothing changes.
        """
        plan = make_watch_plan(config.operators, self.make_context(config), self._history)
        self._access = _make_access(config, self._host)
        self.store.retention = config.store
        self._notifier.rules = config.notify
        self._notifier.service_url = config.notify.service_url or f"http://{_get_link_host(self._host)}:{self._port}"
        self._schedule = config.schedule
        self._replace_webhooks(make_webhooks(config.notify))
        # With short analysis intervals changes settle sooner.
        self.sink.changes.rules = ChangeRules(
            settle_seconds=min(ChangeRules().settle_seconds, config.schedule.interval_seconds),
            comparison=config.analysis.comparison,
        )
        self._options = config.analysis
        self.announce(config.operators)
        self._scheduler.replace(plan.targets, config.schedule)
        self._scraping.set()
        self._watched = plan
        self._scraping = until = threading.Event()
        for scrape in plan.scrapes:
            threading.Thread(target=scrape.run, args=(until,), name=scrape.name, daemon=True).start()
        self._sidecar_checks.start(config.operators, until)

    def stop(self) -> None:
        """Stop everything within a few seconds."""
        self._stop.set()
        self._scraping.set()
        self._close_server()
        if self._whatifs is not None:
            self._whatifs.stop(_STOP_SECONDS)
        self._scheduler.stop(_STOP_SECONDS)
        for sender in self._senders.values():
            sender.stop(_STOP_SECONDS)
        self.store.close()

    def report(self, operator: str, time: float, report: Report) -> None:
        """Store the report of a scheduled analysis."""
        for target in self._list_operators():
            if target.name == operator:
                self.recorder.add_report(target, time, report, self._stop)

    def failure(self, operator: str, time: float, failure: FleetFailure) -> None:
        """Store the failure of a scheduled analysis."""
        self.sink.failure(operator, time, failure)

    def list_issues(self) -> tuple[HealthIssue, ...]:
        """Return the current problems other than failed analyses."""
        return (*self._list_store_issues(), *self._list_run_issues())

    def _list_store_issues(self) -> Iterator[HealthIssue]:
        if self.store.problem:
            yield HealthIssue("", self.store.problem, is_grave=True)
        if error := self.store.disk_error:
            text = f"Nothing is stored ({error}). New data is only in memory: make room on the history's disk"
            yield HealthIssue("", text, is_grave=True)
        not_kept = {**self._history.not_kept, **self.sink.not_kept}
        if not_kept:
            error = list(not_kept.values())[-1]
            yield HealthIssue("", f"New results of {len(not_kept)} operator(s) are not stored: {error}", is_grave=True)
        for operator, error in sorted(not_kept.items()):
            yield HealthIssue(operator, f"The last result was not stored: {error}")
        for operator, count in sorted(self.store.unreadable.count_by_operator().items()):
            rows = "1 row of the history is" if count == 1 else f"{count} rows of the history are"
            yield HealthIssue(operator, f"{rows} damaged or of another version, and not shown; see the service's log")

    def _list_run_issues(self) -> Iterator[HealthIssue]:
        for scrape in self._watched.scrapes:
            if error := scrape.health():
                hint = f"; {scrape.state.hint}" if scrape.state.hint else ""
                yield HealthIssue(scrape.operator, f"The last {scrape.name} failed: {error}{hint}")
        for state in self._scheduler.states():
            if state.hangs:
                yield HealthIssue(state.name, "The analysis exceeded its time limit and is still running")
        for sender in self._senders.values():
            figures = sender.figures
            if figures.last_error or figures.lost:
                note = f"{figures.last_error or 'works again'}; {figures.waiting} waiting, {figures.lost} lost"
                yield HealthIssue("", f"Notices to {figures.receiver}: {note}")

    def _replace_webhooks(self, wanted: Sequence[WebhookSettings]) -> None:
        """Start, change and stop senders; the outbox keeps the waiting notices of each kind of webhook."""
        before, after = dict(self._senders), {}
        for settings in wanted:
            known = before.pop(settings.name, None)
            sender = after[settings.name] = known or Sender(settings, self.store, self._clock.wall, random.random)
            sender.settings = settings
            if known is None:
                sender.start()
        self._senders = after
        for sender in before.values():
            sender.stop(_STOP_SECONDS)

    def _explain_not_stored(self, operator: str) -> str:
        """Return why no samples are stored; "" if those of any replica are."""
        problems = [scrape.health() for scrape in self._watched.scrapes if scrape.operator == operator]
        return problems[0] if problems and all(problems) else ""

    def _notify(self, notices: Sequence[Notice]) -> None:
        for sender in self._senders.values():
            sender.send(notices)

    def _close_server(self) -> None:
        # Request threads first: one that still responds when the sockets close would wait forever.
        self._server.task_dispatcher.shutdown(timeout=_STOP_SECONDS)
        self._server.close()

    def _serve(self) -> None:
        try:
            self._server.run()
        except OSError:
            # Another thread closes the sockets at the end, while this one waits for them.
            if not self._stop.is_set():
                raise

    def _list_operators(self) -> list[OperatorTarget]:
        return [target for target in self._scheduler.list_targets() if isinstance(target, OperatorTarget)]

    def _check(self) -> None:
        while not self._stop.wait(_CHECK_TICK_SECONDS):
            self.recorder.start_due(self._list_operators(), self._schedule.at_a_time, self._stop)

    def _catch_up(self) -> None:
        while not self._stop.wait(_CATCH_UP_TICK_SECONDS):
            try:
                self.recorder.catch_up(self._list_operators(), self._stop)
            except Exception:  # noqa: BLE001 - one operator's error must not affect the others
                if not self._stop.is_set():
                    _LOG.exception("catching up")

    def _follow_contact(self) -> None:
        """Follow the operators that are removed, or unknown for an analysis interval; try a full disk again."""
        while not self._stop.wait(min(_CONTACT_SECONDS, self._schedule.interval_seconds)):
            patience_seconds = self._schedule.interval_seconds * (1.0 + self._schedule.jitter_ratio)
            self.store.flush()
            watched = {target.name for target in self._list_operators()}
            searches = {target.name for target in self._watched.targets} - watched
            try:
                self.recorder.close_abandoned(watched, searches, self._clock.wall())
                for operator, outdated in self._lost.check(patience_seconds).items():
                    self.sink.contact(operator, self._clock.wall(), outdated)
            except StoreReadError as error:
                _LOG.debug("lost operators could not be found: %s", error)

    def _prune(self) -> None:
        # Without a first pause, so that the store knows the time and can detect later jumps of the clock.
        pause = 0.0
        while not self._stop.wait(pause):
            pause = _PRUNE_SECONDS
            try:
                self.store.prune(self._clock.wall())
                self.sink.forget()
                self._loads.summarise()
            except (StoreReadError, StoreWriteError) as error:
                _LOG.warning("old history could not be deleted: %s", error)
            except Exception:  # noqa: BLE001 - without this thread, the history would fill its disk
                _LOG.exception("pruning")


def _get_link_host(host: str) -> str:
    """Return the host for links; a service that listens on all addresses is reached through a port-forward."""
    return "localhost" if host in _ALL_ADDRESSES else f"[{host}]" if ":" in host else host


def _whatifs(config: Config) -> WhatIfRunner | None:
    """Create the runner of what-if runs; None if they are disabled."""
    settings, options = config.whatif, config.analysis
    if not settings.at_a_time:
        return None
    limits = RunLimits(seconds=settings.timeout_seconds, objective=options.objective, policy=options.policy)
    rules = JobQueueRules(at_a_time=settings.at_a_time, limit_seconds=WhatIfRunner.limit_seconds(limits), most_kept=128)
    return WhatIfRunner(rules, limits, per_minute=settings.per_minute)


def _make_access(config: Config, host: str) -> AccessPolicy:
    """Return who may send requests; the token file is read for each one."""
    login = config.login
    file = login.token_file
    return AccessPolicy(
        hosts=(*config.listen.allowed_hosts, host),
        token=(lambda: None) if file is None else (lambda: _read_token(file)),
        user_header=login.proxy_header or "",
        proxies=login.proxy_trusted,
    )


def _read_token(file: Path) -> str:
    """Return the token in a file, or one that never matches if the file is missing, empty or not text."""
    try:
        return file.read_text(encoding="utf-8-sig").strip() or _NEVER_MATCHES
    except (OSError, UnicodeDecodeError):
        return _NEVER_MATCHES


def _create_server(app: Any, host: str, port: int) -> Any:
    try:
        return create_server(
            app,
            host=host,
            port=port,
            threads=_THREADS,
            ident=None,
            connection_limit=_MAX_CONNECTIONS,
            asyncore_use_poll=True,
        )
    except (OSError, ValueError) as error:
        # waitress raises ValueError only for an unknown host name.
        reason = error.strerror or error if isinstance(error, OSError) else "the host name is unknown"
        hint = "choose another --listen-port" if getattr(error, "errno", 0) == EADDRINUSE else "choose another address"
        raise OutputError(f"cannot listen on this address: {reason}", where=f"{host}:{port}", hint=hint) from error


def create_app(service: Service, access: AccessPolicy | Callable[[], AccessPolicy]) -> Flask:
    """Create the application; `access`, if a function, is called for each request."""
    app = Flask("advisor.service.web", static_folder=None, template_folder=None)
    app.extensions[HEALTH_ISSUES] = service.health_issues
    app.extensions[DEMO] = service.describe_demo
    app.extensions[IS_OUTDATED] = partial(has_outdated_report, service)
    app.config["MAX_CONTENT_LENGTH"] = _MAX_BODY_BYTES
    get_access = (lambda: access) if isinstance(access, AccessPolicy) else access
    protect(app, get_access)
    application: Any = serve_below_prefix(app.wsgi_app, get_access)
    app.wsgi_app = application  # type: ignore[method-assign]
    app.register_blueprint(pages.create_pages(service))
    app.register_blueprint(api.create_api(service))
    app.register_blueprint(mcp_endpoint.create_mcp(service))
    app.register_blueprint(metrics.create_metrics(service))

    @app.errorhandler(HTTPException)
    def refused(error: HTTPException) -> Response:
        status = HTTPStatus(error.code or HTTPStatus.INTERNAL_SERVER_ERROR)
        text = (error.description or status.phrase).rstrip(".")
        return make_error_response(status, text[:1].lower() + text[1:])

    @app.errorhandler(StoreReadError)
    def unreadable(error: StoreReadError) -> Response:
        _LOG.warning("%s", error)
        return make_error_response(HTTPStatus.INTERNAL_SERVER_ERROR, f"the stored history cannot be read: {error}")

    @app.errorhandler(Exception)
    def failed(error: Exception) -> Response:
        _LOG.error("a request failed", exc_info=error)
        return make_error_response(HTTPStatus.INTERNAL_SERVER_ERROR, "the service has a fault; its log has the details")

    return app
