import pytest
from msgspec.structs import replace

from advisor.model.start import StartPhase, UnreadyClusters, UnreadyGroup
from advisor.report.renderers import render
from fakes.reports import example
from tests.report.forms import plain_report


@pytest.mark.parametrize("has_finished_starts", [True, False])
@pytest.mark.parametrize("form", ["text", "markdown", "html"])
def test_every_form_lists_unready_clusters_apart_from_the_average(form, has_finished_starts):
    group = UnreadyGroup(phase=StartPhase.CONTAINER_CREATION, count=30, names=("team/<b>broken",), seconds=112.0)
    figures = example().figures if has_finished_starts else {}
    report = replace(example(), figures=figures, unready=UnreadyClusters(total=31, groups=(group,)))
    text = plain_report(report, width=120, verbose=True) if form == "text" else render(report, form)
    for part in ("30 of 31", "broken and 29 more", "container does not start"):
        assert part in text
    assert ("RayClusters that got ready waited" in text) == has_finished_starts
    assert form == "text" or "/<b>broken" not in text
