import json
from importlib.resources import files
from pathlib import Path
from typing import Final

import pytest

from fakes.paths import ROOT
from tests.browser.chromium import MODULES, require_tool

FOLDER: Final = ROOT / "tests" / "browser"
LOCK: Final = json.loads((FOLDER / "package-lock.json").read_text(encoding="utf-8"))["packages"]


@pytest.mark.parametrize(
    ("ours", "theirs"),
    [
        ("uPlot.iife.min.js", "dist/uPlot.iife.min.js"),
        ("uPlot.min.css", "dist/uPlot.min.css"),
        ("LICENSE", "LICENSE"),
    ],
)
def test_vendored_file_equals_the_published_one(ours: str, theirs: str) -> None:
    published = require_tool("uplot", MODULES / "uplot" / theirs)
    shipped = files("advisor.service.web").joinpath("static", "vendor", "uplot", ours)
    assert shipped.read_bytes() == Path(published).read_bytes()


def test_notice_names_the_pinned_version() -> None:
    version = LOCK["node_modules/uplot"]["version"]
    assert f"uPlot {version}" in (ROOT / "NOTICE").read_text(encoding="utf-8")


def test_lock_file_has_digests_and_no_urls() -> None:
    text = (FOLDER / "package-lock.json").read_text(encoding="utf-8")
    assert "://" not in text
    assert "resolved" not in text
    assert all("integrity" in package for name, package in LOCK.items() if name)


class TestRequiredTool:
    def test_missing_tool_skips_with_a_hint(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.delenv("CI", raising=False)
        with pytest.raises(pytest.skip.Exception, match=r"chromium.*`make test`"):
            require_tool("chromium", None)

    def test_missing_tool_fails_in_ci(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setenv("CI", "true")
        with pytest.raises(pytest.fail.Exception, match="need axe-core"):
            require_tool("axe-core", "/nowhere/axe.min.js")

    def test_existing_tool_is_returned(self, tmp_path: Path) -> None:
        assert require_tool("it", tmp_path) == str(tmp_path)
