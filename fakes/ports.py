"""Ports for servers that cannot choose their own.

The system hands out ports from 32768 on, so another process could get one between our choice and its use. These are
lower, and each shard of the tests has its own share.
"""

import itertools
import os
import secrets
import socket
from typing import Final

SHARES: Final = 4
"""So many shards of the tests can run without competing for a port."""
_OWN_SHARE: Final = int(os.environ.get("ADVISOR_TEST_SHARD", "0"))
_OWN_PORTS: Final = range(12_000, 30_000)[_OWN_SHARE::SHARES]
# Start at a random position, so that child processes and other runs pick other ports.
_POSITIONS: Final = itertools.count(secrets.randbelow(len(_OWN_PORTS)))


def free_port() -> int:
    """Return an unused loopback port."""
    for _ in _OWN_PORTS:
        port = _OWN_PORTS[next(_POSITIONS) % len(_OWN_PORTS)]
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        return port
    raise OSError("no port of loopback is free")


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]
