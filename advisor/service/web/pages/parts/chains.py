"""Sections of the page Keys about Ray objects that are not ready."""

from collections.abc import Iterator

from flask import url_for

from advisor.model.chain import Chain
from advisor.report.documents.chain import describe_chain, describe_outcome, list_chain_sections
from advisor.report.rendering.html_document import Section, wide_table
from advisor.report.rendering.html_renderer import render_block
from advisor.report.rendering.markup import blocks, element, wrap_name
from advisor.service.state.service_state import Service
from advisor.service.web.page_layout import make_time_element
from advisor.service.web.pages.components import Span


def render_chains(service: Service, name: str, key: str) -> Iterator[Section]:
    """Yield the last report's chains whose object or RayCluster has this key."""
    last = service.latest_report(name)
    if last is None:
        return
    end = last[1].source.window.end
    for number, chain in enumerate(chain for chain in last[1].chains if key in _list_keys(chain)):
        summary = element("p", element("strong", describe_chain(chain), class_="long"))
        parts = (render_block(block) for section in list_chain_sections(chain, end) for block in section.blocks)
        command = element("code", f"kuberay-advisor why {chain.kind.lower()}/{chain.name} -n {chain.namespace}")
        about = element("p", "As of ", make_time_element(end), ". For its present state: ", command, class_="about")
        yield Section(f"why-{number + 1}", f"Why the {chain.kind} is not ready", blocks([summary, *parts, about]))


def render_chain_list(service: Service, name: str, span: Span) -> Iterator[Section]:
    """Yield the objects that are not ready in the last report, each with a link to its page."""
    last = service.latest_report(name)
    rows = []
    for chain in last[1].chains if last else ():
        key = f"{chain.namespace}/{chain.name}"
        address = url_for("pages.keys", name=name, window=span.name, key=key)
        rows.append((element("a", wrap_name(key), href=address, class_="long"), chain.kind, describe_outcome(chain)))
    if rows:
        yield Section("not-ready", "Not ready", wide_table("Objects that are not ready", ("key", "kind", "why"), rows))


def _list_keys(chain: Chain) -> set[str]:
    clusters = (link.object.partition("/")[2] for link in chain.links if link.object.startswith("RayCluster/"))
    return {f"{chain.namespace}/{name}" for name in (chain.name, *clusters)}
