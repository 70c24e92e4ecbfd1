"""Known messages in lines of no known form, such as an error that was quoted alone."""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from advisor.knowledge.reason_kinds import OPERATOR_FAILURES
from advisor.knowledge.reason_patterns import Match, find_quoted_message
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, ReasonKind, Statement, StatementSource
from advisor.signals.objects.holds import ObjectId
from advisor.sources.kubernetes.objects.statuses import cut_message
from advisor.sources.pastes import names
from advisor.sources.pastes.text import NAME, join_wrapped, parse_kind

_LABEL: Final = re.compile(r'^\W*(?:message|error|reason)"?:\s*["\']?', re.IGNORECASE)
_NEW_TEXT: Final = re.compile(r"\s*(?:[A-Z\[$]|\w+:(?: |$)|\d+ seconds|\d{4}-)")
_NAMED: Final = re.compile(rf'\b((?i:ray(?:cluster|job|service)s?)|pods?)(?:\.ray\.io)? "({NAME})"')
_MAX_LINES: Final = 5000
_MAX_WRAPPED_LINES: Final = 8


def list_loose_messages(lines: Sequence[tuple[str, ObjectId]], now: float) -> Iterator[ObjectChange]:
    """Yield an object for each kind of message; it has no name unless a command gave one."""
    best: dict[tuple[ObjectId, ReasonKind], tuple[Match, str]] = {}
    for text, given in _list_texts(lines[-_MAX_LINES:]):
        match = find_quoted_message(text)
        if match is None or _is_about_user(match):
            continue
        is_operator = match.kind in OPERATOR_FAILURES or names.is_operator(given.name)
        subject = ObjectId(OPERATOR_KIND, "", "") if is_operator else _find_subject(text, given)
        if (subject, match.kind) not in best or match.rank < best[subject, match.kind][0].rank:
            best[subject, match.kind] = match, text
    for subject in dict.fromkeys(subject for subject, _ in best):
        texts = (text for (other, _), (_, text) in best.items() if other == subject)
        statements = tuple(Statement(source=StatementSource.LOG, message=cut_message(text)) for text in texts)
        yield ObjectChange(t=now, event="EXISTING", statements=statements, **subject._asdict())


def _list_texts(lines: Sequence[tuple[str, ObjectId]]) -> Iterator[tuple[str, ObjectId]]:
    """Yield each line with the following ones that continue it."""
    for (has_text, subject), paragraph in groupby(lines, key=lambda line: (bool(line[0].strip()), line[1])):
        pieces: list[str] = []
        for line, _ in paragraph if has_text else ():
            if pieces and (not _continues(pieces[-1].rstrip(), line) or len(pieces) >= _MAX_WRAPPED_LINES):
                yield _join(pieces), subject
                pieces = []
            pieces.append(line)
        if pieces:
            yield _join(pieces), subject


def _continues(before: str, line: str) -> bool:
    """Whether a line is the rest of a wrapped message, and does not follow a sentence that introduces it."""
    return ": " in before if before.endswith((":", ",")) else _NEW_TEXT.match(line) is None


def _join(pieces: Sequence[str]) -> str:
    """Return the message alone, without the field's name or the sentence around it."""
    text = _LABEL.sub("", join_wrapped(pieces).replace('\\"', '"')).removesuffix('"}')
    return next((code for code in text.split("`")[1::2] if find_quoted_message(code)), text)


def _find_subject(text: str, subject: ObjectId) -> ObjectId:
    """Return the object that a message names, unless a command has named one."""
    named = None if subject.name else _NAMED.search(text)
    return subject if named is None else subject._replace(kind=parse_kind(named[1]), name=named[2])


def _is_about_user(match: Match) -> bool:
    """Whether kubectl has refused the person who ran it, which says nothing about the operator."""
    user = dict(match.values).get("user")
    return user is not None and not user.startswith("system:serviceaccount:")
