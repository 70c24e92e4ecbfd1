"""PromQL selectors: quoting and escaping of names and values."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.prometheus.promql import Matcher, label_in_path, literal, quote, selector

NASTY = 'it\'s a "test"\\\n}or vector(1)#'


@given(st.text())
def test_quoting_round_trip(text: str) -> None:
    quoted = quote(text)
    assert "\n" not in quoted
    assert Matcher.parse(f"a={quoted}") == Matcher("a", "=", text)


@given(st.text(min_size=1), st.text())
def test_escaped_regex_matches_only_its_literal(text: str, other: str) -> None:
    assert re.fullmatch(literal(text), text)
    assert (re.fullmatch(literal(text), other) is not None) == (other == text)


@given(st.lists(st.text(), min_size=1, max_size=4))
def test_one_of_matcher_matches_each_value(values: list[str]) -> None:
    matcher = Matcher.parse(str(Matcher.one_of("a", values)))
    pattern = matcher.value if matcher.operator == "=~" else literal(matcher.value)
    assert all(re.fullmatch(pattern, value) for value in values)


@given(st.text(min_size=1), st.sampled_from(["=", "!=", "=~", "!~"]), st.text())
def test_matchers_round_trip(label: str, operator: str, value: str) -> None:
    matcher = Matcher(label, operator, value)
    assert Matcher.parse(str(matcher)) == matcher


@pytest.mark.parametrize(
    ("names", "matchers", "text"),
    [
        (["up"], [], "up"),
        (["up"], [Matcher("job", "=", "a")], 'up{job="a"}'),
        (["a", "b:c"], [Matcher("job", "!=", "")], '{__name__=~"a|b:c",job!=""}'),
        (["http.requests"], [], '{"http.requests"}'),
        (["a.b", "c"], [], '{__name__=~"a\\\\.b|c"}'),
        ([], [Matcher("k8s.cluster", "=", "eu")], '{"k8s.cluster"="eu"}'),
        (["up"], [Matcher("pod", "=~", "op-.*")], 'up{pod=~"op-.*"}'),
        (["up"], [Matcher("pod", "!~", "", ("op-1", "op.2"))], 'up{pod!~"op-1|op\\\\.2"}'),
        (["up"], [Matcher.one_of("pod", ["op.1"])], 'up{pod="op.1"}'),
        (["up"], [Matcher("a", "=", NASTY)], 'up{a="it\'s a \\"test\\"\\\\\\n}or vector(1)#"}'),
    ],
)
def test_selector_is_rendered_as_promql(names: list[str], matchers: list[Matcher], text: str) -> None:
    assert selector(names, matchers) == text


def test_empty_selector_is_refused() -> None:
    with pytest.raises(ValueError, match="selector"):
        selector([])


@pytest.mark.parametrize(
    ("text", "matcher"),
    [
        ("env=prod", Matcher("env", "=", "prod")),
        ("env=", Matcher("env", "=", "")),
        (' env =~ "a|b" ', Matcher("env", "=~", "a|b")),
        ("env!='it\\'s'", Matcher("env", "!=", "it's")),
        ("env!~`a\\b`", Matcher("env", "!~", "a\\b")),
        ('"k8s.env"="a"', Matcher("k8s.env", "=", "a")),
        ('a="\\x41\\u00e4\\U0001f600\\t\\a"', Matcher("a", "=", "Aä😀\t\a")),
    ],
)
def test_matcher_parses_any_quotes_or_none(text: str, matcher: Matcher) -> None:
    assert Matcher.parse(text) == matcher


@pytest.mark.parametrize(
    "text",
    [
        "",
        "env",
        "=a",
        "1a=b",
        'env="a',
        'env="a"b',
        "env=a b",
        "env==a",
        'a="b",c="d"',
        'a="\\q"',
        'a="\\xff"',
        '""="a"',
    ],
)
def test_malformed_matcher_text_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"."):
        Matcher.parse(text)


@pytest.mark.parametrize(
    ("label", "operator", "values"), [("a", "==", ()), ("", "=", ()), ("a", "=", ("b", "c")), ("a", "!=", ("b",))]
)
def test_invalid_matcher_fields_are_refused(label: str, operator: str, values: tuple[str, ...]) -> None:
    with pytest.raises(ValueError, match=r"."):
        Matcher(label, operator, "", values)


def test_lone_surrogate_is_refused() -> None:
    with pytest.raises(ValueError, match="no valid Unicode"):
        quote("\ud800")


@pytest.mark.parametrize(
    ("label", "path"),
    [
        ("job", "job"),
        ("__name__", "__name__"),
        ("k8s.pod_name", "U__k8s_2e_pod__name"),
        ("a/../b", "U__a_2f__2e__2e__2f_b"),
    ],
)
def test_label_in_path_is_escaped(label: str, path: str) -> None:
    assert label_in_path(label) == path
