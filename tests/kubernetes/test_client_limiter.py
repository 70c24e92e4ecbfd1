from advisor.simulator.queueing.rate_limiters import ClientBuckets
from advisor.sources.kubernetes.api.client import ClientLimiter


def limiter(qps: float = 10.0, burst: int = 2) -> ClientLimiter:
    """One bucket for each kind, on a clock that stands still."""
    return ClientLimiter(ClientBuckets(qps, burst), lambda: 0)


def test_requests_wait_for_their_token() -> None:
    made = limiter()
    assert [made.reserve("Pod", "get") for _ in range(4)] == [0.0, 0.0, 0.1, 0.2]
    assert made.wait_seconds() == {("Pod", "get"): 0.3}


def test_kinds_do_not_share_a_bucket() -> None:
    made = limiter(burst=1)
    assert [made.reserve(kind, "get") for kind in ("Pod", "Service", "Pod/log")] == [0.0, 0.0, 0.1]
    assert made.wait_seconds()["Pod", "get"] == 0.1


def test_without_a_limit_nothing_is_observed() -> None:
    """As in client-go."""
    made = limiter(qps=-1.0)
    assert made.reserve("Pod", "get") == 0.0
    assert made.wait_seconds() == {}
