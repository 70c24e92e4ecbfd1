"""Fixtures for the Prometheus client's tests."""

from dataclasses import dataclass
from pathlib import Path

import pytest

from fakes.http.certificates import Authority, Pair


@dataclass(frozen=True)
class Certificates:
    """A CA certificate, and certificates signed by it or another CA."""

    authority: Path
    server: Pair
    expired: Pair
    elsewhere: Pair
    client: Pair
    renewed_client: Pair
    stranger: Pair


@pytest.fixture(scope="session")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    """Valid certificates for 127.0.0.1, and ones that must be rejected."""
    ours = Authority(tmp_path_factory.mktemp("authority"), "authority")
    theirs = Authority(tmp_path_factory.mktemp("stranger"), "stranger")
    return Certificates(
        ours.cert,
        ours.sign("server"),
        ours.sign("expired", end="20200102000000Z"),
        ours.sign("elsewhere", kind="elsewhere"),
        ours.sign("client"),
        ours.sign("renewed-client"),
        theirs.sign("unknown"),
    )
