"""An example fleet result."""

from typing import Final

from advisor.model.advice import Direction
from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.results.fleet import Fleet, FleetFailure, FleetKnob, FleetOperator, FleetVerdict

BEGAN: Final = 1795982700.0
KEEP: Final = FleetKnob(direction=Direction.KEEP, current=200.0, value=200.0)
UNKNOWN: Final = FleetKnob(direction=Direction.NO_NUMBER, current=None, value=None)
DOWN: Final = FleetFailure(
    error="cannot be reached: Connection refused",
    where="http://store:9090",
    hint="check the address",
    exit_code=3,
)


def raised(current: float, value: float) -> FleetKnob:
    return FleetKnob(direction=Direction.RAISE, current=current, value=value)


def verdict(finding: FindingCode, severity: Severity, lost_seconds: float = 0.0, **other: object) -> FleetVerdict:
    """Return a verdict that keeps all settings, unless ``other`` overrides them."""
    parts: dict[str, object] = {
        "version": "1.7.0",
        "verdict": "So it is.",
        "confidence": Confidence.HIGH,
        "concurrency": FleetKnob(direction=Direction.KEEP, current=4.0, value=4.0),
        "qps": FleetKnob(direction=Direction.KEEP, current=100.0, value=100.0),
        "burst": KEEP,
        "queue_wait_seconds": 0.0123,
        "data_until": BEGAN - 15.0,
        "notes": 0,
    }
    return FleetVerdict(finding=finding, severity=severity, lost_seconds=lost_seconds, **{**parts, **other})


def analysed(name: str, made: FleetVerdict) -> FleetOperator:
    return FleetOperator(name=name, settings="0" * 32, finished=BEGAN + 3.0, report=f"{name}.json", verdict=made)


def failed(name: str, failure: FleetFailure = DOWN) -> FleetOperator:
    return FleetOperator(name=name, settings="1" * 32, finished=BEGAN + 4.0, failure=failure)


def example() -> Fleet:
    """Return a fleet with every severity, advice direction and two failure reasons."""
    saturated = verdict(
        FindingCode.WORKERS_SATURATED,
        Severity.CRITICAL,
        5400.0,
        concurrency=raised(1.0, 4.0),
        queue_wait_seconds=24.1,
    )
    throttled = verdict(
        FindingCode.CLIENT_THROTTLED,
        Severity.CRITICAL,
        77.0,
        qps=raised(10.0, 70.0),
        burst=raised(20.0, 140.0),
        queue_wait_seconds=18.4,
        data_until=BEGAN - 200000.0,
    )
    idle = verdict(
        FindingCode.OVER_PROVISIONED,
        Severity.INFO,
        concurrency=FleetKnob(direction=Direction.LOWER, current=64.0, value=8.0),
        qps=FleetKnob(direction=Direction.KEEP, current=-1.0, value=-1.0),
        data_until=BEGAN - 7300.0,
    )
    stated = verdict(
        FindingCode.INSUFFICIENT_DATA,
        Severity.WARNING,
        concurrency=UNKNOWN,
        qps=UNKNOWN,
        burst=UNKNOWN,
        queue_wait_seconds=None,
        data_until=None,
        notes=2,
    )
    fault = FleetFailure(
        error="a fault of this program: KeyError: 'x'", where="report.py:7", hint="please report it", exit_code=70
    )
    return Fleet(
        began=BEGAN,
        made=BEGAN + 5.0,
        operators=(
            analysed("prod/eu", saturated),
            analysed("prod/us", throttled),
            analysed("from a ticket", stated),
            analysed("test", idle),
            analysed("edge", verdict(FindingCode.HEALTHY, Severity.INFO, data_until=BEGAN - 300.0)),
            *(failed(f"site-{number}") for number in range(1, 8)),
            failed("site-8", fault),
        ),
        left=(),
    )
