from collections.abc import Mapping

import pytest

from fakes.prometheus.targets import OnClash, target, with_target


def add_labels(line: str, labels: Mapping[str, str], on_clash: OnClash = "rename", leave: tuple[str, ...] = ()) -> str:
    (found,) = with_target([f"{line}\n"], target(labels, on_clash, leave))
    return found.removesuffix("\n")


@pytest.mark.parametrize("series", ["up", "up{}"])
def test_series_without_labels_gets_target_labels(series: str) -> None:
    assert add_labels(f"{series} 1 5.5", {"job": "a", "pod": "b"}) == 'up{job="a",pod="b"} 1 5.5'


def test_own_labels_are_kept() -> None:
    assert add_labels('up{x="1",y="2"} 1 5', {"job": "a"}) == 'up{x="1",y="2",job="a"} 1 5'


@pytest.mark.parametrize(
    ("on_clash", "labels"),
    [
        ("rename", 'x="1",exported_job="own",job="new"'),
        ("keep", 'job="own",x="1"'),
        ("replace", 'job="new",x="1"'),
    ],
)
def test_label_clash_follows_the_chosen_policy(on_clash: OnClash, labels: str) -> None:
    """Renaming is what Prometheus does without honor_labels."""
    assert add_labels('up{job="own",x="1"} 1 5', {"job": "new"}, on_clash) == f"up{{{labels}}} 1 5"


def test_renamed_label_gets_second_prefix_if_name_is_taken() -> None:
    line = add_labels('up{job="own",exported_job="older"} 1 5', {"job": "new"})
    assert line == 'up{exported_job="older",exported_exported_job="own",job="new"} 1 5'


def test_excluded_series_are_unchanged() -> None:
    labels, leave = {"job": "a"}, ("container_", "kube_")
    assert add_labels("container_cpu 1 5", labels, leave=leave) == "container_cpu 1 5"
    assert add_labels("up 1 5", labels, leave=leave) == 'up{job="a"} 1 5'


def test_quoted_braces_and_commas_are_not_delimiters() -> None:
    own = r'up{x="a} 1 2",y="b\",job=\"no\"",z="\\"} 1 5'
    assert add_labels(own, {"job": "a"}) == own.replace("} 1 5", ',job="a"} 1 5')


def test_target_values_are_escaped() -> None:
    assert add_labels("up 1 5", {"job": 'a"\\\n'}) == r'up{job="a\"\\\n"} 1 5'


def test_everything_but_labels_is_unchanged() -> None:
    text = (
        '# TYPE a counter\n# HELP a It{x="1"} is\na_total{x="1"} 1e+06 5.25 # {trace="{}"} 1.0\n'
        'a_total{x="1"} NaN 6\na_total{x="10"} +Inf 6\na_total 3 6\n# EOF\n'
    )
    wanted = text.replace('{x="1"} 1e', '{x="1",job="j"} 1e').replace('{x="1"} NaN', '{x="1",job="j"} NaN')
    wanted = wanted.replace('{x="10"}', '{x="10",job="j"}').replace("a_total 3", 'a_total{job="j"} 3')
    for pieces in ([text], text.splitlines(keepends=True)):
        assert "".join(with_target(pieces, target({"job": "j"}))) == wanted


@pytest.mark.parametrize("line", ['{"a.b"} 1 5', 'up{x="1 1 5', "up{x=1} 1 5", "up", 'up{x="1"}1 5', "1 2"])
def test_malformed_line_is_rejected(line: str) -> None:
    with pytest.raises(ValueError, match=r"no sample|do not end|no value"):
        add_labels(line, {"job": "a"})
