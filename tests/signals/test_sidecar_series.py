from advisor.sidecar.export.metric_families import ALL
from advisor.signals.samples.series_names import KEY_NAMES, PRIORITY_NAMES, SIDECAR_SELECTION


def test_selected_names_are_exposed_by_the_sidecar() -> None:
    exposed = {
        f"{family.name}{ending}"
        for family in ALL
        for ending in (("_bucket", "_sum", "_count") if family.type == "histogram" else ("",))
    }
    assert SIDECAR_SELECTION.names <= exposed
    assert SIDECAR_SELECTION.names == KEY_NAMES | PRIORITY_NAMES
    assert not KEY_NAMES & PRIORITY_NAMES
