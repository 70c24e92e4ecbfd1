"""The web pages.

To add a page, write a module with ``register``, list it in ``_PAGES``, and link it in `page_layout`.
"""

from collections.abc import Callable
from typing import Final

from flask import Blueprint, Response, abort

from advisor.service.state.service_state import Service
from advisor.service.web.objects import listing
from advisor.service.web.page_layout import find_asset
from advisor.service.web.pages import about, changes, compare, data, findings, fleet, keys, operator, priorities, whatif

_PAGES: Final[tuple[Callable[[Blueprint, Service], None], ...]] = (
    fleet.register,
    operator.register,
    listing.register,
    keys.register,
    priorities.register,
    whatif.register,
    changes.register,
    compare.register,
    findings.register,
    data.register,
    about.register,
)


def create_pages(service: Service) -> Blueprint:
    """Create the routes of all pages and their static files."""
    routes = Blueprint("pages", __name__)
    routes.add_url_rule("/assets/<digest>/<name>", "asset", _asset)
    for register in _PAGES:
        register(routes, service)
    return routes


def _asset(digest: str, name: str) -> Response:
    asset = find_asset(name)
    if asset is None:
        abort(404, f"unknown file {name!r}")
    response = Response(asset.text, content_type=asset.content_type)
    if digest == asset.digest:
        response.headers["Cache-Control"] = "private, max-age=31536000, immutable"
    return response
