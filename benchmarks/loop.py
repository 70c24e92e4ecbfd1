"""Memory, series and other objects' history in the sidecar's core during a loop of ten Pods a second.

Usage: python -m benchmarks.loop [HOURS]. The time is virtual, and a day by default.
"""

import sys
from typing import Final

from advisor.sidecar.export.metrics_collector import make_families
from advisor.sidecar.process import resident_bytes
from fakes.sidecar.looping import LoopingSidecar

_SCRAPE_SECONDS: Final = 30
_MAX_GROWTH: Final = 1.05


def main() -> None:
    """Print the figures after each quarter of the time; fail if they grow, or if evidence is lost."""
    hours = float(sys.argv[1]) if len(sys.argv) > 1 else 24.0
    sidecar = LoopingSidecar()
    evidence = sidecar.list_quiet_evidence()
    memory, series = list[int](), list[int]()
    for quarter in range(1, 5):
        counts = set()
        for _ in range(max(1, round(hours * 900 / _SCRAPE_SECONDS))):
            sidecar.run(_SCRAPE_SECONDS)
            counts.add(make_families(sidecar.data.view(sidecar.now + 0.9)).series)
        memory.append(resident_bytes())
        series.append(max(counts))
        print(f"{hours * quarter / 4:5.1f} h {memory[-1] / 2**20:6.1f} MiB {series[-1]:4} series", flush=True)
    is_whole = sidecar.list_quiet_evidence() == evidence
    print(f"{memory[-1] / memory[0]:.2f} times the memory; the other history is {'whole' if is_whole else 'cut'}")
    if memory[-1] > _MAX_GROWTH * memory[0] or series[-1] > series[0] or not is_whole:
        sys.exit("the sidecar does not stay level")


if __name__ == "__main__":
    main()
