"""Splits a text into entries of the operator's log and blocks of other lines."""

import json
import re
from collections.abc import Iterable, Iterator
from typing import Final

from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.blocks import KubectlOutput, is_output_start
from advisor.sources.pastes.kubectl.events import split_rows
from advisor.sources.pastes.log_lines import is_log_start, is_stack_line, is_unfinished, normalise
from advisor.sources.pastes.text import Command, clean_line, is_fence, join_wrapped, parse_command

_WHOLE_ENTRY: Final = b'{"level":'
_RUNTIME_PREFIX: Final = re.compile(rb"\S+ std(?:out|err) [PF] ")
"""A container runtime's prefix; the runtime splits long lines itself."""
_PROSE: Final = re.compile(r"[A-Z][a-z]*[ ,]|\W*$|#|\d{4}-\d\d-\d\d ")
_IN_OUTPUT: Final = re.compile(r" {4,}+(?!\$ )")
"""Deeply indented lines are output, not commands: a container's script may run kubectl, too."""
_MAX_PIECES: Final = 100
_WRAP_WIDTHS: Final = range(60, 241)
_USUAL_WIDTHS: Final = frozenset({80, 100, 120, 132, 160, 200})
_MAX_BLOCK_LINES: Final = 500_000
_MAX_LINE_CHARACTERS: Final = 20_000
"""Applies to lines outside the log; kubectl's JSON on one line may be longer."""


class Splitter:
    """Yields the log's entries, one per line, and passes everything else to the reader of kubectl's output."""

    def __init__(self, output: KubectlOutput) -> None:
        self.lines_left_out = 0
        self._output = output
        self._command = Command()
        self._block: list[str] = []
        self._pieces: list[str] = []
        self._is_after_entry = False

    def split(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the entries of the log."""
        for line in lines:
            is_whole = line.startswith(_WHOLE_ENTRY) and line.endswith(b"}")
            if not (is_whole or _RUNTIME_PREFIX.match(line)):
                for part in split_rows(clean_line(line)):
                    yield from self._add(part)
                continue
            if self._pieces:
                yield self._end_entry()
            yield line
        yield from self._end_block()

    def _add(self, line: str) -> Iterator[bytes]:
        if line.lstrip().startswith("# ") and is_output_start(line.lstrip()[2:]):  # as Ray's manual prints output
            line = line.lstrip()[2:]
        if self._is_after_entry and is_stack_line(line) and not (self._pieces and is_unfinished(self._pieces[0])):
            return
        is_start = is_log_start(line) and not self._is_ray_log()
        if self._pieces and not is_start and self._continues(line):
            self._pieces.append(line)
            return
        if self._pieces:
            yield self._end_entry()
        self._is_after_entry = is_start or (self._is_after_entry and not line.strip())
        if is_start:
            self._pieces = [line]
        elif is_fence(line):
            has_output = any(map(is_output_start, self._block))
            yield from self._end_block()
            self._command = Command(namespace=self._command.namespace) if has_output else self._command
        elif not _IN_OUTPUT.match(line) and not is_output_start(line) and (command := parse_command(line)):
            yield from self._end_block()
            self._command = command
            self._output.note_topic(line)
        elif len(self._block) < _MAX_BLOCK_LINES:
            self._block.append(line if line.startswith(("{", "[")) else line[:_MAX_LINE_CHARACTERS].rstrip())
        else:
            self.lines_left_out += 1

    def _is_ray_log(self) -> bool:
        return self._command.verb == "logs" and names.get_node_type(self._command.name) is not None

    def _continues(self, line: str) -> bool:
        """Whether a line is the rest of the entry above it, which a terminal or an editor has wrapped."""
        if not line.strip() or is_fence(line) or len(self._pieces) >= _MAX_PIECES:
            return False
        if is_output_start(line) or parse_command(line):
            return False
        entry = "".join(self._pieces)
        if is_unfinished(entry):
            return not is_stack_line(line) or "\\n" in entry
        last = self._pieces[-1]
        is_open = last.rstrip().endswith((":", ","))
        is_full = len(last) in _WRAP_WIDTHS and not last.rstrip().endswith("}")
        is_cut = len(last) in _USUAL_WIDTHS or (len(self._pieces) > 1 and len(last) == len(self._pieces[-2]))
        return is_open or line.lstrip().startswith('{"') or (is_full and (is_cut or not _PROSE.match(line)))

    def _end_entry(self) -> bytes:
        pieces, self._pieces = self._pieces, []
        return normalise(join_wrapped(pieces))

    def _end_block(self) -> Iterator[bytes]:
        if self._pieces:
            yield self._end_entry()
        block, self._block = self._block, []
        for entry in self._output.read_block(block, self._command):
            yield normalise(entry) if isinstance(entry, str) else json.dumps(entry).encode()
