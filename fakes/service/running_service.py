"""A service with a history that tests fill."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any
from unittest.mock import patch

import msgspec
from flask import Flask
from flask.testing import FlaskClient
from werkzeug.routing import Map, Rule

from advisor.analysis.fleet import summarise_report
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFailure
from advisor.report.rendering.json_report import render_json
from advisor.service.server import create_app
from advisor.service.state.object_index import ObjectIndex
from advisor.service.state.paste_runner import PasteRunner
from advisor.service.state.service_state import HealthIssue, RunState, ScrapeState, Service
from advisor.service.store.store import Store
from advisor.service.web.security import AccessPolicy
from advisor.sources.metrics.scraping import Clock
from fakes.reports import example
from fakes.waiting import HANG_SECONDS

NOW = 1_796_000_000.0


class _SharedRoutes(Map):
    """A routing table that keeps the first rule of each endpoint."""

    def add(self, rule: Rule) -> None:  # type: ignore[override]  # Flask adds only rules
        if all(known.endpoint != rule.endpoint for known in self.iter_rules()):
            super().add(rule)


_ROUTES = _SharedRoutes()


def make_app(service: Service, access: AccessPolicy) -> Flask:
    """Create the application. All have the same routes, so they share the table, which takes 25 ms to compile."""
    with patch.object(Flask, "url_map_class", staticmethod(lambda **_: _ROUTES)):
        return create_app(service, access)


def target(name: str, **changed: Any) -> RunState:
    """Build a target's schedule state."""
    usual = RunState(
        name=name,
        next_due=NOW + 30.0,
        running_since=None,
        hangs=False,
        last_duration_seconds=1.25,
        failures=0,
        failures_total=0,
        last_failure=None,
        last_success=NOW - 60.0,
    )
    return replace(usual, **changed)


def report(operator: str = "kuberay") -> Report:
    """The report of a real recording, under any name."""
    return msgspec.structs.replace(example(), operator=operator)


def failure(error: str = "connection refused", where: str = "http://store:9090") -> FleetFailure:
    return FleetFailure(error=error, where=where, hint="check the address", exit_code=3)


@dataclass
class World:
    """An in-memory store, and the web application that serves it."""

    access: AccessPolicy = field(default_factory=AccessPolicy)
    targets: Sequence[RunState] = ()
    store: Store = field(default_factory=lambda: Store.open(None, now=NOW))
    now: float = NOW
    troubles: Sequence[HealthIssue] = ()
    kind: str = "prometheus"
    problem: str = ""
    """Why samples are currently not stored."""
    scrapes: Sequence[ScrapeState] = ()
    objects: ObjectIndex = field(default_factory=ObjectIndex)
    pastes: PasteRunner = field(default_factory=lambda: PasteRunner(seconds=HANG_SECONDS))
    """A paste is analysed at a low priority, so on a busy machine it can take longer than the service allows."""
    describe_demo: Callable[[str], str] | None = None
    """What a demo is playing."""

    def analysed(self, operator: str, time: float = NOW - 60.0, **changed: object) -> int:
        """Store a report and return its id; keywords override verdict fields."""
        found = report(operator)
        verdict = summarise_report(found)
        findings = tuple(msgspec.structs.replace(finding, until=None) for finding in verdict.findings)
        ongoing = {"data_until": time, "state": None, "ongoing_severity": None, "periods": (), "findings": findings}
        verdict = msgspec.structs.replace(verdict, **{**ongoing, **changed})
        return self.store.add_report(operator, time, verdict, render_json(found).encode())

    def app(self) -> Flask:
        service = Service(
            self.store,
            lambda: self.targets,
            lambda: self.now,
            lambda _: self.kind,
            lambda _: self.problem,
            health_issues=lambda: self.troubles,
            scrapes=lambda: self.scrapes,
            objects=self.objects,
            pastes=self.pastes,
            describe_demo=self.describe_demo,
        )
        return make_app(service, self.access)

    def client(self) -> FlaskClient:
        """Return a test client that sends a loopback Host header."""
        app = self.app()
        app.testing = False
        client = app.test_client()
        client.environ_base["HTTP_HOST"] = "127.0.0.1:8091"
        return client


class StoppedCalendar(Clock):
    """Keeps a real service at `NOW`; by today's date, it would delete the stored reports as too old."""

    def wall(self) -> float:
        return NOW
