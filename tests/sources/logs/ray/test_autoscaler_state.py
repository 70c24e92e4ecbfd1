"""What holds at the end of an autoscaler's log or of `ray status`."""

import pytest

from advisor.model.inputs.ray_state import RayReason
from advisor.sources.logs.ray.autoscaler_state import list_autoscaler_statements
from advisor.sources.logs.ray.log_lines import parse_lines
from tests.sources.logs.ray.logs import GPU_TASK, START, UNFULFILLED, failed_round, instance, logged, status


def read(*parts, now=None):
    statements = list_autoscaler_statements(parse_lines("".join(parts).split("\n")), now)
    return {statement.reason: statement for statement in statements}


@pytest.mark.parametrize("heading", ["Demands:", "Total Demands:", "Pending Demands:"])
def test_demands_are_read_under_each_heading(heading):
    assert read(status(GPU_TASK, heading=heading))[RayReason.DEMAND].message == GPU_TASK


def test_real_status_has_tasks_and_placement_groups(shared):
    found = read((shared / "files" / "ray" / "status.log").read_text())
    assert len(found[RayReason.DEMAND].message.splitlines()) == 2
    assert found[RayReason.USAGE].message == "0.0/1.0 CPU, 0B/22.47GiB memory"


def test_demand_is_as_old_as_the_first_status_that_has_had_it_since():
    rounds = [status(GPU_TASK), status(), status(GPU_TASK), status(GPU_TASK.replace("1+", "7+"))]
    demand = read(*(logged(START + 5 * number, "") + text for number, text in enumerate(rounds)))[RayReason.DEMAND]
    assert (demand.since, demand.at) == (START + 10, START + 15)


def test_later_status_without_demands_ends_an_unfulfilled_request():
    assert RayReason.UNFULFILLED in read(logged(START, ""), status(), logged(START, UNFULFILLED))
    assert RayReason.UNFULFILLED not in read(logged(START, UNFULFILLED), status())


def test_status_without_its_heading_is_read():
    assert RayReason.UNFULFILLED in read("Demands:\n (no resource demands)\n", UNFULFILLED)


def test_old_status_is_not_the_present_one():
    assert not read(logged(START, ""), status(GPU_TASK), now=START + 600)


def test_repeated_message_counts_from_its_last_pause_and_ends():
    waits = [logged(START + age, "Waiting for operator to remove worker w-1.") for age in (0, 500, 505, 510)]
    removal = read(*waits)[RayReason.REMOVAL]
    assert (removal.since, removal.count) == (START + 500, 3)
    assert not read(*waits, logged(START + 700, "Fetched pod data"))
    assert not read(*waits, now=START + 700)


def test_kubelet_time_replaces_the_local_time_of_ray():
    line = "2026-03-01T12:00:00.5Z " + logged(START - 8 * 3600, UNFULFILLED)
    assert read(line, now=START + 3)[RayReason.UNFULFILLED].at == START + 0.5


def test_failed_rounds_quote_the_exception():
    failure = read(*(failed_round(START + 5 * number) for number in range(4)))[RayReason.ROUND_FAILED]
    assert (failure.message, failure.count) == (
        "AssertionError: Invalid status transition from QUEUED to TERMINATED",
        4,
    )


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        (["QUEUED->REQUESTED"], {RayReason.NO_POD}),
        (["QUEUED->REQUESTED", "REQUESTED->ALLOCATED"], {RayReason.UNJOINED}),
        (["QUEUED->REQUESTED", "REQUESTED->ALLOCATED", "ALLOCATED->RAY_RUNNING"], set()),
    ],
)
def test_requested_worker_is_followed_until_it_joins(changes, expected):
    assert set(read(*(instance(START, change) for change in changes))) == expected


def test_idle_head_is_no_idle_worker():
    assert RayReason.IDLE not in read(status(idle="1 headgroup"))
    assert read(status(idle="1 headgroup\n 3 gpu"))[RayReason.IDLE].message == "3 gpu"
