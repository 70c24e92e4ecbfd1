"""The true time of writes, and the share of each webhook and priority level.

In the lab, the operator is their only busy client.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from itertools import pairwise
from pathlib import Path
from typing import Final

from lab.shift.inputs import SCRAPE_SECONDS, Scrape, read_scrapes, read_server_scrapes

_PARTS: Final = re.compile(
    r"^apiserver_(?:admission_webhook_admission|flowcontrol_request_wait)_duration_seconds_sum"
    r'\{.*\b(?:name|priority_level)="([^"]+)".*\} (\S+)$',
    re.MULTILINE,
)
_OPERATOR_TIMES: Final = re.compile(
    r"^(?:rest_client|workqueue)_(request|rate_limiter|work)_duration_seconds_sum\{.*\} (\S+)$", re.MULTILINE
)
_WRITES: Final = re.compile(
    r"^rest_client_(request_duration_seconds_(?:sum|count)|rate_limiter_duration_seconds_sum)"
    r'\{.*verb="(?!GET).*\} (\S+)$',
    re.MULTILINE,
)


def measure_write_seconds(inputs: Path, since: float, until: float) -> float:
    """Return the mean time of the operator's writes without their wait in its limiter; 0 before KubeRay 1.7."""
    scrapes = (scrape for scrape in read_scrapes(inputs) if scrape.target == "operator")
    writes = _sum_increases((scrape for scrape in scrapes if since <= scrape.time <= until), _WRITES)
    seconds = writes["request_duration_seconds_sum"] - writes["rate_limiter_duration_seconds_sum"]
    return seconds / max(1.0, writes["request_duration_seconds_count"])


def measure_shares(inputs: Path, since: float, until: float) -> dict[str, float]:
    """Return each part's share of the time of the operator's API requests; before KubeRay 1.7, of its reconciles."""
    reads = [scrape for scrape in read_server_scrapes(inputs) if since <= scrape.time <= until]
    if not reads:
        return {}
    scrapes = (scrape for scrape in read_scrapes(inputs) if scrape.target == "operator")
    first, last = reads[0].time - SCRAPE_SECONDS / 2.0, reads[-1].time + SCRAPE_SECONDS / 2.0
    own = _sum_increases((scrape for scrape in scrapes if first <= scrape.time <= last), _OPERATOR_TIMES)
    seconds = own["request"] - own["rate_limiter"] or own["work"]
    return {name: part / seconds for name, part in _sum_increases(reads, _PARTS).items() if part and seconds}


def _sum_increases(scrapes: Iterable[Scrape], pattern: re.Pattern[str]) -> dict[str, float]:
    increases: dict[str, float] = defaultdict(float)
    for before, after in pairwise(_sum_by_name(scrape.text, pattern) for scrape in scrapes if scrape.text):
        for name, total in after.items():
            increases[name] += total - before[name] if total >= before[name] else total
    return increases


def _sum_by_name(text: str, pattern: re.Pattern[str]) -> dict[str, float]:
    totals: dict[str, float] = defaultdict(float)
    for name, value in pattern.findall(text):
        totals[name] += float(value)
    return totals
