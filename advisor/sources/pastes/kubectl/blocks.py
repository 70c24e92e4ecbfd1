"""Finds tables, Events, descriptions and documents in the lines between two commands or fences."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from advisor.model.reason import ObjectId, StatementSource
from advisor.sources.logs.ray.pasted_logs import BLOCK_END
from advisor.sources.pastes.kubectl import describe, events, pod_rows, services, tables
from advisor.sources.pastes.kubectl.documents import find_documents
from advisor.sources.pastes.kubectl.manifests import read_tree
from advisor.sources.pastes.kubectl.parts import PastedEvent, PastedObject
from advisor.sources.pastes.log_lines import is_entry, rename_fields
from advisor.sources.pastes.text import Command, join_wrapped
from advisor.sources.text.masking import mask_lines

_UNKNOWN: Final = ObjectId("", "", "")
_MANIFEST_START: Final = re.compile(r"(?:apiVersion|kind|status|metadata):|Name:\s")
_ABOUT_OPERATOR: Final = re.compile(
    r"=kuberay-operator|"
    r"\boperator(?:'s)? (?:pod|container|keeps|restarts|crashes|(?:is|was|gets) (?:killed|OOM|restart))",
    re.IGNORECASE,
)
_ABOUT_RAY: Final = re.compile(r"\b(?:head|worker|submitter)s?\b|ray\.io/|created-by=", re.IGNORECASE)
_TEXT_FIELDS: Final = ("textPayload", "log", "line")
"""Fields in which log exports store a plain-text line."""
_MAX_MESSAGE_LINES: Final = 40


def is_output_start(line: str) -> bool:
    """Whether a line is a header or a row of kubectl, or begins an object."""
    return (
        tables.is_header(line)
        or tables.is_pod_row(line)
        or events.is_header(line)
        or _MANIFEST_START.match(line) is not None
        or events.read_row(line, _UNKNOWN) is not None
    )


class KubectlOutput:
    """Collects the objects and Events of all blocks; ``other_lines`` has the rest.

    Those lines are masked, and have "" between paragraphs.
    """

    def __init__(self) -> None:
        self.objects: list[PastedObject] = []
        self.events: list[PastedEvent] = []
        self.services: list[services.HeadService] = []
        self.other_lines: list[tuple[str, ObjectId]] = []
        self.containers: dict[ObjectId, str] = {}  # of the Pods whose log was asked for; "" if none was named
        self._history = pod_rows.PodHistory()
        self._subject = _UNKNOWN  # what the lines so far are about
        self._is_about_operator = False

    def count_parts(self) -> int:
        """Return how many objects, Events and Services have been read."""
        return len(self.objects) + len(self.events) + len(self.services)

    def note_topic(self, line: str) -> None:
        """Remember whether a line is about the operator's Pod or Ray's, to assign objects without a name."""
        if not line:
            return
        if _ABOUT_RAY.search(line):
            self._is_about_operator = False
        elif _ABOUT_OPERATOR.search(line):
            self._is_about_operator = True

    def read_block(
        self, lines: Sequence[str], command: Command, context: Sequence[str]
    ) -> Iterator[str | dict[str, Any]]:
        """Read a block; yield the entries of a log that were printed as documents.

        ``context`` has the same lines, with the entries of the log that they follow.
        """
        is_about_one = command.kind != "Event" and (command.name or command.verb == "describe")
        self._subject = ObjectId(command.kind if is_about_one else "", command.namespace, command.name)
        if command.verb == "logs":
            self.containers[self._subject] = command.container
        header, index, first_event, first_other = "", 0, len(self.events), len(self.other_lines)
        table: list[PastedObject] = []  # the rows since the last line of another form
        pending: list[str] = []
        while index < len(lines):
            line, index = lines[index], index + 1
            is_row = events.is_header(line) or events.read_row(line, _UNKNOWN) is not None
            row = (
                None
                if is_row
                else tables.read_row(line, header, command) or pod_rows.read_columns(line, header, command)
            )
            if row is None:
                self.objects += pod_rows.list_extra_heads(table)
                table = []
            if not (is_row or row or tables.is_header(line)):
                header = header if line.strip() else ""
                listed = services.read_row(line, header, command.namespace)
                self.services += listed
                pending.append("" if listed else line)
                continue
            if pending:
                yield from self._read_structure(pending)
            pending = []
            if row is not None:
                table.append(row)
                self.objects += filter(None, [self._history.add(row, line) if row.change.kind == "Pod" else row])
            elif not is_row:
                header = line
            elif (event := events.read_row(line, self._subject)) is not None:
                index = self._add_event(event, lines, index)
            elif line.lstrip().startswith("Type"):
                self.events[first_event:] = events.name_subject(self.events[first_event:])
                first_event = len(self.events)
        self.objects += pod_rows.list_extra_heads(table)
        yield from self._read_structure(pending)
        self._mask_other_lines(first_other, context)
        self.other_lines.append((BLOCK_END, self._subject))
        self.events[first_event:] = events.name_subject(self.events[first_event:])

    def _mask_other_lines(self, first: int, block: Sequence[str]) -> None:
        """Mask the lines as part of their block, since a value's name may be in a line that another reader took."""
        if any(line for line, _ in self.other_lines[first:]):
            masked = {line: hidden for line, hidden in zip(block, mask_lines(block), strict=True) if hidden != line}
            self.other_lines[first:] = [(masked.get(line, line), subject) for line, subject in self.other_lines[first:]]

    def _add_event(self, event: PastedEvent, lines: Sequence[str], index: int) -> int:
        """Add an Event with the rest of its message; return the index of the next line."""
        pieces = [lines[index - 1]]
        for line in lines[index : index + _MAX_MESSAGE_LINES]:
            if not events.continues(event, line) or is_output_start(line):
                break
            pieces.append(line)
            event, index = replace(event, message=line), index + 1
        is_cut = not any(piece[:1].isspace() for piece in pieces[1:])  # or else the message has several lines
        whole = join_wrapped(pieces) if is_cut else " ".join(piece.strip() for piece in pieces)
        self.events.append(events.read_row(whole, self._subject) or event)
        return index

    def _read_structure(self, lines: Sequence[str]) -> Iterator[str | dict[str, Any]]:
        """Read YAML and JSON documents up to the first description, and descriptions from there on."""
        first = next((index for index, line in enumerate(lines) if describe.is_start(line)), len(lines))
        yield from self._read_documents(lines[:first])
        self.services += services.read_description(lines[:first], self._subject)
        starts = [
            index for index in range(first + 1, len(lines) - 1) if describe.is_next_object(*lines[index : index + 2])
        ]
        for start, end in zip((first, *starts), (*starts, len(lines)), strict=True) if first < len(lines) else ():
            if lines[start].lstrip().startswith("Name:") and start != first:
                self._subject = self._subject._replace(name="")
            self.services += services.read_description(lines[start:end], self._subject)
            manifest = describe.read_description(lines[start:end], self._subject.kind)
            if not self._add_tree(manifest, is_whole=False):
                kind, named = str(manifest.get("kind", self._subject.kind)), manifest["metadata"]
                _, namespace, name = self._subject
                self._subject = ObjectId(kind, str(named.get("namespace", namespace)), str(named.get("name", name)))
                self.other_lines += [(line, self._subject) for line in (*lines[start:end], "")]

    def _read_documents(self, lines: Sequence[str]) -> Iterator[str | dict[str, Any]]:
        used: set[int] = set()
        for document in find_documents(lines):
            entries = list(_list_log_entries(document.tree))
            yield from entries
            found = list(services.read_tree(document.tree, self._subject.namespace, is_whole=document.is_whole))
            self.services += found
            if entries or self._add_tree(document.tree, is_whole=document.is_whole) or found:
                used.update(document.lines)
        for index, line in enumerate(lines):
            self.note_topic("" if index in used else line)
        self.other_lines += [("" if index in used else line, self._subject) for index, line in enumerate((*lines, ""))]

    def _add_tree(self, tree: Any, *, is_whole: bool) -> bool:
        parts = list(read_tree(tree, self._subject))
        objects = [part if is_whole else _drop_spec_checks(part) for part in parts if isinstance(part, PastedObject)]
        self.objects += [
            replace(view, is_operator=True) if self._is_about_operator and not view.subject.name else view
            for view in objects
        ]
        self.events += [part for part in parts if isinstance(part, PastedEvent)]
        if objects:
            self._subject = objects[0].subject
        return bool(parts)


def _drop_spec_checks(view: PastedObject) -> PastedObject:
    statements = tuple(stated for stated in view.change.statements if stated.source is not StatementSource.SPEC)
    return view.with_fields(statements=statements)


def _list_log_entries(tree: Any) -> Iterator[str | dict[str, Any]]:
    """Yield the entries of a log that jq or a cloud's export has printed over several lines."""
    if isinstance(tree, list):
        for item in tree:
            yield from _list_log_entries(item)
    elif isinstance(tree, dict):
        entry = tree.get("jsonPayload", tree)
        if isinstance(entry, dict) and is_entry(entry):
            yield {"level": str(tree.get("severity", "")).lower(), "ts": tree.get("timestamp"), **rename_fields(entry)}
        else:
            yield from (tree[field] for field in _TEXT_FIELDS if isinstance(tree.get(field), str))
