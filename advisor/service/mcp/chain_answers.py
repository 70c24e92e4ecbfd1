"""The answer of the tool ``why``: the link that blocks first, then the whole chain."""

from collections.abc import Iterator
from typing import Final

from advisor.model.chain import Chain, ChainReport
from advisor.model.formatting import format_age
from advisor.reasons.chains.marking import MAX_REPORT_CHAINS
from advisor.report.documents.chain import describe_count, list_examples, list_start_rows
from advisor.service.mcp.answer_text import MESSAGE_BYTES, Paragraph, format_command, make_list, quote
from advisor.service.mcp.operators import LatestReport
from advisor.sources.kubernetes.chain_reader import ChainQuery

_MAX_LISTED: Final = 10


def describe_live_chains(report: ChainReport, query: ChainQuery) -> Iterator[Paragraph]:
    """Describe what was just read from the cluster."""
    if not query.name:
        yield [describe_count(report).replace(f"namespace {report.namespace}", f"namespace {quote(report.namespace)}")]
    yield make_list("Not read", (quote(f"{note.where}: {note.message}", MESSAGE_BYTES) for note in report.notes))
    yield from _describe_chains(list(report.chains))


def describe_reported_chains(latest: LatestReport, query: ChainQuery) -> Iterator[Paragraph]:
    """Describe the matching chains of a report."""
    chains = [chain for chain in latest.report.chains if query.matches(chain)]
    if latest.problem:
        yield [f"OUT OF DATE, the present state is unknown: {quote(latest.problem, MESSAGE_BYTES)}"]
    yield [f"From a report made {format_age(latest.age_seconds)} ago, as of the end of its data."]
    if not chains:
        has_objects = latest.report.source.object_changes
        known = f"it has up to {MAX_REPORT_CHAINS} that are not ready" if has_objects else "its input has no objects"
        yield [
            f"The report lists no such object; {known}. The user can run: kuberay-advisor why KIND/NAME -n NAMESPACE"
        ]
    yield from _describe_chains(chains)


def _describe_chains(chains: list[Chain]) -> Iterator[Paragraph]:
    examples = list_examples(chains)
    for chain in examples:
        yield _describe_chain(chain)
    others = [chain for chain in chains if chain not in examples]
    yield make_list(f"{len(others)} more", map(_name_chain, others[:_MAX_LISTED]))
    for chain in examples[:1]:
        links = (f"{link.kind}: {link.state} {_quote_parts(link.object, link.detail)}".strip() for link in chain.links)
        yield make_list("Links of the first", links)
        yield make_list("Its start", (f"{name}: {time} ({share})" for name, time, share in list_start_rows(chain)))


def _quote_parts(*parts: str) -> str:
    return quote(", ".join(filter(None, parts))) if any(parts) else ""


def _name_chain(chain: Chain) -> str:
    text = f"{chain.kind} {quote(f'{chain.namespace}/{chain.name}')}: {chain.state}"
    if chain.cause is None:
        return text
    return f"{text}; link: {chain.cause.link}; reason: {chain.cause.reason or 'none is stated'}"


def _describe_chain(chain: Chain) -> Paragraph:
    yield _name_chain(chain)
    if (cause := chain.cause) is not None:
        yield f"Summary: {quote(cause.summary)}"
        if cause.message:
            yield f"Message: {quote(cause.message, 2 * MESSAGE_BYTES)}"
        yield from (f"Also seen: {quote(observation, MESSAGE_BYTES)}" for observation in cause.observations)
        if cause.fix:
            yield f"Fix: {cause.fix}"
        if cause.next_step:
            yield f"Command that shows more: {format_command(cause.next_step)}"
