"""The committed dashboards match their sources."""

import os
import subprocess
import tomllib

import pytest

from advisor.diagnosis.thresholds import Thresholds
from fakes.paths import ROOT
from tests.dashboards.scripted import script
from tests.support import leave_out

BUILDER = ROOT / ".venv-dashboards" / "bin" / "python"


@pytest.mark.long
def test_the_dashboards_are_not_stale() -> None:
    if not BUILDER.exists():
        leave_out(os.environ, f"no {BUILDER}; make dashboards-check installs the builder")
    # The builder's interpreter must import from the source tree; the tests' interpreter must not.
    environ = {name: value for name, value in os.environ.items() if name != "PYTHONSAFEPATH"}
    command = [str(BUILDER), "-m", "scripts.dashboards", "--check"]
    done = subprocess.run(command, cwd=ROOT, env=environ, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_builder_uses_the_products_thresholds() -> None:
    assert script("build").threshold_defaults() == {
        name: getattr(Thresholds(), name) for name in Thresholds.__struct_fields__
    }


def test_lock_has_only_builder_and_pyyaml_with_hashes() -> None:
    lock = (ROOT / "requirements" / "dashboards.txt").read_text(encoding="utf-8")
    pins = [line.split("==")[0] for line in lock.splitlines() if "==" in line]
    assert pins == ["grafana-dashboard-builder", "pyyaml"]
    assert lock.count("--hash=sha256:") >= len(pins)
    assert "://" not in lock


def test_the_builder_is_not_shipped() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    assert "grafana" not in str(project["dependencies"]) + str(project["optional-dependencies"])


def panel(span: int, height: int, finding: str | None = None) -> dict[str, object]:
    """Return a panel in the form that a component produces."""
    fields: dict[str, object] = {"type": "text", "title": "", "span": span, "height": height}
    if finding is None:
        return fields
    return {**fields, "finding": finding, "targets": [{"expr": "a\n  b"}, {"expr": "c", "instant": True}]}


def built(*panels: dict[str, object]) -> dict[str, object]:
    """Return a dashboard in the form that the builder produces."""
    variables = [{"name": "cluster", "hide": 2}, {"name": "job", "hide": 0}]
    rows = [{"title": "one", "panels": list(panels)}, {"title": "two", "panels": [panel(12, 2)]}]
    return {"title": "T", "refresh": "1m", "time": {}, "rows": rows, "templating": {"list": variables}}


def test_panel_that_does_not_fit_starts_a_new_line() -> None:
    found = script("build").complete(built(panel(6, 4), panel(6, 8), panel(4, 5)), "name")["panels"]
    places = [
        (placed["gridPos"]["x"], placed["gridPos"]["y"], placed["gridPos"]["w"], placed["gridPos"]["h"])
        for placed in found
    ]
    assert places == [(0, 0, 24, 1), (0, 1, 12, 4), (12, 1, 12, 8), (0, 9, 8, 5), (0, 14, 24, 1), (0, 15, 24, 2)]
    assert [placed["id"] for placed in found] == [1, 2, 3, 4, 5, 6]


def test_panel_gets_query_ids_data_source_and_finding_link() -> None:
    found = script("build").complete(built(panel(6, 4, "hot-key")), "name")["panels"][1]
    assert [(target["refId"], target["expr"], target["instant"], target["range"]) for target in found["targets"]] == [
        ("A", "a b", False, True),
        ("B", "c", True, False),
    ]
    assert found["links"][0]["url"] == "${advisor}/findings/hot-key"
    assert found["datasource"]["uid"] == "${datasource}"


def test_cluster_variable_is_hidden_unless_enabled() -> None:
    for shows, hide in ((False, 2), (True, 0)):
        variables = script("build").complete(built(), "name", shows_cluster=shows)["templating"]["list"]
        assert [variable["hide"] for variable in variables] == [hide, 0]


def test_lint_file_excludes_only_foreign_series_with_reasons() -> None:
    targets = [{"expr": 'up{job="a"}'}, {"expr": "container_memory_working_set_bytes{}"}]
    exclusions = script("build")
    text = exclusions.lint_file([{"title": "T", "panels": [{"title": "P", "targets": targets}, {"title": "row"}]}])
    assert text.count("targetIdx: 1") == 2
    assert "targetIdx: 0" not in text
    assert all(reason in text for reason in exclusions.FOREIGN.values())
