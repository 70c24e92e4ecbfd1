"""Rows of Events, as `kubectl describe`, `kubectl get events` and `kubectl events` print them.

The layouts are those of kubernetes/kubectl, pkg/describe/describe.go and pkg/cmd/events, and of
kubernetes/kubernetes, pkg/printers/internalversion/printers.go.
"""

import re
from dataclasses import replace
from typing import Final

from advisor.model.reason import ObjectId
from advisor.sources.pastes.kubectl.parts import AGE, PastedEvent, parse_age
from advisor.sources.pastes.text import NAME, parse_kind
from advisor.sources.text.log_time import STAMP

_SEEN: Final = rf"(?P<last>{AGE})(?:\s+\(x(?P<count>\d{{1,9}}) over (?P<first>{AGE})\))?(?!\S)"
_ROW: Final = re.compile(
    rf"\s*(?:(?!{AGE}\s)(?P<namespace>{NAME})\s+)?(?:{_SEEN}\s+|{STAMP}\s+)?"
    r"(?P<type>Normal|Warning)(?P<gap>\s+)(?P<reason>[A-Za-z]\w+)(?:\s+(?P<rest>.*))?"
)
_DESCRIBED: Final = re.compile(rf"{_SEEN}\s*(?:(?P<source>[a-z][\w./-]*(?:, \S+)?)(?:\s+|$))?")
_OBJECT: Final = re.compile(rf"(?P<kind>[A-Za-z.]+)/(?P<name>{NAME})(?:\s+|$)")
_WIDE: Final = re.compile(
    rf"(?:spec\.\S+\s+)?\S+(?:, \S+)?\s\s+(?P<message>.*\S)\s+(?P<first>{AGE})\s+(?P<count>\d{{1,9}})\s+\S+\.[0-9a-f]+"
)
_HEADER: Final = re.compile(
    r"\s*(?:Events:.*|Type\s+Reason\s+Age\b.*|-{3,}\s+-{3,}[\s-]*|(?:NAMESPACE\s+)?LAST SEEN\s.*)", re.DOTALL
)
_NEXT_ROW: Final = re.compile(rf" (?=(?:Normal|Warning) +\w+ +{AGE} )")
_KIND_BY_SOURCE: Final = (
    (re.compile(r"raycluster"), "RayCluster"),
    (re.compile(r"rayjob"), "RayJob"),
    (re.compile(r"rayservice"), "RayService"),
    (re.compile(r"kueue"), "Workload"),
    (re.compile(r"^job-controller"), "Job"),
    (re.compile(r"kubelet|scheduler|autoscaler|karpenter|volcano|yunikorn|attachdetach|multus|node-controller"), "Pod"),
)
_NAMED_POD: Final = re.compile(
    rf"Successfully assigned (?P<namespace>{NAME})/(?P<name>{NAME})|in pod (?P<pod>{NAME})_(?P<pod_namespace>{NAME})\("
)
_NAMESPACE: Final = re.compile(r"(?:assigned|Pod|[cC]luster|service|Job) ([a-z0-9-]+)/|in pod \S+_([a-z0-9-]+)\(")
_NAMED_OWNER: Final = re.compile(
    rf"(?:for the cluster|(?:spec|metadata|status) is invalid|Kubernetes Job) (?P<namespace>{NAME})/(?P<name>{NAME})"
    rf"|(?:head Pod|cleanup Job) (?P<pod_namespace>{NAME})/(?P<pod>{NAME})-(?:head|redis-cleanup)"
)


def is_header(line: str) -> bool:
    """Whether a line is part of the header of a table of Events."""
    return _HEADER.fullmatch(line) is not None


def split_rows(line: str) -> list[str]:
    """Return the rows of a table that has lost its line ends, as it does outside of a Markdown fence."""
    return _NEXT_ROW.split(line) if _HEADER.fullmatch(line) else [line]


def read_row(line: str, subject: ObjectId) -> PastedEvent | None:
    """Return the Event of a row, which is about ``subject`` unless it names an object; None for other lines."""
    row = _ROW.fullmatch(line)
    if row is None:
        return None
    rest, seen, is_listed = row["rest"] or "", row.groupdict(), False
    if row["last"] is None and (described := _DESCRIBED.match(rest)):
        seen, rest = described.groupdict(), rest[described.end() :]
        seen["first"] = seen["first"] or seen["last"]
        kinds = (kind for source, kind in _KIND_BY_SOURCE if source.search(described["source"] or ""))
        subject = subject._replace(kind=subject.kind or next(kinds, ""))
    elif named := _OBJECT.match(rest):
        subject = ObjectId(parse_kind(named["kind"]), row["namespace"] or subject.namespace, named["name"])
        rest, is_listed = rest[named.end() :], True
        if not subject.namespace and (own := _NAMESPACE.search(rest)):
            subject = subject._replace(namespace=own[1] or own[2])
        if wide := _WIDE.fullmatch(rest):
            rest, seen = wide["message"], {**seen, **wide.groupdict()}
    elif row["last"] is None and row["gap"] == " " and not re.fullmatch(r"(?:[A-Z][a-z]+){2,}", row["reason"]):
        return None  # a sentence
    return PastedEvent(
        subject=subject,
        is_warning=row["type"] == "Warning",
        reason=row["reason"],
        message=rest,
        first=parse_age(seen["first"]),
        last=parse_age(seen["last"]),
        count=int(seen["count"] or 1),
        reporter=seen.get("source") or "",
        is_listed=is_listed,
    )


def continues(event: PastedEvent, line: str) -> bool:
    """Whether the line after a row is the rest of its message, and not a sentence or a command."""
    is_sentence = re.match(r"[A-Z][a-z]*\s|Name:|[$#]|\.\.\.", line) is not None
    return bool(line.strip()) and (not event.message or not is_sentence or event.message.endswith((",", ":")))


def name_subject(events: list[PastedEvent]) -> list[PastedEvent]:
    """Give the rows of one table the name of their object, if only a message states it."""
    for event in events:
        pattern = _NAMED_POD if event.subject.kind == "Pod" else _NAMED_OWNER
        if not event.subject.name and (match := pattern.search(event.message)):
            named = ObjectId(
                event.subject.kind, match["namespace"] or match["pod_namespace"], match["name"] or match["pod"]
            )
            return [replace(other, subject=named) if other.subject == event.subject else other for other in events]
    return events
