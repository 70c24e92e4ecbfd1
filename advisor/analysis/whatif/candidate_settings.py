"""Candidate settings of a what-if run, and the combinations shown around them."""

import hashlib
import sys
from collections.abc import Iterable, Mapping
from typing import ClassVar, Final

import msgspec

from advisor.errors import AdvisorError
from advisor.simulator.forecast import OFF, GridAxes
from advisor.simulator.parameters import OperatorSettings

_WORD_OFF: Final = "off"
_MAX_WORKERS: Final = 1000
_MAX_BURST: Final = 1_000_000
_QPS_RANGE: Final = (0.1, 100_000.0)
_CPU_RANGE: Final = (0.01, 1024.0)
_USUAL_QPS: Final = (50.0, 100.0, 200.0)
"""QPS values to compare with when no client has a rate limiter."""
_FACTORS: Final = (2.0, 0.5, 4.0, 0.25, 8.0, 16.0)
FIELDS: Final = ("concurrency", "qps", "burst", "cpu")
"""Names of the settings in forms and URLs."""


class InvalidCandidateError(AdvisorError):
    """Candidate settings that are out of range."""

    exit_code: ClassVar[int] = 2

    def __init__(self, problems: Mapping[str, str]) -> None:
        super().__init__("; ".join(f"{name}: {text}" for name, text in problems.items()))
        self.problems = problems  # the allowed range of each invalid setting, by field name


class CandidateSettings(msgspec.Struct, frozen=True, kw_only=True):
    """Settings to simulate; negative QPS means no rate limiter, null means no limit."""

    concurrency: int
    qps: float
    burst: int
    cpu_limit_cores: float | None

    @classmethod
    def from_settings(cls, settings: OperatorSettings) -> "CandidateSettings":
        """Build candidate settings from the operator's settings."""
        return cls(
            concurrency=settings.concurrency,
            qps=OFF if settings.qps < 0 else settings.qps,
            burst=settings.burst,
            cpu_limit_cores=settings.cpu_limit_cores,
        )

    def texts(self) -> dict[str, str]:
        """Return the values as form and URL fields; `parse_candidate` reads them back."""
        return {
            "concurrency": str(self.concurrency),
            "qps": _WORD_OFF if self.qps < 0 else f"{self.qps:.12g}",
            "burst": "" if self.qps < 0 else str(self.burst),
            "cpu": _WORD_OFF if self.cpu_limit_cores is None else f"{self.cpu_limit_cores:.12g}",
        }

    def axes(self) -> GridAxes:
        """Return a grid that holds only these settings."""
        return GridAxes((self.concurrency,), (self.qps,), (self.burst,), (self.cpu_limit_cores,))


def parse_candidate(given: Mapping[str, str], now: OperatorSettings) -> CandidateSettings:
    """Parse form fields (`FIELDS`); an empty or missing one keeps the current setting.

    Raises:
        InvalidCandidateError: a value is out of range or not a number.
    """
    texts = CandidateSettings.from_settings(now).texts() | {
        name: given[name].strip() for name in FIELDS if given.get(name, "").strip()
    }
    problems: dict[str, str] = {}
    workers = _parse_integer(texts["concurrency"], _MAX_WORKERS)
    if workers is None:
        problems["concurrency"] = f"a whole number from 1 to {_MAX_WORKERS}"
    # A negative number turns KubeRay's limiter off.
    is_off = texts["qps"].lower() == _WORD_OFF or _parse_number(texts["qps"], (-sys.float_info.max, 0.0))
    qps = OFF if is_off else _parse_number(texts["qps"], _QPS_RANGE)
    if qps is None:
        problems["qps"] = f"a number from {_QPS_RANGE[0]:g} to {_QPS_RANGE[1]:.0f}, or off for no limiter"
    # Burst has no effect without a rate limiter, so it must not make a second run of the same settings.
    burst = now.burst if qps == OFF or not texts["burst"] else _parse_integer(texts["burst"], _MAX_BURST)
    if burst is None:
        problems["burst"] = f"a whole number from 1 to {_MAX_BURST}"
    limit = None if texts["cpu"].lower() == _WORD_OFF else _parse_number(texts["cpu"], _CPU_RANGE)
    if limit is None and texts["cpu"].lower() != _WORD_OFF:
        problems["cpu"] = f"cores from {_CPU_RANGE[0]:g} to {_CPU_RANGE[1]:g}, or off for no limit"
    if problems or workers is None or qps is None or burst is None:
        raise InvalidCandidateError(problems)
    return CandidateSettings(concurrency=workers, qps=qps, burst=burst, cpu_limit_cores=limit)


def _parse_integer(text: str, maximum: int) -> int | None:
    if not text.isascii() or not text.isdigit() or len(text) > len(str(maximum)):
        return None
    return int(text) if 1 <= int(text) <= maximum else None


def _parse_number(text: str, bounds: tuple[float, float]) -> float | None:
    try:
        value = float(text)
    except ValueError:
        return None
    return value if bounds[0] <= value <= bounds[1] else None


def make_axes_around(
    now: OperatorSettings,
    candidate: CandidateSettings,
    advised: tuple[float | None, float | None],
    *,
    workers: int,
    qps_values: int,
) -> GridAxes:
    """Build the grid of settings shown around the candidate.

    `advised` are concurrency and QPS, None without a recommendation. `workers` and `qps_values` limit the number of
    values, but those given are always included.
    """
    wanted = [now.concurrency, candidate.concurrency, *([] if advised[0] is None else [int(advised[0])])]
    rates = [now.qps, candidate.qps, *([] if advised[1] is None else [advised[1]])]
    counts = _ladder(map(float, wanted), workers, is_whole=True)
    limited = _ladder([rate for rate in rates if rate >= 0] or _USUAL_QPS, qps_values, is_whole=False)
    off = (OFF,) if min(rates) < 0 else ()
    return GridAxes(tuple(int(count) for count in counts), (*limited, *off), (), (candidate.cpu_limit_cores,))


def _ladder(wanted: Iterable[float], max_count: int, *, is_whole: bool) -> list[float]:
    minimum = 1.0 if is_whole else _QPS_RANGE[0]
    named = list(dict.fromkeys(max(minimum, value) for value in wanted))
    values = list(named)
    for factor in _FACTORS:
        for setting in named:
            value = max(minimum, float(round(setting * factor)) if is_whole else setting * factor)
            if value not in values and len(values) < max_count:
                values.append(value)
    return sorted(values)


def make_run_id(operator: str, basis_time: float, candidate: CandidateSettings) -> str:
    """Return a stable ID for a run of these settings on this snapshot."""
    text = msgspec.json.encode((operator, basis_time, candidate))
    return hashlib.sha256(text).hexdigest()[:24]
