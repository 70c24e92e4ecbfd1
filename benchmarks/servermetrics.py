"""What reading 5 MB of the API server's metrics adds to a running watcher, at its shortest interval.

Two watchers run at the same time, and only one reads the metrics. A RayCluster waits throughout. The text has the
series of a real API server, and those of further resources up to that size; it comes in chunks of 4 KiB, without TLS.
"""

import time
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from advisor.sidecar.server_scraper import BUSY_PAUSE_SECONDS
from fakes.kubernetes.api_server import ApiServer, raw, served, write_kubeconfig
from fakes.kubernetes.server_scrapes import read_server_scrapes
from fakes.sidecar.processes import operator, sidecar
from lab.sidecar_run import read_footprint

_SIZE_BYTES: Final = 5_000_000
_BUCKETS: Final = 24
_READS: Final = 5
_MAX_MILLICORES: Final = 5.0
_MAX_MIB: Final = 10.0


def make_text() -> bytes:
    """Return the metrics; nearly all lines begin like those that are wanted."""
    text, numbers = bytearray(read_server_scrapes("slow-webhook")[-1]), count()
    while len(text) < _SIZE_BYTES:
        labels = f'component="apiserver",group="example.com",resource="kind{next(numbers)}",verb="POST",version="v1"'
        lines = [f'duration_seconds_bucket{{{labels},le="{bound}"}}' for bound in range(_BUCKETS)]
        lines += [f"{name}{{{labels}}}" for name in ("duration_seconds_sum", "duration_seconds_count", "total")]
        text += "".join(f"apiserver_request_{line} 12345\n" for line in lines).encode()
    return bytes(text)


def main() -> int:
    """Print the difference and the ratio of the two watchers; 1 if a target is missed."""
    api, text, seconds = ApiServer(), make_text(), _READS * BUSY_PAUSE_SECONDS
    api.proxied["/metrics"] = lambda: text
    with TemporaryDirectory() as folder, operator() as metrics, served(api) as server, ExitStack() as stack:
        kubeconfig = write_kubeconfig(Path(folder, "kubeconfig"), server)
        options = ("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig), "--scrape-interval", "5s")
        pids = [stack.enter_context(sidecar(*options, *more))[1].pid for more in ((), ("--api-server-metrics",))]
        time.sleep(BUSY_PAUSE_SECONDS / 2)
        api.put(raw("Pod", "served"))
        api.put(raw("RayCluster", "waiting", generation=1))
        api.requests.clear()
        before = [read_footprint(pid)["cpu_seconds"] for pid in pids]
        time.sleep(seconds)
        after = list(map(read_footprint, pids))
    millicores = [1000 * (end["cpu_seconds"] - start) / seconds for start, end in zip(before, after, strict=True)]
    print(f"{sum(request.path == '/metrics' for request in api.requests)} reads in {seconds:.0f} s")
    mib = [end["peak_mib"] for end in after]
    for unit, (without, reading) in (("millicores", millicores), ("MiB", mib)):
        print(f"{reading - without:+.1f} {unit}: {reading:.1f}, which is {reading / without:.2f} times the baseline")
    return int(millicores[1] - millicores[0] > _MAX_MILLICORES or mib[1] - mib[0] > _MAX_MIB)


if __name__ == "__main__":
    raise SystemExit(main())
