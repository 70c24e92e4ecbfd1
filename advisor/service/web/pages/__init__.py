"""The web pages.

To add a page, write a function that returns a `View`, list it in `create_pages`, and link it in `navigation`.
"""

from collections.abc import Callable
from functools import partial

from flask import Blueprint, Response, abort

from advisor.service.state.service_state import Service
from advisor.service.web.objects import listing
from advisor.service.web.page_layout import OPERATORS, View, find_asset, render_view
from advisor.service.web.pages import about, changes, compare, data, findings, fleet, past_waits, whatif
from advisor.service.web.pages.operator import advisory, incidents, overview, queues, reports
from advisor.service.web.pages.parts import runbook
from advisor.service.web.pages.parts.fleet_rows import FleetRows


def create_pages(service: Service) -> Blueprint:
    """Create the routes of all pages and their static files."""
    draw = reports.make_report_cache(service)
    pages: dict[str, tuple[str, Callable[..., View]]] = {
        "fleet": ("/", partial(fleet.make_view, rows=FleetRows(service))),
        "operator": ("/operators/<path:name>", overview.make_view),
        "incidents": ("/incidents", incidents.make_list_view),
        "incident": ("/incidents/<int:number>", incidents.make_view),
        "queues": ("/queues/<path:name>", queues.make_view),
        "latest_report": ("/reports/latest/<path:name>", partial(reports.make_latest_view, draw=draw)),
        "report": ("/reports/<int:number>", partial(reports.make_report_view, draw=draw)),
        "advisory": ("/advisory/<path:name>", advisory.make_view),
        "object": ("/objects/<path:key>", past_waits.make_object_view),
        "keys": ("/keys/<path:name>", queues.make_view),
        "priorities": ("/priorities/<path:name>", queues.make_view),
        "changes": ("/changes/<path:name>", changes.make_view),
        "compare": ("/compare", compare.make_view),
        "findings": ("/findings", findings.make_list_view),
        "finding": ("/findings/<code>", findings.make_view),
        "alert": ("/alerts/<alert>", runbook.make_view),
        "data": ("/data", data.make_view),
        "operator_data": ("/data/<path:name>", data.make_operator_view),
        "about": ("/about", about.make_view),
    }
    routes = Blueprint("pages", __name__)
    routes.record_once(lambda state: state.app.extensions.update({OPERATORS: service.store.operators}))
    for endpoint, (path, make_view) in pages.items():
        routes.add_url_rule(path, endpoint, partial(_show, make_view, service))
    routes.add_url_rule(
        "/objects", "objects", partial(listing.answer, service, past_waits.list_sections), methods=["GET", "POST"]
    )
    routes.add_url_rule("/what-if/<path:name>", "whatif", partial(whatif.answer, service), methods=["GET", "POST"])
    routes.add_url_rule("/assets/<digest>/<name>", "asset", _asset)
    return routes


def _show(make_view: Callable[..., View], service: Service, **arguments: object) -> Response:
    return render_view(make_view(service, **arguments))


def _asset(digest: str, name: str) -> Response:
    asset = find_asset(name)
    if asset is None:
        abort(404, f"unknown file {name!r}")
    response = Response(asset.text, content_type=asset.content_type)
    if digest == asset.digest:
        response.headers["Cache-Control"] = "private, max-age=31536000, immutable"
    return response
