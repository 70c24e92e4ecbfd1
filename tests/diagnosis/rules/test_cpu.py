"""The limits by which the CPU limit holds the operator back, or starves it."""

from advisor.diagnosis.causes import cpu
from advisor.signals.operator_signals import CpuResize
from tests.diagnosis.builders import estimated
from tests.diagnosis.rules.tables import sparse_case, table


@table(
    "throttled, used, limit, expected",
    {
        "no limit": (0.9, 3.0, 0.0, False),
        "seldom throttled": (0.24, 2.0, 2.0, False),
        "at both limits": (0.25, 1.6, 2.0, True),
        "above both limits": (0.5, 0.45, 0.5, True),
        "low use": (0.9, 1.59, 2.0, False),
        "unknown use": (0.25, None, 1.0, True),
        "unknown limit": (0.25, 0.01, None, True),
        "use that fits any limit": (None, 0.079, None, False),
        "use that may not fit": (None, 0.081, None, None),
        "nothing known": (None, None, None, None),
    },
)
def test_cpu_limit_binds_by_throttling_and_use(throttled, used, limit, expected):
    case = sparse_case(cpu_throttled_ratio=throttled, cpu_cores=used, cpu_limit_cores=limit)
    assert cpu.is_cpu_bound(case) is expected


@table(
    "figures, expected",
    {
        "throttled for more than half": ({"throttled_time_share": 0.51}, True),
        "throttled for half": ({"throttled_time_share": 0.5, "cpu_throttled_ratio": 0.9}, False),
        "cut below half": ({"cpu_resize": CpuResize(limit_cores=0.19, used_cores=0.4)}, True),
        "cut to half": ({"cpu_resize": CpuResize(limit_cores=0.2, used_cores=0.4)}, False),
        "cut to more than half": ({"cpu_resize": CpuResize(limit_cores=0.3, used_cores=0.4)}, False),
        "limit removed": ({"cpu_resize": CpuResize(limit_cores=0.0, used_cores=0.4)}, False),
        "limit binds": ({"cpu_throttled_ratio": 0.9}, True),
        "nothing known": ({}, False),
    },
)
def test_operator_is_starved_if_mostly_throttled_or_cut_below_half_of_its_use(figures, expected):
    assert cpu.is_starved_of_cpu(sparse_case(**figures)) is expected


@table(
    "share, throttled_seconds, expected",
    {
        "both known": (estimated("cpu", 0.2, low=0.1, high=0.3), 5.0, 0.3),
        "unknown throttling": (estimated("cpu", 0.2, low=0.1, high=0.3), None, 1.0),
        "unknown share": (None, 5.0, 1.0),
    },
)
def test_cpu_share_is_its_upper_bound_or_else_everything(share, throttled_seconds, expected):
    assert cpu.cpu_share(sparse_case(cpu_share=share, cpu_throttled_seconds=throttled_seconds)) == expected
