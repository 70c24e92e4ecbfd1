"""What commands print: results on standard output, progress on standard error."""

import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from advisor.analysis.loading import Progress, ignore_progress

if TYPE_CHECKING:
    from rich.console import Console, RenderableType

_PATIENCE_SECONDS = 1.0
"""Shorter runs show nothing, so that they do not flicker."""


@contextmanager
def delayed_progress(first: str) -> Iterator[Progress]:
    """Yield a function that shows the current step on a terminal, beginning with ``first``."""
    if not sys.stderr.isatty():
        yield ignore_progress
        return
    from rich.console import Console

    from advisor.kubernetes.terminal import TERMINAL

    console = Console(stderr=True, highlight=False)
    if console.is_dumb_terminal:
        yield ignore_progress
        return
    status = console.status(first, spinner="line")
    timer = threading.Timer(_PATIENCE_SECONDS, TERMINAL.set_display, (status,))
    timer.daemon = True
    timer.start()
    try:
        yield status.update
    finally:
        timer.cancel()
        timer.join()  # it may be starting just now
        TERMINAL.set_display(None)


def show_result(
    form: str, render: Callable[[], str], print_styled: "Callable[[Console], None]", file: Path | None = None
) -> None:
    """Write or print a result; text is styled on a terminal (NO_COLOR is honoured)."""
    if file is not None:
        from advisor.report.atomic_write import write_whole

        write_whole(file, render())
        return
    if form == "text":
        from rich.console import Console

        console = Console(highlight=False)
        if console.is_terminal:
            print_styled(console)
            return
    click.echo(render(), nl=False)


def show_parts(
    form: str,
    value: object,
    make_parts: "Callable[[], Iterable[RenderableType]]",
    make_markdown: Callable[[], str],
) -> None:
    """Print a value as text of these parts, as Markdown, or as JSON."""
    from rich.console import Group

    from advisor.report.json_report import format_json
    from advisor.report.text_layout import PIPE_WIDTH, render_plain

    renderers = {
        "text": lambda: render_plain(make_parts(), width=PIPE_WIDTH),
        "markdown": make_markdown,
        "json": lambda: format_json(value),
    }
    show_result(form, renderers[form], lambda console: console.print(Group(*make_parts())))


def show_markdown(text: str) -> None:
    """Render Markdown on a terminal, or print its source to a pipe."""
    from advisor.report.terminal_markdown import TerminalMarkdown

    show_result("text", lambda: text, lambda console: console.print(TerminalMarkdown(text)))
