"""Works with lists of time windows, such as the times in which an operator was observed.

For example, the windows 0 to 10, 10 to 20 and 30 to 40 join into 0 to 20 and 30 to 40. Within the range 0 to 50, they
leave the gaps 20 to 30 and 40 to 50.
"""

from collections.abc import Iterable

from advisor.model.signal import Window


def join_windows(windows: Iterable[Window]) -> list[Window]:
    """Return the windows in order of time, with those that touch or overlap joined into one."""
    joined: list[Window] = []
    for window in sorted(windows, key=lambda window: window.start):
        if joined and window.start <= joined[-1].end:
            joined[-1] = Window(joined[-1].start, max(joined[-1].end, window.end))
        else:
            joined.append(window)
    return joined


def clip_windows(windows: Iterable[Window], start: float, end: float) -> list[Window]:
    """Return the part of each window that lies between two times. A window is left out if that part has no length."""
    parts = (Window(max(window.start, start), min(window.end, end)) for window in windows)
    return [part for part in parts if part.seconds > 0.0]


def list_gaps(windows: Iterable[Window], whole: Window) -> list[Window]:
    """Return the parts of the time range ``whole`` that no window covers; without any window, all of it."""
    covered = clip_windows(join_windows(windows), whole.start, whole.end)
    gap_starts = [whole.start, *(part.end for part in covered)]
    gap_ends = [*(part.start for part in covered), whole.end]
    return clip_windows(map(Window, gap_starts, gap_ends), whole.start, whole.end)
