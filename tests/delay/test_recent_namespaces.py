"""The bounded set of namespaces."""

from advisor.delay.recent_namespaces import RecentNamespaces


def test_set_of_ten_thousand_forgets_the_namespace_that_was_added_longest_ago():
    names = RecentNamespaces()
    for number in (*range(10_000), 0, 10_000):
        names.add(str(number))
    assert len(names) == 10_000
    assert [name in names for name in ("0", "1", "2", "10000")] == [True, False, True, True]
