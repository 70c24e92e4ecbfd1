"""The judge finds each way in which a watcher can be wrong."""

from typing import Any

import pytest

from lab.turns.changes import Change
from lab.turns.run import RESTARTED, WITH_LOG, Answer, Round, Run
from lab.turns.score import CHARGED, CLEARED, SAME, SEEN, STILL_CHARGED, judge_run
from lab.turns.sequences import draw_sequences

_ROUND = Round("stopped", restart=80.0, held=100.0, recovering=104.0, caught_up=200.0)
_RUN = Run(0, "1.8.0", {"sequences/drawn-1": ""}, [_ROUND])
_REQUEST = {"subject": "RayCluster sequences/drawn-1-abcde", "key": "70"}
_CHARGED = _REQUEST | {"waiting_since": 70.0}
_HELD = _REQUEST | {"held_since": 70.0}
_SERVED = _REQUEST | {"turns": [[70.0, 120.0]]}


def _list_misses(*requests: dict[str, Any] | None, changed_at: float = 120.0) -> list[str]:
    """Score a restarted watcher that lists one request at each checkpoint, beside one that is right."""
    answers = [
        Answer(watcher, time, None if request is None else [request])
        for watcher, own in ((WITH_LOG, (_CHARGED, _CHARGED, _SERVED)), (RESTARTED, requests))
        for time, request in zip(_ROUND.checkpoints, own, strict=True)
    ]
    verdicts = judge_run(_RUN, [Change(changed_at, "sequences/drawn-1", "Pod created")], answers)
    return [verdict.check for verdict in verdicts if not verdict.is_right]


@pytest.mark.parametrize(
    ("requests", "misses"),
    [
        ((_CHARGED, _CHARGED, _HELD), []),
        ((_CHARGED | {"subject": "RayJob sequences/drawn-10"}, _CHARGED, _SERVED), [SEEN, CHARGED, SAME]),
        ((_HELD, _CHARGED, _SERVED), [CHARGED]),
        ((_CHARGED, _HELD, _SERVED), [STILL_CHARGED]),
        ((_CHARGED, _CHARGED, _CHARGED), [CLEARED]),
        ((_CHARGED, _CHARGED, _HELD | {"turns": [[195.0, 198.0]]}), [CLEARED]),
        ((_CHARGED, _CHARGED, None), [CLEARED]),
        ((_CHARGED | {"key": "80"}, _CHARGED, _SERVED), [SAME]),
    ],
)
def test_mistake_misses_its_check(requests: tuple[dict[str, Any] | None, ...], misses: list[str]) -> None:
    assert _list_misses(*requests) == misses


def test_change_before_the_checkpoint_proves_no_wait() -> None:
    assert _list_misses(_HELD, _HELD, _HELD, changed_at=75.0) == []


def test_seed_decides_the_sequences() -> None:
    first, again, other = ([case.description for case in draw_sequences(seed, 20, 3)] for seed in (1, 1, 2))
    assert first == again != other
