"""Joins the histories of consecutive times into one, in which each of them is one interval."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any, Final, TypeVar

from msgspec.structs import replace

from advisor.model.results.load_history import (
    ControllerPriorities,
    KeyHistory,
    KeyPast,
    NamespacePast,
    OtherPast,
    PriorityHistory,
    PriorityPast,
    QueueWork,
)
from advisor.model.signal import Window, divide
from advisor.signals.metrics.priority_history import add_buckets, get_percentile, sort_priorities
from advisor.signals.samples.binned_series import Values, round_value

_Part = TypeVar("_Part")
_Member = TypeVar("_Member")
_Name = TypeVar("_Name", bound=Hashable)
_History = TypeVar("_History", KeyHistory, PriorityHistory)
_PRESENT_FIELDS: Final = ("depth_now", "blocked_now", "active_now", "oldest_now_seconds", "depth_error")


def _place(histories: Sequence[_History]) -> tuple[tuple[float, ...], dict[int, _History]]:
    """Return the bounds of all intervals, and the histories by their interval; a gap has none."""
    bounds, placed = [histories[0].window.start], {}
    for history in histories:
        if history.window.start > bounds[-1]:
            bounds.append(history.window.start)
        placed[len(bounds) - 1] = history
        bounds.append(history.window.end)
    return tuple(bounds), placed


def _group(
    parts: Mapping[int, _Part], list_members: Callable[[_Part], Iterable[_Member]], name: Callable[[_Member], _Name]
) -> dict[_Name, dict[int, _Member]]:
    """Return the members of all parts by name, and then by interval."""
    groups: dict[_Name, dict[int, _Member]] = defaultdict(dict)
    for index, part in parts.items():
        for member in list_members(part):
            groups[name(member)][index] = member
    return groups


def _spread(parts: Mapping[int, _Part], count: int, get: Callable[[_Part], float | None]) -> Values:
    values: list[float | None] = [None] * count
    for index, part in parts.items():
        values[index] = round_value(get(part))
    return tuple(values)


def _total(values: Iterable[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return sum(known) if known else None


def _peak(values: Iterable[float | None]) -> float | None:
    return max((value for value in values if value is not None), default=None)


def _mean(weighted: Iterable[tuple[float | None, float | None]]) -> float | None:
    known = [(value, weight) for value, weight in weighted if value is not None and weight]
    return divide(sum(value * weight for value, weight in known), sum(weight for _, weight in known))


def _last(parts: Mapping[int, _Part]) -> _Part:
    return parts[max(parts)]


def join_key_histories(histories: Sequence[KeyHistory], max_keys: int) -> KeyHistory | None:
    """Join histories of keys in order of time, keeping the busiest keys and all hot ones; None without any."""
    if not histories:
        return None
    bounds, parts = _place(histories)
    whole = sum(history.busy_seconds for history in histories)
    keys = _group(parts, lambda part: part.keys, lambda key: (key.controller, key.namespace, key.name))
    ranked = sorted(keys.values(), key=lambda pasts: -sum(past.busy_seconds for past in pasts.values()))
    kept = ranked[:max_keys] + [pasts for pasts in ranked[max_keys:] if any(past.was_hot for past in pasts.values())]
    others = _group(parts, lambda part: part.others, lambda other: other.controller)
    namespaces = [
        NamespacePast(namespace=name, keys=max(past.keys for past in pasts.values()), **_add_counts(pasts, whole))
        for name, pasts in _group(parts, lambda part: part.namespaces, lambda past: past.namespace).items()
    ]
    return replace(
        histories[-1],
        window=Window(bounds[0], bounds[-1]),
        scrapes=1 + sum(history.scrapes - 1 for history in histories),
        bounds=bounds,
        busy_seconds=whole,
        keys=tuple(_join_key(pasts, bounds, whole) for pasts in kept),
        keys_left_out=len(ranked) - len(kept) + max(history.keys_left_out for history in histories),
        others=tuple(replace(_last(others[name]), **_add_counts(others[name], whole)) for name in sorted(others)),
        namespaces=tuple(sorted(namespaces, key=lambda past: -past.busy_seconds)),
    )


def _add_counts(pasts: Mapping[int, KeyPast | OtherPast | NamespacePast], whole: float) -> dict[str, Any]:
    busy_seconds = sum(past.busy_seconds for past in pasts.values())
    return {
        "busy_seconds": busy_seconds,
        "busy_share": divide(busy_seconds, whole),
        "reconciles": sum(past.reconciles for past in pasts.values()),
        "errors": sum(past.errors for past in pasts.values()),
        "conflicts": sum(past.conflicts for past in pasts.values()),
    }


def _join_key(pasts: Mapping[int, KeyPast], bounds: Sequence[float], whole: float) -> KeyPast:
    count, hot_since, is_hot_throughout = len(bounds) - 1, None, False
    for index in reversed(range(count)):
        past = pasts.get(index)
        if past is None or past.hot_since is None:
            break
        hot_since, is_hot_throughout = past.hot_since, past.hot_throughout and index == 0
        if not past.hot_throughout:
            break
    rates = {index: divide(past.reconciles, bounds[index + 1] - bounds[index]) for index, past in pasts.items()}
    return replace(
        _last(pasts),
        **_add_counts(pasts, whole),
        writers=tuple(
            dict.fromkeys(writer for index in sorted(pasts, reverse=True) for writer in pasts[index].writers)
        ),
        hot_seconds=sum(past.hot_seconds for past in pasts.values()),
        loop=next((pasts[index].loop for index in sorted(pasts, reverse=True) if pasts[index].loop), ""),
        hot_since=hot_since,
        hot_throughout=is_hot_throughout,
        shares=_spread(pasts, count, lambda past: past.busy_share),
        rates=_spread(rates, count, lambda rate: rate),
    )


def join_priority_histories(histories: Sequence[PriorityHistory]) -> PriorityHistory | None:
    """Join histories of queues in order of time; None without any."""
    if not histories:
        return None
    bounds, parts = _place(histories)
    queues = _group(parts, lambda part: part.controllers, lambda queue: queue.controller)
    return PriorityHistory(
        window=Window(bounds[0], bounds[-1]),
        scrapes=1 + sum(history.scrapes - 1 for history in histories),
        bounds=bounds,
        controllers=tuple(_join_queue(queues[name], bounds) for name in sorted(queues)),
    )


def _join_queue(queues: Mapping[int, ControllerPriorities], bounds: Sequence[float]) -> ControllerPriorities:
    levels = _group(queues, lambda queue: queue.priorities, lambda past: past.priority)
    shared = _join_shared(queues, bounds)
    unlogged = {index: queue.unlogged for index, queue in queues.items() if queue.unlogged is not None}
    return replace(
        _last(queues),
        **shared,
        limits=_spread(queues, len(bounds) - 1, lambda queue: _peak(queue.limits)),
        unlogged=_join_work(unlogged, bounds) if unlogged else None,
        priorities=tuple(_join_priority(levels[name], bounds, shared["served"]) for name in sort_priorities(levels)),
    )


def _join_priority(pasts: Mapping[int, PriorityPast], bounds: Sequence[float], served: float | None) -> PriorityPast:
    count, last, shared = len(bounds) - 1, _last(pasts), _join_shared(pasts, bounds)
    if count - 1 not in pasts:
        last = replace(last, is_starving=False, **dict.fromkeys(_PRESENT_FIELDS))
    return replace(
        last,
        **shared,
        served_share=divide(shared["served"], served),
        oldest_peak_seconds=_peak(past.oldest_peak_seconds for past in pasts.values()),
        starved_seconds=sum(past.starved_seconds for past in pasts.values()),
        oldest=_spread(pasts, count, lambda past: past.oldest_peak_seconds),
    )


def _join_shared(pasts: Mapping[int, PriorityPast | ControllerPriorities], bounds: Sequence[float]) -> dict[str, Any]:
    """Return the fields that a queue and its priorities both have."""
    count = len(bounds) - 1
    return {
        "served": _total(past.served for past in pasts.values()),
        "wait_seconds_mean": _mean((past.wait_seconds_mean, past.served) for past in pasts.values()),
        "depth_peak": _peak(past.depth_peak for past in pasts.values()),
        "waits": _spread(pasts, count, lambda past: past.wait_seconds_mean),
        "depths": _spread(pasts, count, lambda past: past.depth_peak),
        "work": _join_work({index: past.work for index, past in pasts.items()}, bounds),
    }


def _join_work(works: Mapping[int, QueueWork], bounds: Sequence[float]) -> QueueWork:
    count = len(bounds) - 1
    return QueueWork(
        reconciles=_total(work.reconciles for work in works.values()),
        errors=_total(work.errors for work in works.values()),
        active_mean=_mean((work.active_mean, bounds[index + 1] - bounds[index]) for index, work in works.items()),
        wait_buckets=add_buckets(work.wait_buckets for work in works.values()),
        time_buckets=add_buckets(work.time_buckets for work in works.values()),
        actives=_spread(works, count, lambda work: work.active_mean),
        p95_waits=_spread(works, count, lambda work: get_percentile(work.wait_buckets, 0.95)),
    )
