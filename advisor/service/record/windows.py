"""Sets of times, as windows in order."""

from collections.abc import Iterable

from advisor.model.signal import Window


def join_windows(windows: Iterable[Window]) -> list[Window]:
    """Join the windows that touch or overlap."""
    joined: list[Window] = []
    for window in sorted(windows, key=lambda window: window.start):
        if joined and window.start <= joined[-1].end:
            joined[-1] = Window(joined[-1].start, max(joined[-1].end, window.end))
        else:
            joined.append(window)
    return joined


def clip_windows(windows: Iterable[Window], start: float, end: float) -> list[Window]:
    """Return the parts of windows between two times."""
    parts = (Window(max(window.start, start), min(window.end, end)) for window in windows)
    return [part for part in parts if part.seconds > 0.0]


def list_gaps(windows: Iterable[Window], whole: Window) -> list[Window]:
    """Return the parts of a time range that no window covers."""
    parts = clip_windows(join_windows(windows), whole.start, whole.end)
    starts, ends = [whole.start, *(part.end for part in parts)], [*(part.start for part in parts), whole.end]
    return clip_windows(map(Window, starts, ends), whole.start, whole.end)
