"""Writes the cases of a rule as a table, whose keys are the ids of the cases."""

import pytest


def table(names, rows):
    """Parametrise a test with the values of a mapping; ``names`` are as in "size, count"."""
    return pytest.mark.parametrize(names, list(rows.values()), ids=list(rows))
