"""Splits a text into entries of the operator's log and blocks of other lines."""

import json
import re
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Final

from advisor.model.reason import ObjectId
from advisor.sources.logs.ray.long_lines import cut_middle, split_redrawn_line
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.blocks import KubectlOutput, is_output_start
from advisor.sources.pastes.kubectl.events import split_rows
from advisor.sources.pastes.kubectl.pod_rows import split_sentence
from advisor.sources.pastes.log_lines import is_log_start, is_stack_line, is_unfinished, normalise
from advisor.sources.pastes.text import (
    Command,
    clean_line,
    is_fence,
    join_wrapped,
    parse_command,
    split_pod_prefix,
)
from advisor.sources.text.masking import mask_secrets

_WHOLE_ENTRY: Final = b'{"level":'
_UNCHANGED_ENTRY: Final = re.compile(rb'\S+ std(?:out|err) [PF] |[\d:.TZe+-]+\tINFO\t[\w.-]+\t[^\t]+\t\{".*\}$')
"""A container runtime's line, which the runtime splits itself, or a whole line of the console format."""
_ENTRY: Final = re.compile(rb'"level\\?":|\t(?:DEBUG|INFO|ERROR)\t|[IWEF]\d{4} \d\d:')
_PROSE: Final = re.compile(r"[A-Z][a-z]*[ ,]|\W*$|#|\d{4}-\d\d-\d\d ")
_IN_OUTPUT: Final = re.compile(r" {4,}+(?!\$ )")
"""Deeply indented lines are output, not commands: a container's script may run kubectl, too."""
_MESSAGE: Final = re.compile(r'\s*"?[mM]essage"?:|.*"(?:apiVersion|metadata)":')
"""A field of an object, or a whole object, whose escaped line ends belong to it."""
_NO_BREAK_SPACE: Final = "\u00a0".encode()
"""A browser or a chat puts it in place of blanks."""
_MAX_PIECES: Final = 100
_WRAP_WIDTHS: Final = range(60, 241)
_USUAL_WIDTHS: Final = frozenset({80, 100, 120, 132, 160, 200})
FIRST_BYTES: Final = 6_000_000
LAST_BYTES: Final = 1_000_000
"""Of text that is not the operator's log, only this much is read; a megabyte takes about a second."""
_MAX_LINE_CHARACTERS: Final = 20_000
"""Applies to lines outside the log; kubectl's JSON on one line may be longer."""


class Splitter:
    """Yields the log's entries, one per line, and passes everything else to the reader of kubectl's output."""

    def __init__(self, output: KubectlOutput) -> None:
        self.lines_left_out = 0
        self.logged_pod: ObjectId | None = None  # that the last command before an entry names
        self._output = output
        self._command = Command()
        self._block: list[str] = []
        self._context: list[str] = []  # the block, with the entries that its lines may continue
        self._pieces: list[str] = []
        self._is_after_entry = self._is_fenced = self._is_commented = False
        self._text_bytes = 0

    def split(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the entries of the log."""
        last_lines, last_bytes = deque[bytes](), 0
        for line in lines:
            if (line.startswith(_WHOLE_ENTRY) and line.endswith(b"}")) or _UNCHANGED_ENTRY.match(line):
                if self._pieces:
                    yield self._end_entry()
                self._note_logged_pod()
                yield line if line.isascii() else line.replace(_NO_BREAK_SPACE, b" ")
            elif self._text_bytes < FIRST_BYTES or _ENTRY.search(line):
                yield from self._add_line(line)
            else:
                last_lines.append(line)
                last_bytes += len(line) + 1
                while last_bytes > LAST_BYTES:
                    last_bytes -= len(last_lines.popleft()) + 1
                    self.lines_left_out += 1
        if self.lines_left_out:
            yield from self._end_block()
        for line in last_lines:
            yield from self._add_line(line)
        yield from self._end_block()

    def _add_line(self, raw: bytes) -> Iterator[bytes]:
        if b"\r" not in raw.rstrip():
            yield from self._add_cleaned(clean_line(raw))
            return
        for part in split_redrawn_line(raw.decode("utf-8", "replace")):
            yield from self._add_cleaned(clean_line(part.encode()))

    def _add_cleaned(self, cleaned: str) -> Iterator[bytes]:
        logged, line = split_pod_prefix(cleaned)
        if logged is not None and logged[3:] != self._command[3:]:
            yield from self._end_block()
            self._command = logged._replace(namespace=self._command.namespace)
        for part in _split_line(line):
            yield from self._add(part)

    def _add(self, line: str) -> Iterator[bytes]:
        mark, _, rest = line.lstrip().partition(" ")
        is_next_row = self._is_commented and "  " in rest
        self._is_commented = mark == "#" and (is_next_row or is_output_start(rest))  # as Ray's manual prints output
        line = rest if self._is_commented else line
        if self._is_after_entry and is_stack_line(line) and not (self._pieces and is_unfinished(self._pieces[0])):
            return
        is_start = is_log_start(line) and not self._is_ray_log()
        if self._pieces and not is_start and self._continues(line):
            self._pieces.append(line)
            return
        if self._pieces:
            self._context += [] if is_start else self._pieces
            yield self._end_entry()
        self._is_after_entry = is_start or (self._is_after_entry and not line.strip())
        if is_start:
            self._pieces = [line]
            self._note_logged_pod()
        elif is_fence(line):
            is_log = self._is_fenced and self._command.verb == "logs" and any(self._block)
            has_output, self._is_fenced = is_log or any(map(is_output_start, self._block)), not self._is_fenced
            yield from self._end_block()
            self._command = Command(namespace=self._command.namespace) if has_output else self._command
        elif not _IN_OUTPUT.match(line) and (command := parse_command(line)) and not is_output_start(line):
            yield from self._end_block()
            self._command = command
            self._output.note_topic(line)
        else:
            self._block.append(line if line.startswith(("{", "[")) else _shorten(line).rstrip())
            self._context.append(self._block[-1])
            self._text_bytes += len(line) + 1

    def _note_logged_pod(self) -> None:
        command = self._command
        if command.verb == "logs" and command.name:
            self.logged_pod = ObjectId(command.kind, command.namespace, command.name)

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
        context, self._context = self._context, []
        for entry in self._output.read_block(block, self._command, context):
            yield normalise(entry) if isinstance(entry, str) else json.dumps(entry).encode()


def _shorten(line: str) -> str:
    """Return a line without its middle if it is too long; masked before, since a cut may part a value from its name."""
    return line if len(line) <= _MAX_LINE_CHARACTERS else cut_middle(mask_secrets(line), _MAX_LINE_CHARACTERS)


def _split_line(line: str) -> list[str]:
    """Return the lines of kubectl's output that a chat or an export has joined with other text, and that text."""
    if len(line) > _MAX_LINE_CHARACTERS or is_log_start(line):
        return [line]
    if "\\n" in line and not _MESSAGE.match(line):
        parts = [clean_line(part.strip("`").encode()) for part in re.split(r"\\n|```", line.replace('\\"', '"'))]
        if any(map(is_output_start, parts[1:])):
            return parts
    if line.count("`") > 1 and any(map(is_output_start, line.split("`")[1::2])) and not is_output_start(line):
        return [part for part in line.split("`") if part.strip()]
    return [part for row in split_rows(line) for part in split_sentence(row) or [row]]
