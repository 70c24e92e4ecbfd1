"""A simulated operator whose settings change, watched by the service in virtual time."""

from dataclasses import dataclass, field, replace

from msgspec.structs import replace as replace_rules

from advisor.cli.serving.past_service import PastService
from advisor.model.finding import FindingCode
from advisor.model.report import Report
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals, make_story_operator, replay_history
from advisor.service.demo.story import START, Chapter, Story
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notice, Notifier, NotifyRules
from advisor.service.state.service_state import decode_report
from advisor.service.store.store import Store
from advisor.simulator.parameters import QueueKind
from fakes.service.running_service import World

BEGIN = 1_790_000_000.0
NAME = "prod"
INTERVALS = WatchIntervals(scrape_seconds=10.0, analysis_seconds=60.0)


def period(
    clusters_per_second: float, seconds: float = 180.0, slow_factor: float = 1.0, **settings: float | QueueKind
) -> Chapter:
    """A time of steady load; it begins with a rollout if settings are given."""
    return Chapter(
        name="",
        title="",
        expected=FindingCode.HEALTHY,
        clusters_per_second=clusters_per_second,
        seconds=seconds,
        pause_seconds=0.0,
        slow_factor=slow_factor,
        settings=replace(START, **settings) if settings else None,
    )


@dataclass
class Run:
    """What the service stored and sent."""

    world: World
    notices: list[Notice] = field(default_factory=list)

    @property
    def reports(self) -> list[Report]:
        store = self.world.store
        return [decode_report(store.document(row.id) or b"") for row in store.reports(NAME)[::-1]]


def watch(*periods: Chapter) -> Run:
    """Scrape and analyse an operator through some periods, with the default rules for notices."""
    story, store = Story(periods), Store.open(None, now=BEGIN)
    run = Run(World(store=store, now=BEGIN + story.seconds))
    sink = StoreSink(store, Notifier(NotifyRules(), service_url="http://advisor.example.com"), run.notices.extend)
    sink.changes.rules = replace_rules(sink.changes.rules, settle_seconds=INTERVALS.analysis_seconds)
    operator = DemoOperator(NAME, make_story_operator(story, BEGIN, lambda: None))
    operator.serve()
    try:
        end = run.world.now - 1.0
        replay_history(operator, PastService(store, sink, INTERVALS), INTERVALS, BEGIN, end)
    finally:
        operator.end()
    return run
