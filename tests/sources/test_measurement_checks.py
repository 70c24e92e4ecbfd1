"""Harms and times at risk that no watcher can have measured are refused."""

import json

import pytest

from advisor.sources.recordings.measurement_checks import decode_measurements

END = 2000.0
STARVED = {"kind": "starved", "subject": "RayJob team/train", "since": 1000.0, "until": 1100.0}


def decode(**members):
    text = json.dumps({"finished": [], "unfinished": [], "reasons": [], **members})
    return decode_measurements(text.encode(), END)


def test_time_at_risk_may_be_a_single_scrape():
    assert decode(risk_times=[[10, 10], [20, 90]]).risk_times == ((10, 10), (20, 90))


@pytest.mark.parametrize(
    ("members", "problem"),
    [
        ({"risk_times": [[90, 20]]}, "not in order"),
        ({"risk_times": [[20, 90], [10, 15]]}, "not in order"),
        ({"risk_times": [[20, 1e9]]}, "long after the end"),
        ({"risk_times": [[time, time] for time in range(1001)]}, "more than 1000"),
        ({"harms": [STARVED | {"earlier_seconds": -1}]}, "earlier_seconds"),
        ({"harms": [STARVED | {"earlier_seconds": 1e300}]}, "earlier_seconds"),
    ],
)
def test_impossible_times_are_refused(members, problem):
    with pytest.raises(ValueError, match=problem):
        decode(**members)
