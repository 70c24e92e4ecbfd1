import pytest

from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.signals.samples.signal_factory import SignalFactory
from tests.messages import Mentions

WINDOW = Window(0, 20)
MAKER = SignalFactory(WINDOW, "m.om", "raycluster")


def test_a_figure_gets_window_and_origin() -> None:
    assert MAKER.make(3.0, Unit.COUNT, "max of depth", quality=Quality.ESTIMATED, low=1.0, high=4.0) == Signal(
        unit=Unit.COUNT,
        value=3.0,
        low=1.0,
        high=4.0,
        quality=Quality.ESTIMATED,
        window=WINDOW,
        origin="max of depth of raycluster [m.om]",
    )


def test_origin_omits_an_empty_subject() -> None:
    assert SignalFactory(WINDOW, "m.om").make(3.0, Unit.COUNT, "max of depth").origin == "max of depth [m.om]"


def test_an_absent_figure_gets_a_reason() -> None:
    assert MAKER.make(None, Unit.COUNT, "depth") == Signal(
        unit=Unit.COUNT, window=WINDOW, missing=Mentions("no sample in the window for ... depth")
    )
    assert MAKER.make(None, Unit.COUNT, "depth", reason="off").missing == "off"


@pytest.mark.parametrize(
    ("amount", "window", "value"),
    [(10.0, WINDOW, 0.5), (0.0, WINDOW, 0.0), (None, WINDOW, None), (10.0, Window(5, 5), None)],
)
def test_rate_is_amount_per_window_length(amount: float | None, window: Window, value: float | None) -> None:
    found = SignalFactory(window, "m.om").rate(amount, "adds")
    assert (found.value, found.unit) == (value, Unit.PER_SECOND)


@pytest.mark.parametrize(
    ("part", "whole", "value", "missing"),
    [
        (1.0, 4.0, 0.25, None),
        (0.0, 4.0, 0.0, None),
        (0.0, 0.0, None, Mentions("nothing was counted")),
        (None, 4.0, None, Mentions("nothing was counted")),
        (1.0, None, None, Mentions("no sample in the window for ... errors")),
    ],
)
def test_ratio_with_zero_whole_is_missing(
    part: float | None, whole: float | None, value: float | None, missing: Mentions | None
) -> None:
    found = MAKER.ratio(part, whole, "errors")
    assert (found.value, found.missing, found.unit) == (value, missing, Unit.RATIO)


@pytest.mark.parametrize(
    ("total", "count", "value", "missing"),
    [
        (6.0, 4.0, 1.5, None),
        (0.0, 4.0, 0.0, None),
        (0.0, 0.0, None, Mentions("none ended")),
        (6.0, None, None, Mentions("no sample in the window for ... time")),
    ],
)
def test_mean_with_zero_count_is_missing(
    total: float | None, count: float | None, value: float | None, missing: Mentions | None
) -> None:
    found = MAKER.mean(total, count, "time")
    assert (found.value, found.missing, found.unit) == (value, missing, Unit.SECONDS)
    assert MAKER.mean(total, 0.0, "time", reason="off").missing == "off"
