"""Reports with given incidents, and a service that stores them and sends their notices."""

from msgspec.structs import replace

from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident, RequestCount, RequestKind
from advisor.model.reason import State
from advisor.report.summary.headline import make_headline
from advisor.report.summary.phase_actions import add_phase_actions
from advisor.service.record.follower import Entry, MeasuredIncident
from advisor.service.state.history import StoreSink, load_sent_notices
from advisor.service.state.notices import Notifier, NotifyRules
from fakes.reports import example
from fakes.service.running_service import World

BEGIN = example().source.window.start


def incident(since=0, last=20, *, is_over=False, count=10, cause=FindingCode.WORKERS_SATURATED):
    """Build an incident whose times are in seconds from `BEGIN`."""
    return Incident(
        since=BEGIN + since,
        until=BEGIN + last if is_over else None,
        last_late=BEGIN + last,
        delay_seconds=40,
        longest_seconds=50,
        request_count=count,
        total_seconds=40 * count,
        kinds=(RequestCount(RequestKind.RAYJOB, count),),
        cause=cause,
    )


def make_report(*incidents, code=FindingCode.HEALTHY, severity=Severity.INFO, **changed):
    """A report that leads with the last of some incidents, or else with a finding that lasts."""
    first, state = (
        replace(example().findings[0], code=code, severity=severity, until=None, incident_since=None),
        State(is_ongoing=True, since=format_instant(BEGIN), until=None),
    )
    for last in incidents[-1:]:
        code = last.cause or FindingCode.INSUFFICIENT_DATA
        first = replace(first, code=code, severity=Severity.CRITICAL, until=last.until, incident_since=last.since)
        until = last.until and format_instant(last.until)
        state = State(is_ongoing=last.until is None, since=format_instant(last.since), until=until)
    incidents = tuple(found.with_phases(found.list_phases()) for found in incidents)
    report = replace(example(), findings=(first,), state=state, incidents=incidents, **changed)
    return add_phase_actions(replace(report, verdict=make_headline(report)))


class Watched:
    """One operator of a service."""

    def __init__(self, rules=None):
        self.world, self.notices, self.rules, self.time = World(), [], rules or NotifyRules(), BEGIN
        self.restart()

    def restart(self):
        notifier = Notifier(self.rules, load_sent_notices(self.world.store))
        self.sink = StoreSink(self.world.store, notifier, self.notices.extend)

    def analyse(self, *reports, is_measured=True):
        """Store reports, each with a reading that has found its last incident unless that is known to be over."""
        for report in reports:
            self.time += 60
            over = {known.since for known in self.world.store.list_incidents("eu") if known.until}
            new = [found for found in report.incidents[-1:] if is_measured and found.since not in over]
            entry = Entry("eu", None, [MeasuredIncident(replace(found, cause=None, phases=())) for found in new])
            self.sink.report("eu", self.time, report, entry)
            self.sink.summarise_missed("eu", self.time)
        return [(notice.kind.value, notice.code.value) for notice in self.notices]

    def list_incidents(self):
        return self.world.client().get("/api/v1/operators/eu/incidents").json["incidents"]
