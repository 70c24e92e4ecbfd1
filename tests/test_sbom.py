"""The bill of materials: complete, valid by the standard's schema, and the same bytes each time."""

import hashlib
import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from fakes.paths import ROOT
from scripts.licences import pins

pytestmark = pytest.mark.release
WRITER = ROOT / ".venv-sbom" / "bin" / "python"
RUNTIME = list(pins(ROOT / "requirements" / "runtime.txt"))


def write_sbom(out: Path, *arguments: str, **environment: str) -> str:
    """Run the script, which validates against the schema, and return its document."""
    if not WRITER.exists() and os.environ.get("ADVISOR_EXPECT_WHEEL") != "1":
        pytest.skip("no .venv-sbom, which `make sbom` makes")
    subprocess.run(
        [str(WRITER), "-W", "error", "-m", "scripts.sbom", "--installed", ".venv-test", "--out", str(out), *arguments],
        cwd=ROOT,
        env={"PATH": os.environ["PATH"], **environment},
        check=True,
    )
    return out.read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def document(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """The bill of materials of a default installation."""
    return json.loads(write_sbom(tmp_path_factory.mktemp("sbom") / "bill.json", SOURCE_DATE_EPOCH="1767225600"))


def test_document_is_cyclonedx_with_project_metadata(document: Any) -> None:
    assert (document["bomFormat"], document["specVersion"]) == ("CycloneDX", "1.6")
    assert document["metadata"]["timestamp"] == "2026-01-01T00:00:00+00:00"
    root = document["metadata"]["component"]
    assert (root["name"], root["type"], root["licenses"][0]["license"]["id"]) == (
        "kuberay-advisor",
        "application",
        "Apache-2.0",
    )


def test_every_locked_distribution_is_a_component(document: Any) -> None:
    components = {component["name"]: component for component in document["components"]}
    assert components.keys() == {pin.name for pin in RUNTIME} | {"uplot"}
    for pin in RUNTIME:
        entry = components[pin.name]
        assert (entry["version"], entry["purl"]) == (pin.version, f"pkg:pypi/{pin.name}@{pin.version}")
        assert {digest["content"] for digest in entry["hashes"]} == set(pin.sha256)
        (licence,) = entry["licenses"]
        assert licence.get("expression") or licence["license"]["id"]
    assert components["uplot"]["purl"].startswith("pkg:npm/uplot@")


def test_dependency_graph_reaches_every_component(document: Any) -> None:
    needs = {dependency["ref"]: set(dependency.get("dependsOn", ())) for dependency in document["dependencies"]}
    root = document["metadata"]["component"]["bom-ref"]
    direct = {pin.name for pin in RUNTIME if any("pyproject.toml" in requirer for requirer in pin.needed_by)}
    assert {need.partition("/")[2].partition("@")[0] for need in needs[root]} == direct | {"uplot"}
    assert set().union(*needs.values()) == {component["bom-ref"] for component in document["components"]}


def test_output_is_reproducible_and_depends_on_built_files(tmp_path: Path) -> None:
    wheel = tmp_path / "a.whl"
    wheel.write_bytes(b"wheel")
    plain = write_sbom(tmp_path / "1.json", PYTHONHASHSEED="1", TZ="UTC")
    assert write_sbom(tmp_path / "2.json", PYTHONHASHSEED="2", TZ="Asia/Tokyo") == plain
    built = json.loads(write_sbom(tmp_path / "3.json", "--built", str(wheel)))
    assert built["serialNumber"] != json.loads(plain)["serialNumber"]
    (digest,) = built["metadata"]["component"]["hashes"]
    assert digest["content"] == hashlib.sha256(b"wheel").hexdigest()
