"""An operator whose settings change while a service watches it."""

from dataclasses import dataclass, field

import msgspec

from advisor.analysis.comparing.setting_changes import ChangeRules
from advisor.model.finding import FindingCode
from advisor.model.report import Report
from advisor.report.rendering.json_report import render_json
from advisor.service.state.change_log import Change, list_changes
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.store.store import Store
from fakes.reports import example
from fakes.service.running_service import NOW, World
from tests.analysis.report_examples import CONTROLLER, make_load, make_loaded_example, shift_report

BEGIN = NOW - 7200.0
RULES = ChangeRules()


def before(begin: float = BEGIN - 600.0) -> Report:
    """A report with one worker that advises four."""
    return shift_report(example(), begin)


def advised(begin: float, *, workers: float = 4.0, wait_seconds: float = 3.0, delay_seconds: float = 8.0) -> Report:
    """A report on the same load, by default with the advised workers."""
    figures = {f"{CONTROLLER}queue_wait_seconds_mean": wait_seconds}
    return _with_workers(make_loaded_example(make_load(delay_seconds), figures=figures), begin, workers)


def quiet(begin: float, *, workers: float = 4.0) -> Report:
    """A report on a tenth of the load."""
    figures = {"demand.pods_created": 60.0, "demand.clusters_created": 10.0}
    report = make_loaded_example(make_load(1.0, count=10), figures=figures, code=FindingCode.HEALTHY)
    return _with_workers(report, begin, workers)


def _with_workers(report: Report, begin: float, workers: float) -> Report:
    setting = msgspec.structs.replace(example().settings.concurrency, value=workers)
    knob = msgspec.structs.replace(example().advice.concurrency, current=workers, value=workers)
    changed = msgspec.structs.replace(
        report,
        settings=msgspec.structs.replace(example().settings, concurrency=setting),
        advice=msgspec.structs.replace(example().advice, concurrency=knob),
    )
    return shift_report(changed, begin)


@dataclass
class Watched:
    """A service that receives reports of one operator."""

    operator: str = "one"
    store: Store = field(default_factory=lambda: Store.open(None, now=NOW))
    now: float = NOW

    def __post_init__(self) -> None:
        """Create a new sink, as after a restart."""
        self.sink = StoreSink(self.store, Notifier(NotifyRules()), lambda _: None)

    def sees(self, time: float, report: Report) -> None:
        """Pass a report to the sink."""
        named = msgspec.structs.replace(report, operator=self.operator)
        assert render_json(named)
        self.sink.report(self.operator, time, named)

    def changes(self) -> list[Change]:
        return list_changes(self.store, self.operator, self.now, RULES)

    def world(self) -> World:
        return World(store=self.store, now=self.now)
