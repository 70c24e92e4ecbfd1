"""The chains of Ray objects as a document."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

from advisor.model.chain import CHAIN_PHASES, Chain, ChainReport, ChainState, Link, LinkKind, LinkState
from advisor.model.formatting import format_age, format_since, format_value
from advisor.model.reason import ReasonKind
from advisor.model.signal import Unit
from advisor.report.document_model import Block, Bullets, Code, Document, Headline, Paragraph, Section, Span, Table

_MAX_ROWS: Final = 40
_MAX_EXAMPLES: Final = 5
_TONES: Final = {ChainState.BLOCKED: "critical", ChainState.FAILED: "critical", ChainState.UNKNOWN: "warning"}
_VERBS: Final = {
    ChainState.BLOCKED: "is blocked at",
    ChainState.WAITING: "waits for",
    ChainState.FAILED: "has failed at",
    ChainState.READY: "is ready",
    ChainState.FINISHED: "has finished",
    ChainState.UNKNOWN: "is not ready, and what was read does not show why",
}
_PARTIAL: Final = " as far as Kubernetes shows; Ray's own state was not read"
_LINK_NAMES: Final = {
    LinkKind.CLEANUP: "its end",
    LinkKind.OBJECT: "the object itself",
    LinkKind.CLUSTER: "its RayCluster",
    LinkKind.QUEUE: "admission",
    LinkKind.SERVE: "Serve",
}


def describe_outcome(chain: Chain) -> str:
    """Describe an object's state, as the part of a sentence after its name."""
    cause = chain.cause
    if cause is None:
        is_partial = any((link.kind, link.state) == (LinkKind.DEMAND, LinkState.UNKNOWN) for link in chain.links)
        return f"{_VERBS[chain.state]}{_PARTIAL if is_partial and chain.state is ChainState.READY else ''}"
    if cause.link is LinkKind.DEMAND:
        return f"{'is blocked' if chain.state is ChainState.BLOCKED else 'waits'} within Ray: {cause.summary}"
    if chain.state is ChainState.UNKNOWN:
        return f"{_VERBS[chain.state]}: {cause.summary}"
    if cause.link is LinkKind.OBJECT and cause.reason is ReasonKind.FINALIZER_STAYS:
        return f"is not gone yet: {cause.summary}"
    if cause.link is LinkKind.OBJECT:
        return f"{'has failed' if chain.state is ChainState.FAILED else 'does not start'}: {cause.summary}"
    return f"{_VERBS[chain.state]} {_LINK_NAMES.get(cause.link, f'the {cause.link}')}: {cause.summary}"


def describe_chain(chain: Chain) -> str:
    """Describe an object's state in one sentence."""
    return f"{chain.kind} {chain.namespace}/{chain.name} {describe_outcome(chain)}."


def describe_count(report: ChainReport) -> str:
    """Say how many objects of a namespace are not ready."""
    count, total = len(report.chains), report.object_count
    if not total:
        return f"No such Ray object was found in the namespace {report.namespace}."
    objects = f"{total} Ray object{'' if total == 1 else 's'} in the namespace {report.namespace}"
    if not count:
        return f"{objects}: ready or finished."
    return f"{count} of {objects} {'is' if count == 1 else 'are'} not ready."


def list_examples(chains: Sequence[Chain]) -> list[Chain]:
    """Return the first chain of each state, link and reason."""
    examples: dict[object, Chain] = {}
    for chain in chains:
        examples.setdefault((chain.state, chain.cause and (chain.cause.link, chain.cause.reason)), chain)
    return list(examples.values())[:_MAX_EXAMPLES]


def list_start_rows(chain: Chain) -> list[tuple[str, str, str]]:
    """Return phase, time and share for each phase of a finished start."""
    whole = sum(chain.start_seconds.values())
    return [
        (CHAIN_PHASES.get(phase, phase), format_value(seconds, Unit.SECONDS), f"{seconds / whole:.0%}")
        for phase, seconds in chain.start_seconds.items()
    ]


def make_chain_document(report: ChainReport, *, is_named: bool) -> Document:
    """Build the answer about one object, or the list of those that are not ready with an example of each cause."""
    notes = Section("Not read", [Bullets([f"{note.where}: {note.message}" for note in report.notes])], name="notes")
    bugs = Section("Known bugs that fit", [Bullets([bug.text for bug in report.known_bugs])], name="known-bugs")
    if is_named and len(report.chains) == 1:
        (chain,) = report.chains
        headline = Headline(describe_chain(chain), _TONES.get(chain.state, "info"))
        return Document(headline, [*list_chain_sections(chain, report.time), bugs, notes])
    tone = _TONES.get(report.chains[0].state, "info") if report.chains else "info"
    text = f"{len(report.chains)} Ray objects have that name." if is_named else describe_count(report)
    examples = (
        Section(describe_chain(chain), list(_list_cause_blocks(chain, report.time)), name=f"example-{number}")
        for number, chain in enumerate(list_examples(report.chains), 1)
    )
    return Document(Headline(text, tone), [_make_list_section(report), *examples, bugs, notes])


def list_chain_sections(chain: Chain, now: float) -> Iterator[Section]:
    """Yield the links of one object, then its cause or the phases of its start."""
    rows = []
    marked = next((link for link in _sort_pending(chain) if chain.cause and link.kind is chain.cause.link), None)
    for link in chain.links:
        state = link.state.replace("-", " ")
        mark = Span(state.upper(), "strong", _TONES.get(chain.state, "warning")) if link is marked else state
        rows.append((link.kind.value, mark, link.object, link.detail))
    yield Section("", [Table("Chain", ("link", "state", "object", "detail"), rows)], name="chain")
    yield Section("", list(_list_cause_blocks(chain, now)), name="cause")
    whole = format_value(sum(chain.start_seconds.values()), Unit.SECONDS)
    table = Table("Phases of the start", ("phase", "time", "share"), list_start_rows(chain), numbers=(1, 2))
    yield Section(f"Its start took {whole}", [table], name="start-phases")


def _sort_pending(chain: Chain) -> list[Link]:
    """Return the blocked, failed and waiting links in that order, since a kind can occur twice."""
    order = (LinkState.BLOCKED, LinkState.FAILED, LinkState.WAITING, LinkState.UNKNOWN)
    return [link for state in order for link in chain.links if link.state is state]


def _list_cause_blocks(chain: Chain, now: float) -> Iterator[Block]:
    cause = chain.cause
    if cause is None:
        return
    since = "" if cause.since is None else format_since(cause.since, now)
    if cause.reason is not None:
        yield Paragraph((Span("Reason: ", "strong"), ", ".join(filter(None, (cause.reason, since)))))
    elif since:
        yield Paragraph((Span("No change ", "strong"), since))
    yield Code(cause.message, "text")
    if cause.observations:
        yield Paragraph((Span("Also seen:", "strong"),))
        yield Bullets(list(cause.observations))
    yield Paragraph((Span("To do: ", "strong"), cause.fix) if cause.fix else "")
    yield Code(cause.next_step, "sh", prompt="Next: ")


def _make_list_section(report: ChainReport) -> Section:
    rows = [
        (
            f"{chain.kind.lower()}/{chain.name}",
            format_age(report.time - datetime.fromisoformat(chain.created).timestamp()) if chain.created else "",
            chain.state.value,
            chain.cause.link.value if chain.cause else "",
            chain.cause.reason or chain.cause.summary if chain.cause else "",
        )
        for chain in report.chains[:_MAX_ROWS]
    ]
    omitted = len(report.chains) - len(rows)
    table = Table("Objects that are not ready", ("object", "age", "state", "link", "reason"), rows)
    return Section("", [table, Paragraph(f"{omitted} more with --output json." if omitted else "", is_note=True)])
