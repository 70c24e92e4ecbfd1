"""What commands print: results on standard output, progress on standard error."""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

import click

from advisor.report.document_model import Document
from advisor.report.renderers import render_document

if TYPE_CHECKING:
    from rich.console import Console

    from advisor.analysis.inputs.loading import Progress

_Result = TypeVar("_Result")
_PROGRESS_DELAY_SECONDS = 1.0
"""Shorter runs show nothing, so that they do not flicker."""


@contextmanager
def delayed_progress(first: str) -> Iterator["Progress"]:
    """Yield a function that shows the current step on a terminal, beginning with ``first``."""
    # Imported here, as commands that analyse nothing start faster without it.
    from advisor.analysis.inputs.loading import ignore_progress

    if not sys.stderr.isatty():
        yield ignore_progress
        return
    from rich.console import Console

    from advisor.sources.kubernetes.api.terminal import TERMINAL

    console = Console(stderr=True, highlight=False)
    if console.is_dumb_terminal:
        yield ignore_progress
        return
    status = console.status(first, spinner="line")
    timer = threading.Timer(_PROGRESS_DELAY_SECONDS, TERMINAL.set_display, (status,))
    timer.daemon = True
    timer.start()
    try:
        yield status.update
    finally:
        timer.cancel()
        timer.join()  # it may be starting just now
        TERMINAL.set_display(None)


def show_result(
    result: _Result,
    form: str,
    make_document: Callable[[_Result], Document],
    make_json: Callable[[_Result], str] | None = None,
    *,
    verbose: bool = False,
    file: Path | None = None,
) -> None:
    """Write or print a result in an ``--output`` format; text is styled on a terminal (NO_COLOR is honoured)."""
    if file is None and form == "text" and (console := _get_terminal()):
        from advisor.report.rendering.text_renderer import print_document

        print_document(make_document(result), console, verbose=verbose)
        return
    if form == "json":
        from advisor.report.rendering.json_report import format_json

        text = (make_json or format_json)(result)
    else:
        text = render_document(make_document(result), form, verbose=verbose)
    if file is None:
        click.echo(text, nl=False)
    else:
        from advisor.report.atomic_write import write_whole

        write_whole(file, text)


def show_markdown(text: str) -> None:
    """Render Markdown on a terminal, or print its source to a pipe."""
    from advisor.report.rendering.terminal_markdown import TerminalMarkdown

    if console := _get_terminal():
        console.print(TerminalMarkdown(text))
    else:
        click.echo(text, nl=False)


def _get_terminal() -> "Console | None":
    from rich.console import Console

    console = Console(highlight=False)
    return console if console.is_terminal else None
