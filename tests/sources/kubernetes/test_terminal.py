"""A progress display gives way to an exec plugin's prompt."""

import io

from rich.console import Console
from rich.live import Live

from advisor.sources.kubernetes.api.terminal import Terminal


def test_display_is_off_while_a_plugin_runs():
    terminal, display = Terminal(), Live("reading", console=Console(file=io.StringIO()), auto_refresh=False)
    with terminal.pause_display():
        terminal.set_display(display)
        assert not display.is_started
    assert display.is_started
    with terminal.pause_display():
        assert not display.is_started
        terminal.set_display(None)
    assert not display.is_started
