import pytest

from advisor.knowledge.charts import list_chart_versions


@pytest.mark.parametrize(
    ("constraint", "first", "last"),
    [
        ("v1.4.2", "1.4", "1.4"),
        ("1.5.0-rc.0", "1.5", "1.5"),
        ("release-1.2", "1.2", "1.2"),
        ("0.6.0 ", "1.0", "1.0"),
        ("1.99.0", "1.8", "1.8"),
        ("*", "1.0", "1.8"),
        ("1.x", "1.0", "1.8"),
        ("1.4.x", "1.4", "1.4"),
        ("~1.4.1", "1.4", "1.4"),
        ("^1.4.1", "1.4", "1.8"),
        (">=1.2.0 <1.5.0", "1.2", "1.4"),
        ("> 1.4, <= 1.6", "1.5", "1.6"),
        ("1.1 - 1.3", "1.1", "1.3"),
        ("1.2.x || 1.6.x", "1.2", "1.6"),
        ("!=1.0", "1.1", "1.8"),
    ],
)
def test_constraint_allows_its_series(constraint, first, last):
    versions = list_chart_versions(constraint)
    assert (versions[0].series, versions[-1].series) == (first, last)


@pytest.mark.parametrize("text", ["", "HEAD", "master", "${VERSION}", "1234567", "12ab34c", "var.x"])
def test_text_without_a_version_allows_none(text):
    assert list_chart_versions(text) == ()
