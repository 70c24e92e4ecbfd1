"""The marker `long_except`, which keeps some cases of a parametrised test in `make test`.

With `@pytest.mark.long_except("1", "3")` on a test with ten seeds, `make test` runs the cases `[1]` and `[3]`.
The other eight get the marker `long`, and so does any seed that is added later.
"""

from collections.abc import Sequence

import pytest


def mark_long_cases(cases: Sequence[pytest.Item]) -> None:
    """Given all cases of one test, mark those as `long` that its marker `long_except` does not name."""
    marker = cases[0].get_closest_marker("long_except") if cases else None
    if marker is None:
        return
    case_by_id = {case.callspec.id: case for case in cases}
    # Otherwise, renaming a case would silently take the whole test out of `make test`.
    unknown = sorted(set(marker.args) - case_by_id.keys())
    if unknown:
        pytest.fail(f"{cases[0].originalname}: long_except names {unknown}, but the ids are {list(case_by_id)}")
    for case_id, case in case_by_id.items():
        if case_id not in marker.args:
            case.add_marker("long")
