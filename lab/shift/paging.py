"""Scores the pages of the essential alerts, without inhibitions, against the driver's record of a shift."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

from fakes.prometheus.firings import list_episodes
from fakes.prometheus.tools import system_tool
from lab.shift.alert_series import read_operator_series, replay_sidecar_series
from lab.shift.baseline import BASELINES
from lab.shift.driver import Shift
from lab.shift.monitoring import PROMETHEUS_SECONDS
from lab.shift.plan import Happening
from lab.shift.truth import TrueIncident
from scripts.rules import symptoms
from scripts.rules.rendering import Settings, plain
from scripts.rules.replaying import parse_groups

_RULES: Final = plain([symptoms.GROUP], Settings())
"""No other alert of the essential set is critical."""
_MEAN_WAIT: Final = (
    "max(rate(workqueue_queue_duration_seconds_sum[5m]) / (rate(workqueue_queue_duration_seconds_count[5m]) > 0))"
)
_LIMIT_SECONDS: Final = 300.0
_LAG_SECONDS: Final = 120.0
"""A page up to this long after an incident is about it: a scrape and an evaluation, and the window of a rate."""
_STOPPING_FAULTS: Final = frozenset({"dead-webhook", "failing-api-server", "operator-down"})


class Page(NamedTuple):
    """A critical alert in Unix seconds; ``until`` is None if it outlasts the shift."""

    alert: str
    since: float
    until: float | None


@dataclass(frozen=True, slots=True)
class Paged:
    """A true incident with the pages that began during it."""

    incident: TrueIncident
    pages: Sequence[Page]
    evaluated_until: float

    @property
    def is_lasting(self) -> bool:
        """Whether the incident outlasted the time allowed for a page."""
        return self.incident.until - self.incident.noticeable_since >= _LIMIT_SECONDS

    @property
    def is_outage(self) -> bool:
        """Whether it lasted, or no Pod could be created."""
        return self.is_lasting or not _STOPPING_FAULTS.isdisjoint(self.incident.faults)

    @property
    def is_paged_once(self) -> bool:
        return len(self.pages) == 1 and self.pages[0].since - self.incident.noticeable_since <= _LIMIT_SECONDS

    @property
    def is_cleared_in_time(self) -> bool | None:
        """Whether its page lasted while requests waited, and ended within five minutes; None if that is not known."""
        if not self.pages:
            return None
        if (until := self.pages[-1].until) is None:
            return False if self.evaluated_until > self.incident.until + _LIMIT_SECONDS else None
        return -_LAG_SECONDS <= until - self.incident.until <= _LIMIT_SECONDS


class PageScore(NamedTuple):
    """The pages of one source in one shift."""

    incidents: list[Paged]
    false_pages: list[Page]
    mistakes: list[tuple[Happening, bool]]
    """Each mistake of a team, and whether a false page began during it."""


def replay_pages(shift: Shift, inputs: Path) -> dict[str, list[Page]]:
    """Return the pages with a sidecar, from the operator's metrics alone, and of the baselines."""
    operator = read_operator_series(shift, inputs, _RULES)
    return evaluate_pages(shift, operator, replay_sidecar_series(shift, inputs, _RULES))


def _make_baseline(limit_seconds: float) -> dict[str, Any]:
    expr = f'{_MEAN_WAIT} > {limit_seconds} or max(up{{job="kuberay-operator"}}) == 0'
    return {"name": "baseline", "rules": [{"alert": "Baseline", "expr": expr}]}


def _count_minutes(shift: Shift) -> int:
    return int((shift.end - shift.start) // 60) - 1


def evaluate_pages(shift: Shift, operator: Mapping[str, str], sidecar: Mapping[str, str]) -> dict[str, list[Page]]:
    groups = parse_groups(_RULES)
    cases = {
        "sidecar": (groups, {**operator, **sidecar}),
        "prometheus": (groups, operator),
        **{f"down, or {name}": ([_make_baseline(seconds)], operator) for name, seconds in BASELINES.items()},
    }
    minutes = _count_minutes(shift)
    return {
        source: [
            Page(labels["alertname"], shift.start + 60 * since, None if until is None else shift.start + 60 * until)
            for labels, since, until in list_episodes(system_tool(), rules, series, f"{PROMETHEUS_SECONDS}s", minutes)
        ]
        for source, (rules, series) in cases.items()
    }


def score_pages(shift: Shift, incidents: Sequence[TrueIncident], pages: Sequence[Page]) -> PageScore:
    """Give each page to the incident that began last before it, unless that is over. Only late requests may page."""
    incidents = [incident for incident in incidents if incident.late_count]
    own: list[list[Page]] = [[] for _ in incidents]
    false_pages: list[Page] = []
    for page in sorted(pages, key=lambda page: page.since):
        during = [
            index
            for index, incident in enumerate(incidents)
            if incident.since <= page.since <= incident.until + _LAG_SECONDS
        ]
        (own[during[-1]] if during else false_pages).append(page)
    end = shift.start + 60 * _count_minutes(shift)
    mistakes = [
        (happening, any(happening.since <= page.since <= happening.until + _LAG_SECONDS for page in false_pages))
        for happening in shift.happenings
        if happening.mistaken
    ]
    return PageScore([Paged(*pair, end) for pair in zip(incidents, own, strict=True)], false_pages, mistakes)


def format_page_details(shift: Shift, source: str, score: PageScore) -> Iterator[str]:
    """Yield a line for each true incident and each false page."""
    for paged in score.incidents:
        incident = paged.incident
        pages = ", ".join(_format_page(page, incident.since) for page in paged.pages)
        faults = " and ".join(incident.faults) or "no fault"
        yield (
            f"{source}: minute {(incident.since - shift.start) / 60:.1f}, {faults} "
            f"for {incident.until - incident.since:.0f} s: {pages or 'no page'}"
        )
    for page in score.false_pages:
        yield f"{source}: minute {(page.since - shift.start) / 60:.1f}, false page: {page.alert}"


def _format_page(page: Page, begin: float) -> str:
    end = "the end" if page.until is None else f"{page.until - begin:+.0f} s"
    return f"{page.alert} from {page.since - begin:+.0f} s to {end}"


def format_page_table(scores: Mapping[str, Sequence[PageScore]]) -> Iterator[str]:
    """Yield a row for each measure, with a column for each source."""
    columns = [_summarise(own) for own in scores.values()]
    yield f"| | {' | '.join(scores)} |"
    yield "| --- " * (1 + len(scores)) + "|"
    for measure in columns[0]:
        yield f"| {measure} | {' | '.join(column[measure] for column in columns)} |"


def _summarise(scores: Sequence[PageScore]) -> dict[str, str]:
    incidents = [paged for score in scores for paged in score.incidents]
    outages = [paged for paged in incidents if paged.is_outage]
    noticed = [paged for paged in incidents if paged.pages]
    page_count = sum(len(paged.pages) for paged in noticed) + sum(len(score.false_pages) for score in scores)
    detections = [paged.pages[0].since - paged.incident.noticeable_since for paged in noticed]
    clearings = [until - paged.incident.until for paged in noticed if (until := paged.pages[-1].until) is not None]
    return {
        "teams' mistakes without a false page": _require_all(
            not has_paged for score in scores for _, has_paged in score.mistakes
        ),
        "outages of five minutes with one page in that time": _require_all(
            paged.is_paged_once for paged in outages if paged.is_lasting
        ),
        "pages that last, and clear within five minutes": _require_all(paged.is_cleared_in_time for paged in noticed),
        "precision: pages that are the first of an incident": f"{len(noticed)} of {page_count}",
        "recall: outages with one page in five minutes": _count_paged_once(outages),
        "recall: all incidents with one page in five minutes": _count_paged_once(incidents),
        "time to detect: median, longest": _format_seconds(detections),
        "time to clear: median, longest": _format_seconds(clearings),
    }


def _require_all(results: Iterable[bool | None]) -> str:
    known = [result for result in results if result is not None]
    return f"{sum(known)} of {len(known)}{'' if all(known) else ' (missed)'}"


def _count_paged_once(incidents: Sequence[Paged]) -> str:
    return f"{sum(paged.is_paged_once for paged in incidents)} of {len(incidents)}"


def _format_seconds(seconds: Sequence[float]) -> str:
    return f"{median(seconds):.0f} s, {max(seconds):.0f} s" if seconds else "-"
