"""Scores of pages, on made-up incidents."""

from lab.shift.driver import Shift
from lab.shift.paging import Page, format_page_table, score_pages
from lab.shift.plan import Happening
from lab.shift.truth import TrueIncident


def make_incident(since: float, until: float, fault: str) -> TrueIncident:
    return TrueIncident(since, until, late_count=5, delay_seconds=30.0, faults=[fault], causes=[])


def test_repeated_late_and_false_pages_lower_the_scores() -> None:
    incidents = [
        make_incident(1000, 1200, "dead-webhook"),
        make_incident(2000, 2090, "large-sweep"),
        make_incident(3000, 3900, "slow-api-server"),
        make_incident(5000, 5200, "operator-down"),
    ]
    times = ((500, 560), (1180, 1500), (3400, 4200), (5100, 5160), (5220, None))
    mistakes = [Happening("exceeded-quota", since, since + 600, mistaken=("team/a",)) for since in (100, 900)]
    score = score_pages(
        Shift(0, 0.0, 6000.0, [], mistakes), incidents, [Page("KubeRayRequestsLate", *pair) for pair in times]
    )
    assert [page.since for page in score.false_pages] == [500]
    cells = [row.split(" | ")[1].removesuffix(" |") for row in format_page_table({"sidecar": [score]})]
    assert cells[2:5] == ["1 of 2 (missed)", "0 of 1 (missed)", "2 of 3 (missed)"]
    assert cells[5:] == ["3 of 5", "1 of 3", "1 of 4", "180 s, 400 s", "300 s, 300 s"]
