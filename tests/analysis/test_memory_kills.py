"""After a kill for memory, more memory is recommended until the limit has risen, or a week has passed."""

from contextlib import closing

import pytest

from advisor.analysis import load_source
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.pipeline import Past, follow_operator
from advisor.model.inputs.source_data import Setup
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.store.store import Store
from advisor.signals.metrics.container import LIMITS
from advisor.signals.samples.series_names import LAST_EXIT, RESTARTS
from fakes.reports import UNSIMULATED
from tests.signals.builders import series, store
from tests.signals.scraped_queues import TIMES, queue

MIB = 2**20
START = 1_790_000_000
DAY = 86400


class QuietOperator:
    """A source with twenty quiet minutes of one day; `kills` are the seconds at which it was killed."""

    kind, log_lines, notes = "prometheus", 0, ()
    log = changes = tuple
    setup = Setup

    def __init__(self, day, kills, mebibytes):
        container = {"container": "kuberay-operator", "namespace": "ray", "pod": f"operator-{mebibytes}"}
        self._start = START + day * DAY
        counts = {time: sum(kill <= time for kill in kills) for time in TIMES}
        starts = {time: self._start + (-DAY, *kills)[count] for time, count in counts.items()}
        self._found = [
            *queue("raycluster"),
            series("process_start_time_seconds", {}, starts),
            series(LIMITS, container | {"resource": "memory"}, dict.fromkeys(TIMES, mebibytes * MIB)),
            series(RESTARTS, container, counts),
            series(LAST_EXIT, container | {"reason": "OOMKilled"}, dict.fromkeys(TIMES, 1)),
        ]

    def series(self, _selection):
        times = [self._start + time for time in TIMES]
        return store(*(series(one.name, one.labels, dict(zip(times, one.values, strict=True))) for one in self._found))


def analyse(previous=None, *, day=0, kills=(), mebibytes=512):
    loaded = load_source(QuietOperator(day, kills, mebibytes))
    history = ChangeHistory(recommendation=previous and previous.recommendation)
    report, _ = follow_operator(loaded, UNSIMULATED, Past(loaded, None, history))
    return report


def get_asked_mebibytes(report):
    memory = report.advice.memory_bytes
    return memory.value / MIB if memory.moves else None


@pytest.mark.parametrize(
    ("later", "mebibytes"),
    [
        pytest.param({"day": 6}, 768, id="six quiet days"),
        pytest.param({"day": 7}, None, id="seven quiet days"),
        pytest.param({"day": 1, "mebibytes": 640}, None, id="the limit has risen"),
        pytest.param({"day": 1, "mebibytes": 768, "kills": [100]}, 1152, id="killed at the new limit"),
    ],
)
def test_recommendation_outlasts_the_analysed_time(later, mebibytes):
    killed = analyse(kills=[100])
    assert get_asked_mebibytes(killed) == 768
    assert get_asked_mebibytes(analyse(killed, **later)) == mebibytes


def test_each_kill_begins_the_week_anew():
    killed_again = analyse(analyse(kills=[100]), day=5, kills=[100])
    assert get_asked_mebibytes(analyse(killed_again, day=10)) == 768


def test_kills_at_one_limit_get_one_notice():
    days = [{}, {"kills": [100]}, {}, {"kills": [100]}, {"mebibytes": 768}, {"mebibytes": 768, "kills": [100]}]
    notices, report = [], None
    with closing(Store.open(None, now=START)) as history:
        sink = StoreSink(history, Notifier(NotifyRules(), {}), notices.extend)
        for day, situation in enumerate(days):
            report = analyse(report, day=day, **situation)
            sink.report("operator", report.source.window.end, report)
    asked = [notice.recommended["memory_bytes"] / MIB for notice in notices if notice.kind == "recommendation"]
    assert asked == [768, 1152]


def test_repeated_restarts_have_the_kills_as_their_cause():
    restarts = next(found for found in analyse(kills=[100, 500, 900]).findings if found.code == "operator-fails")
    assert not any("logs" in step for step in restarts.next_steps)
    assert "memory" in restarts.summary
