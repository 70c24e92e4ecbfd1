from advisor.simulator.queueing.rate_limiters import ClientBuckets
from advisor.sources.kubernetes.api.client import ClientLimiter


def make_limiter(qps: float = 10.0, burst: int = 2) -> ClientLimiter:
    """Build a limiter with one bucket per kind and a frozen clock."""
    return ClientLimiter(ClientBuckets(qps, burst), lambda: 0)


def test_requests_wait_for_their_token() -> None:
    limiter = make_limiter()
    assert [limiter.reserve("Pod", "get") for _ in range(4)] == [0.0, 0.0, 0.1, 0.2]
    assert limiter.wait_seconds() == {("Pod", "get"): 0.3}


def test_kinds_do_not_share_a_bucket() -> None:
    limiter = make_limiter(burst=1)
    assert [limiter.reserve(kind, "get") for kind in ("Pod", "Service", "Pod/log")] == [0.0, 0.0, 0.1]
    assert limiter.wait_seconds()["Pod", "get"] == 0.1


def test_without_a_limit_nothing_is_observed() -> None:
    """As in client-go."""
    limiter = make_limiter(qps=-1.0)
    assert limiter.reserve("Pod", "get") == 0.0
    assert limiter.wait_seconds() == {}
