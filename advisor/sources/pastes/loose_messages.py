"""Known messages in lines of no known form, such as an error that was quoted alone."""

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import groupby, pairwise
from typing import Final

from msgspec.structs import replace

from advisor.knowledge.ray_errors import PROGRAM_EXIT
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.components.kubelet import COMPONENT as KUBELET
from advisor.reasons.matching import Match, explain_quoted_harmless, find_quoted_message, match_statement
from advisor.sources.kubernetes.objects.statuses import cut_message
from advisor.sources.logs.ray.pasted_logs import MAX_LINES
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.parts import make_change
from advisor.sources.pastes.kubectl.pod_rows import FAILURES
from advisor.sources.pastes.text import NAME, join_wrapped, parse_kind

_LABEL: Final = re.compile(r'^\W*(?:(?i:message|reason)|error)"?:\s*["\']?')
_NEW_TEXT: Final = re.compile(r"\s*(?:[A-Z\[$]|\w+:(?: |$)|\d+ seconds|\d{4}-)")
_NAMED: Final = re.compile(rf'\b((?i:ray(?:cluster|job|service)s?)|pods?)(?:\.ray\.io)? "({NAME})"')
_IN_POD: Final = re.compile(rf"\bpod[ =]({NAME})_")
"""The kubelet writes a Pod as NAME_NAMESPACE(UID)."""
_OTHER_ACCOUNT: Final = re.compile(r'User "system:serviceaccount:[\w-]+:(?![\w-]*(?:operator|kuberay))[\w.-]+" cannot ')
_CLIENTS: Final = {
    "Argo CD": re.compile(r"one or more objects failed to apply"),  # first, since it quotes kubectl
    "kubectl": re.compile(
        r'Error from server|error when (?:creating|patching|applying|deleting)|^The \w+ "\S+" is invalid'
        r"|You must be logged in"
    ),
    "Helm": re.compile(r"(?:INSTALLATION|UPGRADE) FAILED: |Kubernetes cluster unreachable: "),
    "Flux": re.compile(r" dry-run failed"),
    "a Python client": re.compile(r"HTTP response body: |ApiException"),
}
"""The words that these programs put around the error of their own request."""
_STATUS: Final = re.compile(rf"\b(?:{'|'.join(FAILURES)})\b", re.IGNORECASE)
_CLAUSE_END: Final = re.compile(r"(?<=[.,;!?])\s|\s(?:but|so|because)\s")
_DOUBT: Final = re.compile(
    r"\b(?:not?|never|nor|neither|without|if|whether|unless|when(?:ever)?|[cw]ould|should|can|may|might|maybe|perhaps"
    r"|probably|avoid\w*|prevent\w*|instead|than|used to|earlier|previously|before|grep|example|e\.g)\b|n't\b"
    r"|^\W*(?:is|are|was|were|does|did)\b",
    re.IGNORECASE,
)
"""Words with which a clause does not say that a Pod has a status now."""
_POD_WORD: Final = re.compile(r"\b(?:pod|container|head|worker|submitter|operator)s?\b", re.IGNORECASE)
_RAY_WORD: Final = re.compile(r"\b(?:head|worker|submitter)s?\b", re.IGNORECASE)
_ALARMING: Final = re.compile(
    r"error|fail|exception|denied|refused|unable|cannot|timed? ?out|killed|forbidden|invalid|not (?:supported|allowed)",
    re.IGNORECASE,
)
_INTRODUCTION: Final = re.compile(r"[A-Z][^:]{0,300} [^:()]{1,40}:")
_RAY_INFO: Final = re.compile(r"(?:INFO|SUCC)\s+\S+\.py:\d+ -| I \d+ \d+\] | - INFO - ")
"""Lines that Ray's reader understands; one of its hints at the start has the word "fails"."""
_NO_DIGITS: Final = str.maketrans("", "", "0123456789")
_MAX_WRAPPED_LINES: Final = 8


def list_loose_messages(
    lines: Sequence[tuple[str, ObjectId]], now: float, shown_pods: Collection[str] = ()
) -> Iterator[ObjectChange]:
    """Yield an object for each kind of message; it has no name unless a command or the message gave one.

    A status in a sentence counts only without a message, and not for ``shown_pods``, of which the paste has more.
    """
    best: dict[tuple[ObjectId, ReasonKind], tuple[Match, str]] = {}
    mentioned: dict[ObjectId, str] = {}
    texts = {(text.translate(_NO_DIGITS), given): (text, given) for text, given in _list_texts(lines)}
    for text, given in list(texts.values())[-MAX_LINES:]:
        match = find_quoted_message(text)
        if match is None or _is_about_user(match):
            mentioned.update(_list_mentions(text, shown_pods))
            continue
        is_operator = (match.stops_operator and not _find_other_sender(text)) or names.is_operator(given.name)
        subject = ObjectId(OPERATOR_KIND, "", "") if is_operator else _find_subject(text, given)
        if (subject, match.kind) not in best or match.rank < best[subject, match.kind][0].rank:
            best[subject, match.kind] = match, text
    for subject in dict.fromkeys(subject for subject, _ in best):
        own = (text for (other, _), (_, text) in best.items() if other == subject)
        statements = tuple(_make_statement(text, subject) for text in own)
        yield make_change(subject, now, statements=statements)
    for subject, status in () if best else mentioned.items():
        source = StatementSource.STATUS if status == "Evicted" else StatementSource.CONTAINER
        statement = Statement(source=source, reason=status, message="named in a sentence")
        yield make_change(subject, now, statements=(statement,))


def add_loose_messages(changes: list[ObjectChange], lines: Sequence[tuple[str, ObjectId]]) -> None:
    """Give a Pod of which only a status was pasted the message of that kind, if no other Pod could be meant."""
    bare: dict[ReasonKind, list[int]] = {}
    for index, change in enumerate(changes):
        if len(change.statements) == 1 and (stated := change.statements[0]).reason in FAILURES and not stated.message:
            if match := match_statement(stated):
                bare.setdefault(match.kind, []).append(index)
    for loose in list_loose_messages(lines, 0.0) if bare else ():
        for quoted in loose.statements:
            match = match_statement(quoted) if quoted.source is StatementSource.LOG else None
            own = bare.pop(match.kind, []) if match else []
            if len(own) == 1 and loose.name in ("", (pod := changes[own[0]]).name):
                changes[own[0]] = replace(pod, statements=(replace(pod.statements[0], message=quoted.message),))


def give_to_pod(loose: ObjectChange, pod: ObjectChange) -> ObjectChange:
    """Return the kubelet's messages as those of a paste's only Pod, unless that is ready or they name another."""

    def fits(statement: Statement) -> bool:
        match, named = match_statement(statement), _IN_POD.findall(statement.message)
        is_other = _RAY_WORD.search(statement.message) and pod.kind == OPERATOR_KIND
        return match is not None and match.component == KUBELET.name and set(named) <= {pod.name} and not is_other

    if loose.name or pod.ready or not all(map(fits, loose.statements)):
        return loose
    return replace(pod, statements=loose.statements)


def explain_harmless_paste(lines: Sequence[tuple[str, ObjectId]]) -> dict[str, str]:
    """Return a message for each explanation of why it is harmless; nothing if another line sounds like an error."""
    harmless: dict[str, str] = {}
    for text, _ in _list_texts(lines[-MAX_LINES:]):
        if meaning := explain_quoted_harmless(text):
            harmless.setdefault(meaning, text)
        elif sounds_like_error(text) and not _INTRODUCTION.fullmatch(text):
            return {}
    return harmless


def sounds_like_error(text: str) -> bool:
    """Whether a text has a word such as "failed" or "denied"."""
    return _ALARMING.search(text) is not None


def describe_unread(lines: Sequence[tuple[str, ObjectId]]) -> tuple[int, str]:
    """Return the number of lines with words, and the one that is most likely an error; "" if none sounds like one.

    That is the last line that a sentence such as "It fails with:" introduces, else the last with an error's words.
    """
    worded = (line.strip() for line, _ in lines if any(map(str.isalpha, line)))
    texts = [text for text in worded if not _RAY_INFO.search(text) and not PROGRAM_EXIT.search(text)]
    introduced = [
        text for before, text in pairwise(texts) if _INTRODUCTION.fullmatch(before) and _ALARMING.search(before)
    ]
    likely = [text for text in introduced if not text.startswith("Traceback")] or list(filter(_ALARMING.search, texts))
    return len(texts), likely[-1] if likely else ""


def _list_mentions(text: str, shown_pods: Collection[str]) -> Iterator[tuple[ObjectId, str]]:
    """Yield the Pod and the status of each clause that plainly states one."""
    for clause in _CLAUSE_END.split(text) if _STATUS.search(text) else ():
        words = {word.lower() for word in _STATUS.findall(clause)}
        name = next(filter(names.is_pod, re.findall(r"[a-z0-9][a-z0-9.-]*[a-z0-9]", clause)), "")
        is_shown = name in shown_pods if name else bool(shown_pods)
        is_stated = name or _POD_WORD.search(clause) or _STATUS.fullmatch(text.strip("`'\" .").rpartition(": ")[2])
        if words and is_stated and not is_shown and not _DOUBT.search(clause):
            is_operator = names.is_operator(name) if name else "operator" in clause.lower()
            is_operator &= bool(name) or not _RAY_WORD.search(clause)
            status = next(status for status in FAILURES if status.lower() in words)
            yield ObjectId(OPERATOR_KIND if is_operator else "Pod", "", name), status


def _list_texts(lines: Sequence[tuple[str, ObjectId]]) -> Iterator[tuple[str, ObjectId]]:
    """Yield each line with the following ones that continue it."""
    for (has_text, subject), paragraph in groupby(lines, key=lambda line: (bool(line[0].strip()), line[1])):
        pieces: list[str] = []
        for line in (text.removeprefix("# ") for text, _ in paragraph if has_text):  # as manuals print output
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
    line = join_wrapped(pieces).replace('\\"', '"')
    text = _LABEL.sub("", line).removesuffix('"}')
    if line.startswith("message: '"):  # as kubectl quotes it in YAML
        text = text.removesuffix("'")
    return next((code for code in text.split("`")[1::2] if find_quoted_message(code)), text)


def _find_subject(text: str, subject: ObjectId) -> ObjectId:
    """Return the object that a message names, unless a command has named one."""
    named = None if subject.name else _NAMED.search(text)
    return subject if named is None else subject._replace(kind=parse_kind(named[1]), name=named[2])


def _find_other_sender(text: str) -> str:
    """Return the program whose request has failed, if the message shows that it is not the operator; else ""."""
    if _OTHER_ACCOUNT.search(text):
        return "another program"
    client = next((name for name, words in _CLIENTS.items() if words.search(text)), "")
    if not client:
        return ""
    # kubectl also passes on what the kubelet states, and can act under the operator's account.
    match = match_statement(Statement(source=StatementSource.LOG, message=text, reporter=client))
    is_own_error = match is not None and match.is_known and "user" not in dict(match.values)
    return client if is_own_error else ""


def _make_statement(text: str, subject: ObjectId) -> Statement:
    """Return a message; another program's reporter keeps the operator's patterns from it."""
    reporter = "" if subject.kind == OPERATOR_KIND else _find_other_sender(text)
    return Statement(source=StatementSource.LOG, message=cut_message(text), reporter=reporter)


def _is_about_user(match: Match) -> bool:
    """Whether kubectl has refused the person who ran it, which says nothing about the operator."""
    user = dict(match.values).get("user")
    return user is not None and not user.startswith("system:serviceaccount:")
