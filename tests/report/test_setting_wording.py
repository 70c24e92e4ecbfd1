import pytest

from advisor.model.formatting import format_setting, format_setting_change


@pytest.mark.parametrize(
    ("name", "before", "after", "text"),
    [
        ("concurrency", 1.0, 4.0, "concurrency 1 -> 4"),
        ("qps", -1.0, 50.5, "QPS off -> 50.5"),
        ("burst", None, 200.0, "burst to 200"),
        ("concurrency", None, None, "a higher concurrency (its value is not known)"),
        ("cpu_cores", 0.5, 2.0, "CPU limit 0.5 cores -> 2 cores"),
        ("memory_bytes", 2.0**29, 2.0**30, "memory limit 512 MiB -> 1 GiB"),
    ],
)
def test_setting_change_shows_both_values_with_units(
    name: str, before: float | None, after: float | None, text: str
) -> None:
    assert format_setting_change(name, before, after) == text


def test_unknown_setting_uses_the_given_placeholder() -> None:
    assert format_setting("qps", None, "unknown") == "unknown"
