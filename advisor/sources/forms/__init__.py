"""Detection and reading of input files, with one module for each form of file."""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import Final, NamedTuple, cast

from advisor.errors import AdvisorError, InputError
from advisor.sources.forms.contents import Contents, FileForm, InputFile
from advisor.sources.text.text_stream import copy_stream, make_read_error
from advisor.sources.text.unnamed_file import create_unnamed_file

FORMS: Final = (
    "facts",
    "recording",
    "scrape",
    "log",
    "paste",
)
"""Modules of this package, each a `FileForm`. They are imported and tried in this order, until one reads the file."""


class FileSpec(NamedTuple):
    """A file, a folder, or "-" for standard input; ``form`` is the fallback if no form recognises it."""

    path: Path
    form: str | None = None

    @property
    def is_stored(self) -> bool:
        """Whether it is a file or folder, which can be read again."""
        return str(self.path) != "-" and (self.path.is_file() or self.path.is_dir())


@contextmanager
def open_files(files: Sequence[FileSpec]) -> Iterator[Contents]:
    """Read files of any form and merge their contents; copies of pipes are removed at the end."""
    with ExitStack() as stack:
        scratch = os.devnull
        with suppress(OSError):  # a read-only container has no temporary folder, and most files need none
            scratch = stack.enter_context(TemporaryDirectory(prefix="kuberay-advisor-")) if files else scratch
        contents = Contents()
        for spec in files:
            try:
                contents += read_file(_make_input_file(spec, Path(scratch), stack), spec.form)
            except InputError as error:
                contents = replace(contents, errors=(*contents.errors, error))
        try:
            yield contents
        except AdvisorError as error:
            # The path of a temporary copy means nothing to the user.
            error.where = Path(error.where).name if error.where.startswith(scratch) else error.where
            raise


def read_file(file: InputFile, expected: str | None = None) -> Contents:
    """Read a file by the first form that recognises it and can read it, else by the expected form.

    Raises:
        InputError: no form can read it; the error is that of the expected form, else of the first that tried.
    """
    errors = []
    for name in FORMS:
        if _get_form(name).recognise(file):
            try:
                return _get_form(name).read(file)
            except InputError as error:
                if name == expected:
                    raise
                errors.append(error)
    if expected is not None or not file.path.is_file():
        return _get_form(expected or "recording").read(file)
    if errors:
        raise errors[0]
    return _get_form("paste").read(file)  # a message may be quoted alone


def _get_form(name: str) -> FileForm:
    return cast("FileForm", import_module(f"{__name__}.{name}"))


def _make_input_file(spec: FileSpec, scratch: Path, stack: ExitStack) -> InputFile:
    """Return the file, or a copy of it if it is a pipe; ``stack`` removes the copy."""
    is_stdin = str(spec.path) in ("-", "/dev/stdin")
    try:
        if spec.is_stored or not (is_stdin or spec.path.exists()):
            return InputFile(spec.path)
        copy = Path(mkdtemp(dir=scratch)) / ("standard input" if is_stdin else spec.path.name)
        stack.enter_context(create_unnamed_file(copy))
        with nullcontext(sys.stdin.buffer) if is_stdin else spec.path.open("rb") as pipe:
            copy_stream(pipe, copy)
    except OSError as error:
        raise make_read_error(spec.path, error) from error
    return InputFile(copy)
