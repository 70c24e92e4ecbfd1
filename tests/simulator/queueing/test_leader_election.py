from hypothesis import given
from hypothesis import strategies as st

from advisor._legacy.leader_election import Elector, Lease, Role

SECOND = 1_000_000_000


def test_new_lease_is_acquired_without_transition() -> None:
    lease, elector = Lease(), Elector("one")
    assert (elector.role, elector.next_deadline_ns()) == (Role.STANDBY, 0)
    assert elector.tick(0, lease) is Role.LEADER
    assert lease == Lease("one", 0, 0)


def test_standby_waits_while_leader_renews() -> None:
    lease, one, two = Lease(), Elector("one"), Elector("two")
    for second in range(0, 100, 2):
        assert one.tick(second * SECOND, lease) is Role.LEADER
        assert two.tick(second * SECOND, lease) is Role.STANDBY
    assert lease.renewed_ns == 98 * SECOND


def test_attempts_are_two_seconds_apart() -> None:
    lease, elector = Lease(), Elector("one")
    elector.tick(5 * SECOND, lease)
    assert elector.next_deadline_ns() == 7 * SECOND
    elector.tick(7 * SECOND - 1, lease)
    assert lease.renewed_ns == 5 * SECOND
    elector.tick(7 * SECOND, lease)
    assert lease.renewed_ns == 7 * SECOND


def test_leader_gives_up_ten_seconds_after_first_failed_renewal() -> None:
    """client-go counts from the failed attempt, not from the last renewal."""
    lease, elector = Lease(), Elector("one")
    elector.tick(0, lease)
    roles = [elector.tick(second * SECOND, lease, reachable=False) for second in range(2, 14, 2)]
    assert roles == [Role.LEADER] * 5 + [Role.LOST]
    assert elector.next_deadline_ns() is None


def test_successful_renewal_resets_deadline() -> None:
    lease, elector = Lease(), Elector("one")
    for second in range(0, 30, 2):
        assert elector.tick(second * SECOND, lease, reachable=second in (0, 10, 20)) is Role.LEADER


def test_lost_leader_never_leads_again() -> None:
    """The real process exits."""
    lease, elector = Lease(), Elector("one")
    elector.tick(0, lease)
    for second in (2, 12):
        elector.tick(second * SECOND, lease, reachable=False)
    assert elector.tick(20 * SECOND, lease) is Role.LOST
    assert lease.renewed_ns == 0


def test_standby_times_lease_expiry_by_its_own_clock() -> None:
    lease, two = Lease("one", 10**18, 3), Elector("two")
    seconds = [second for second in range(100, 130) if two.tick(second * SECOND, lease) is Role.LEADER]
    # The standby first sees the lease at 100 s and retries at even seconds.
    assert seconds[0] == 116
    assert (lease.holder, lease.transitions) == ("two", 4)


def test_standby_does_not_count_time_without_api_server() -> None:
    lease, two = Lease("one", 0), Elector("two")
    for second in range(0, 40, 2):
        assert two.tick(second * SECOND, lease, reachable=False) is Role.STANDBY
    assert two.tick(40 * SECOND, lease) is Role.STANDBY
    assert two.tick(56 * SECOND, lease) is Role.LEADER


def test_new_holder_resets_lease_expiry() -> None:
    lease, three = Lease("one", 0), Elector("three")
    three.tick(0, lease)
    lease.holder = "two"
    assert three.tick(14 * SECOND, lease) is Role.STANDBY
    assert three.tick(28 * SECOND, lease) is Role.STANDBY
    assert three.tick(30 * SECOND, lease) is Role.LEADER


def test_released_lease_is_acquired_at_next_attempt() -> None:
    lease, one, two = Lease(), Elector("one"), Elector("two")
    one.tick(0, lease)
    two.tick(0, lease)
    one.release(lease)
    assert (one.role, lease.holder) == (Role.LOST, "")
    assert two.tick(2 * SECOND, lease) is Role.LEADER
    assert lease.transitions == 1


def test_release_by_standby_keeps_the_holder() -> None:
    lease, one, two = Lease(), Elector("one"), Elector("two")
    one.tick(0, lease)
    two.tick(0, lease)
    two.release(lease)
    assert lease.holder == "one"


def test_restarted_holder_leads_again_without_transition() -> None:
    lease = Lease("one", 0, 2)
    assert Elector("one").tick(SECOND, lease) is Role.LEADER
    assert lease.transitions == 2


@given(tries=st.lists(st.tuples(*3 * [st.booleans()], st.permutations([0, 1, 2])), max_size=40))
def test_at_most_one_replica_leads(tries: list[tuple[bool, bool, bool, list[int]]]) -> None:
    lease = Lease()
    electors = [Elector(f"r{number}") for number in range(3)]
    for number, (*reachable, order) in enumerate(tries):
        for candidate in order:
            electors[candidate].tick(2 * number * SECOND, lease, reachable=reachable[candidate])
            assert sum(elector.role is Role.LEADER for elector in electors) <= 1
