"""Start Chromium against our service, and record what a page does."""

import os
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from flask import Flask
from playwright.sync_api import Browser, ConsoleMessage, Error, FloatRect, Page, expect, sync_playwright
from waitress.server import create_server
from waitress.wasyncore import close_all

from fakes.paths import ROOT
from fakes.waiting import HANG_SECONDS
from tests.support import leave_out

FOLDER: Final = ROOT / "tests" / "browser"
MODULES: Final = FOLDER / "node_modules"
SCREENSHOTS: Final = ROOT / "build" / "screenshots"
_OPTIONS: Final = (
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)
_TIMEOUT_MS: Final = 1000 * HANG_SECONDS / 2
_MAX_SCREENSHOT_HEIGHT: Final = 6000
"""Maximum height of a screenshot, in pixels."""
_VIOLATIONS: Final = """
window.violations = [];
window.alert = () => window.violations.push("a script of a name ran");
document.addEventListener("securitypolicyviolation", (event) => {
  window.violations.push(`${event.violatedDirective}: ${event.blockedURI} ${event.sample}`);
});
"""


@dataclass
class Watch:
    """Collects a page's errors and warnings."""

    said: list[str] = field(default_factory=list)

    def watch(self, page: Page) -> None:
        """Record console warnings, console errors and uncaught exceptions."""
        page.on("console", self._heard)
        page.on("pageerror", self._failed)

    def _heard(self, message: ConsoleMessage) -> None:
        # The browser also logs an error for an expected error page.
        if message.type in ("error", "warning") and "Failed to load resource" not in message.text:
            self.said.append(message.text)

    def _failed(self, error: Error) -> None:
        self.said.append(str(error))


def require_tool(name: str, found: str | Path | None) -> str:
    """Return a required tool's path; if missing, skip, or fail with CI=true."""
    if found is not None and Path(found).exists():
        return str(found)
    return leave_out(os.environ, f"the browser tests need {name}; `make test` sets it up")


@contextmanager
def launch_chromium() -> Iterator[Browser]:
    """Launch Chromium, without its user interface if that build is installed."""
    path = require_tool("chromium", shutil.which("chromium-headless-shell") or shutil.which("chromium"))
    expect.set_options(timeout=_TIMEOUT_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=list(_OPTIONS))
        try:
            yield browser
        finally:
            browser.close()


@contextmanager
def serve_app(app: Flask, port: int = 0) -> Iterator[str]:
    """Serve the application on loopback; yield its URL without a trailing slash."""
    server: Any = create_server(app, host="127.0.0.1", port=port, threads=4, clear_untrusted_proxy_headers=True)
    thread = threading.Thread(target=server.run, daemon=True)
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.effective_port}"
    finally:
        # Close in the server's thread, including the browser's open connections, so that nothing responds.
        server.trigger.pull_trigger(lambda: close_all(server._map))
        thread.join(timeout=HANG_SECONDS)
        server.task_dispatcher.shutdown()


def save_screenshot(page: Page, name: str) -> None:
    """Save a picture for people to look at, if ADVISOR_SCREENSHOTS is set; no test reads it."""
    if not os.environ.get("ADVISOR_SCREENSHOTS"):
        return
    SCREENSHOTS.mkdir(parents=True, exist_ok=True)
    size = page.evaluate("({width: innerWidth, height: document.documentElement.scrollHeight})")
    clip: FloatRect = {
        "x": 0.0,
        "y": 0.0,
        "width": size["width"],
        "height": min(size["height"], _MAX_SCREENSHOT_HEIGHT),
    }
    page.screenshot(path=SCREENSHOTS / f"{name}.jpg", type="jpeg", quality=80, full_page=True, clip=clip)


@contextmanager
def open_page(browser: Browser, watch: Watch, **options: Any) -> Iterator[Page]:
    """Open a watched page in a new browser context."""
    context = browser.new_context(**options)
    try:
        context.add_init_script(_VIOLATIONS)
        page = context.new_page()
        page.set_default_timeout(_TIMEOUT_MS)
        watch.watch(page)
        yield page
    finally:
        context.close()
