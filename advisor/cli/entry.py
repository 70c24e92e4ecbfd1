"""Entry point: runs a command and maps errors to exit codes, which the help text of ``commands.cli`` explains."""

import errno
import gc
import logging
import os
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import TextIO

import click

from advisor import __version__
from advisor.errors import AdvisorError, OutputError
from advisor.sources.net.interruption import wake_on_signal

FOUND = 1
"""The condition of ``--fail-on`` or ``--fail-on-worse`` holds, or a check failed."""
FAULT = AdvisorError.exit_code
INTERRUPTED = 130
READER_LEFT = 141
"""What a shell shows for a program whose output pipe was closed, for example by ``| head``."""
TERMINATED = 143
KUBECTL_PLUGIN = "kubectl kuberay-advisor"
"""Name of the program when kubectl starts it; the cluster is the default input then."""
_OUTPUT_ERRNOS = frozenset((errno.EBADF, errno.EDQUOT, errno.EFBIG, errno.EIO, errno.ENOSPC))
"""Errors of standard output; commands report those of files themselves."""


def main(args: list[str] | None = None) -> None:
    """Run the command line and exit."""
    with wake_on_signal(), _exit_on_signal() as requested:
        code = _flush(_run(args))
    if args is None:
        # The process ends now, and the system frees its memory faster than a last garbage collection.
        gc.freeze()
    sys.exit(TERMINATED if requested and code == INTERRUPTED else code)


def _run(args: list[str] | None) -> int:
    """Run the command and return the exit code, whatever is raised."""
    try:
        return _call_command(args)
    except SystemExit as request:
        # Raised by click and rich when the output pipe is closed; nothing else here raises it.
        return READER_LEFT if request.code == 1 else int(request.code or 0)
    except OSError as error:
        return (
            _report_output_error(error) if error.filename is None and error.errno in _OUTPUT_ERRNOS else _report_fault()
        )
    except Exception as error:  # noqa: BLE001 - reported with its traceback
        return _report_interrupt() if _is_interrupt(error) else _report_fault()


def _is_interrupt(error: BaseException) -> bool:
    """Return whether an error was raised while an interrupt was handled."""
    before = error.__context__
    return before is not None and (isinstance(before, KeyboardInterrupt) or _is_interrupt(before))


def _report_interrupt() -> int:
    _print_line("interrupted")
    return INTERRUPTED


def _call_command(args: list[str] | None) -> int:
    """Run the command and return its exit code, or that of an expected error."""
    try:
        # Imported here, so that Ctrl-C is handled while the rest of the program is imported.
        from advisor.cli.commands import cli

        name = KUBECTL_PLUGIN if os.path.basename(sys.argv[0]).startswith("kubectl-") else "kuberay-advisor"
        result = cli.main(args=args, prog_name=name, standalone_mode=False)
    except click.exceptions.Exit as request:
        return request.exit_code
    except click.ClickException as error:
        with suppress(OSError):
            error.show()
        return error.exit_code
    except (click.Abort, KeyboardInterrupt):
        if args is None:
            # The process ends now, and half-initialised objects would print errors when they are freed.
            sys.unraisablehook = lambda _: None
        return _report_interrupt()
    except AdvisorError as error:
        return _print_error(error)
    return result if isinstance(result, int) else 0


def _flush(code: int) -> int:
    """Flush the output and return the exit code, changed if that fails."""
    for stream in (sys.stdout, sys.stderr):
        try:
            if stream is not None:
                stream.flush()
        except BrokenPipeError:
            code = code or READER_LEFT
            _discard_buffer(stream)
        except OSError as error:
            code = code or _report_output_error(error)
            _discard_buffer(stream)
    return code


def _discard_buffer(stream: TextIO) -> None:
    """Discard what a stream still buffers, since Python would write it again at exit."""
    with suppress(OSError, ValueError):
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, stream.fileno())
        os.close(nowhere)


def _report_output_error(error: OSError) -> int:
    return _print_error(
        OutputError(
            f"cannot be written: {error.strerror}", where="standard output", hint="the disk that it goes to may be full"
        )
    )


def _report_fault() -> int:
    import traceback

    _print_line(traceback.format_exc().rstrip("\n"))
    _print_line(f"error: this is a fault of kuberay-advisor {__version__}; please report it with the lines above")
    return FAULT


def _print_error(error: AdvisorError) -> int:
    _print_line(f"error: {error.where + ': ' if error.where else ''}{error.message}")
    if error.hint:
        _print_line(f"hint: {error.hint}")
    return error.exit_code


def _print_line(text: str) -> None:
    """Print a line on standard error; ignore failures."""
    with suppress(OSError):
        click.echo(text, err=True)


@contextmanager
def _exit_on_signal() -> Iterator[list[int]]:
    """Treat SIGTERM like Ctrl-C within the block; yield the list of received signals.

    Commands that serve handle both signals themselves. If the signal was ignored before, it still is.
    """
    requested: list[int] = []

    def end(number: int, _: object) -> None:
        requested.append(number)
        raise KeyboardInterrupt

    try:
        handled = signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
        if handled:
            signal.signal(signal.SIGTERM, end)
    except ValueError:  # only the main thread can handle signals
        handled = False
    try:
        yield requested
    finally:
        if handled:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


def log_to_stderr() -> None:
    """Log to standard error with UTC times."""
    formatter = logging.Formatter("%(asctime)s.%(msecs)03dZ %(levelname)s %(name)s %(message)s", "%Y-%m-%dT%H:%M:%S")
    formatter.converter = time.gmtime
    handler = logging.StreamHandler()
    handler.setFormatter(formatter)
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    for library in ("httpx", "httpx2", "httpcore", "mcp"):
        # These log each request at level info.
        logging.getLogger(library).setLevel(logging.WARNING)
    # It warns of each request that waits for a thread, however briefly.
    logging.getLogger("waitress.queue").setLevel(logging.ERROR)
    # A full disk or a closed pipe behind standard error must not raise.
    logging.raiseExceptions = False
