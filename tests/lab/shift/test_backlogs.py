from types import SimpleNamespace
from unittest.mock import Mock, patch

import pytest

from lab.scenario import OperatorSettings
from lab.shift.backlog_scores import format_backlog, format_ends, list_ends, read_failures
from lab.shift.backlogs import BACKLOGS, apply_recommendation, draw_backlog
from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.inputs import SERVER_SCRAPES, JsonLines, Scrape
from lab.shift.waits import Request, Turn

START = OperatorSettings(concurrency=10, cpu_limit_cores=1.0)


def make_recommendation(state, workers):
    advice = {name: {"direction": "keep", "value": 7.0} for name in ("qps", "burst", "cpu_cores")}
    return {"state": state, "advice": advice | {"concurrency": {"direction": "lower", "value": workers}}}


def test_shorter_stream_has_the_first_of_the_same_steps():
    whole, short = (draw_backlog("stream", 905, "1.8.0", minutes) for minutes in (None, 10.0))
    assert (whole.seconds, short.seconds) == (26 * 60.0, 10 * 60.0)
    whole_times, short_times = ([step.seconds for step in one.steps if step.seconds < 600.0] for one in (whole, short))
    assert whole_times == short_times


@pytest.mark.parametrize(
    ("state", "advised", "workers"), [("advised", 3.0, 3), ("advised", None, 10), ("offered", 3.0, 10)]
)
def test_engineer_applies_only_values_that_move_and_no_offer(state, advised, workers):
    settings = apply_recommendation(START, make_recommendation(state, advised))
    assert settings == OperatorSettings(concurrency=workers, cpu_limit_cores=1.0)


def test_engineer_rolls_out_the_same_recommendation_once():
    platform = SimpleNamespace(users=Mock(), infrastructure=Mock(), service_url="")
    with (
        patch("lab.shift.backlogs.read_recommendation", return_value=make_recommendation("stepping-back", 3.0)),
        patch("lab.shift.backlogs.threading"),
    ):
        for step in draw_backlog("few-seats", 905, "1.8.0").steps:
            step.action(platform)
    platform.infrastructure.limit_admission.assert_called_once_with(BACKLOGS["few-seats"].webhook, None)
    assert [call.args[0].concurrency for call in platform.infrastructure.roll_out.call_args_list] == [3]
    assert platform.users.create.call_count == pytest.approx(15 * 18, rel=0.2)


def test_failures_are_the_increases_of_the_api_servers_counters(tmp_path):
    series = 'apiserver_admission_webhook_rejection_count{{error_type="{}",name="policy"}} {}\n'
    texts = ["", series.format("calling_webhook_error", 4), series.format("calling_webhook_error", 4)]
    texts[-1] += series.format("no_error", 9)
    texts[-1] += 'apiserver_admission_webhook_fail_open_count{name="policy"} 2\n'
    texts[-1] += 'apiserver_flowcontrol_rejected_requests_total{reason="queue-full"} 3\n'
    for number, text in enumerate(texts):
        JsonLines(tmp_path / SERVER_SCRAPES).append(Scrape(10.0 * number, "apiserver", text))
    assert read_failures(tmp_path) == {
        "timeouts": [(10.0, 4)],
        "unchecked Pods": [(20.0, 2)],
        "rejections": [(20.0, 3)],
    }


def test_quick_last_turn_of_a_late_request_is_no_wait():
    shift = Shift(0, 0.0, 180.0, [(0.0, START), (90.0, OperatorSettings(concurrency=3))], [])
    late = Request("start", "RayCluster a/late", 5, [Turn(30.0, 90.0), Turn(150.0, 150.2)])
    timely = Request("start", "RayCluster a/timely", 5, [Turn(130.0, 136.0)])
    lines = list(format_backlog(shift, [late, timely], {"timeouts": [(20.0, 4), (50.0, 1)]}))
    assert "| 0 | 10 | 1 | 1 | 60 s | 5 |" in lines
    assert "| 2 | 3 | 1 | 0 | 6 s | 0 |" in lines
    assert "A late request last waited: minute 1.5" in lines


def test_only_a_rollout_of_fewer_workers_is_a_step_back():
    settings = [(60.0 * minute, OperatorSettings(concurrency=count)) for minute, count in enumerate((1, 10, 4, 4))]
    lines = set(format_backlog(Shift(0, 0.0, 240.0, settings, []), [], {"rejections": [(70.0, 4), (90.0, 1)]}))
    assert {"Rollouts: 3", "Steps back: 1", "All rejections: 5; the last: minute 1.5"} <= lines


def test_backlog_drains_while_its_requests_get_their_first_turns():
    """The number of waiting requests stays at 30 until second 300, and all are served at second 400."""
    turns = ([Turn(0.0, 10.0 * number), Turn(10.0 * number, 400.0)] for number in range(1, 31))
    requests = [Request("start", "RayCluster a/new", 5, own) for own in turns]
    shift, said = Shift(0, 0.0, 600.0, [(0.0, START)], []), []
    for time, clears_at in ((100.0, None), (150.0, 900.0), (200.0, 420.0)):
        incident = {"until": None, "outlook": {"clears_at": clears_at}}
        said.append(Said(time, "sidecar", "incidents", {"incidents": [incident]}))
    *_, with_end, right = format_ends(shift, "sidecar", list_ends(shift, requests, said))
    assert with_end.endswith("2 of 3 (67 %)")
    assert right.endswith("1 of 2 (50 %)")
