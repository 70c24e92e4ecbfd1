"""Quantities of Kubernetes."""

import pytest

from advisor.manifests.quantity import parse_kubernetes_quantity


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("100m", 0.1),
        ("2", 2.0),
        (2, 2.0),
        (".5", 0.5),
        ("1.", 1.0),
        ("1e-1", 0.1),
        ("1E3", 1000.0),
        ("1E", 1e18),
        ("2k", 2000.0),
        ("1.5Ki", 1536.0),
    ],
)
def test_each_form_of_the_grammar_is_parsed(value, expected):
    assert parse_kubernetes_quantity(value) == expected


@pytest.mark.parametrize("value", [None, True, "", "x", "1K", "1ki", "1e3m", "1e999", "9" * 400])
def test_other_values_and_infinite_ones_are_no_quantity(value):
    assert parse_kubernetes_quantity(value) is None
