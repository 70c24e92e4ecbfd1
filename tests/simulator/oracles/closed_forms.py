"""Queueing theory formulas that parts of the simulator must match.

Times are in seconds and rates are per second. Offered load is arrival rate times service time. Stations must be
stable (offered load below the number of servers) unless stated otherwise.
"""

from itertools import pairwise


def erlang_c(servers: int, offered: float) -> float:
    """Probability that an arrival at M/M/c has to wait."""
    blocked = 1.0  # Erlang B by its recursion, which does not overflow as factorials do
    for server in range(1, servers + 1):
        blocked = offered * blocked / (server + offered * blocked)
    return blocked / (1.0 - offered / servers * (1.0 - blocked))


def mmc_wait_seconds(servers: int, arrivals: float, service_seconds: float) -> float:
    """Mean wait in the queue of M/M/c, over all arrivals."""
    offered = arrivals * service_seconds
    return erlang_c(servers, offered) * service_seconds / (servers - offered)


def mmc_wait_by_class_seconds(servers: int, arrivals: tuple[float, ...], service_seconds: float) -> tuple[float, ...]:
    """Mean wait per class in M/M/c with non-preemptive priorities (Cobham).

    The first class has the highest priority.
    """
    offered = sum(arrivals) * service_seconds
    residual_seconds = erlang_c(servers, offered) * service_seconds / servers
    loads = [0.0]
    for rate in arrivals:
        loads.append(loads[-1] + rate * service_seconds / servers)
    return tuple(residual_seconds / ((1.0 - above) * (1.0 - own)) for above, own in pairwise(loads))


def md1_wait_seconds(arrivals: float, service_seconds: float) -> float:
    """Mean wait in the queue of M/D/1: half of that of M/M/1."""
    load = arrivals * service_seconds
    return load * service_seconds / (2.0 * (1.0 - load))


class ClosedNetwork:
    """The steady state of a closed network.

    Attributes:
        throughput: cycles per second, over all customers.
        station_seconds: time of one visit to the station, including the wait.
    """

    def __init__(self, throughput: float, station_seconds: float) -> None:
        self.throughput = throughput
        self.station_seconds = station_seconds


def closed_network(customers: int, work_seconds: float, delay_seconds: float) -> ClosedNetwork:
    """Solve a closed network by mean value analysis.

    Customers alternate between one server with exponential service times and a delay. The result is exact for any
    distribution of the delay.
    """
    present = throughput = station_seconds = 0.0
    for number in range(1, customers + 1):
        station_seconds = work_seconds * (1.0 + present)
        throughput = number / (station_seconds + delay_seconds)
        present = throughput * station_seconds
    return ClosedNetwork(throughput, station_seconds)


def most_throughput(customers: int, work_seconds: float, delay_seconds: float) -> float:
    """Upper bound: no customer waits, or the server is never idle.

    A closed network with constant times reaches it.
    """
    return min(customers / (work_seconds + delay_seconds), 1.0 / work_seconds)


def least_throughput(customers: int, work_seconds: float, delay_seconds: float) -> float:
    """Lower bound: every customer finds all the others at the server."""
    return customers / (customers * work_seconds + delay_seconds)


def bucket_throughput(callers: int, qps: float, other_seconds: float) -> float:
    """Calls per second through a shared token bucket.

    Each caller spends `other_seconds` per call outside the bucket.
    """
    return min(qps, callers / other_seconds)


def bucket_wait_seconds(callers: int, qps: float, other_seconds: float) -> float:
    """Mean wait in a shared token bucket, once its burst is spent."""
    return max(0.0, callers / qps - other_seconds)


def quota_waits_ns(pieces: int, every_ns: int, work_ns: int, share_ns: int, period_ns: int) -> int:
    """Total wait of periodic work that exceeds a CPU quota.

    Each period grants `share_ns`. Pieces of work are served in order of arrival.
    """
    total = 0
    for piece in range(pieces):
        arrival_ns, through_ns = piece * every_ns, (piece + 1) * work_ns
        first, last = piece * work_ns // share_ns, -(-through_ns // share_ns) - 1
        in_one_period = max(arrival_ns, first * period_ns) + work_ns
        over_several = max(arrival_ns + work_ns, last * period_ns + through_ns - last * share_ns)
        total += (in_one_period if first == last else over_several) - arrival_ns - work_ns
    return total
