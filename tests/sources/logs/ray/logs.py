"""Lines as Ray's autoscalers write them."""

from datetime import UTC, datetime

START = datetime(2026, 3, 1, 12, tzinfo=UTC).timestamp()
GPU_TASK = "{'CPU': 1.0, 'GPU': 1.0}: 1+ pending tasks/actors"
UNFULFILLED = "No available node types can fulfill resource requests {'CPU': 1.0, 'GPU': 1.0}*1"


def logged(time, text, level="INFO"):
    return f"{datetime.fromtimestamp(time, UTC):%Y-%m-%d %H:%M:%S},000\t{level} autoscaler.py:1 -- {text}\n"


def status(
    *demands, heading="Pending Demands:", pending="(no pending nodes)", idle="(no idle nodes)", usage="0.0/1.0 CPU"
):
    return (
        "======== Autoscaler status: 2026-03-01 04:00:00.1 ========\nNode status\n------\n"
        f"Active:\n 1 headgroup\nIdle:\n {idle}\nPending:\n {pending}\nRecent failures:\n (no failures)\n\n"
        f"Resources\n------\nTotal Usage:\n {usage}\n 0B/3.00GiB memory\n\n{heading}\n "
        + ("\n ".join(demands) or "(no resource demands)")
        + "\n"
    )


def failed_round(time):
    error = "Invalid status transition from QUEUED to TERMINATED"
    return (
        logged(time, error, "ERROR")
        + f'Traceback (most recent call last):\n  File "a.py", line 1\n    assert ok, (\nAssertionError: {error}\n'
        + logged(time, "No autoscaling state to report.", "WARNING")
    )


def instance(time, change, details="requested"):
    return logged(time, f"Update instance {change} (id=49-e, type=gpu, cloud_instance_id=, ray_id=): {details}")
