"""JSON API under ``/api/v1``, described in ``openapi.json``.

Lists are paged: ``next`` is the URL of the next page, null on the last one. Every response has an ETag.
"""

from http import HTTPStatus
from importlib.resources import files
from typing import Final

import msgspec
from flask import Blueprint, Response, abort, g, request, url_for

from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.whatif.candidate_settings import InvalidCandidateError
from advisor.analysis.whatif.runner import BusyError
from advisor.diagnosis.findings import RULES
from advisor.errors import AdvisorError, NothingToAnalyseError
from advisor.report.rendering.json_report import render_json
from advisor.service.state.change_log import list_changes
from advisor.service.state.service_state import Service
from advisor.service.web.json_values import (
    make_change_values,
    make_incident_values,
    make_key_values,
    make_priority_values,
    make_report_values,
    make_status_list,
    make_status_values,
)
from advisor.service.web.objects.queries import KnownObjects, ObjectQuery, allow_paste, get_refusal_status
from advisor.service.web.page_layout import make_error_response
from advisor.service.web.request_args import (
    MAX_DIGITS,
    abort_unknown_report,
    abort_unknown_run,
    get_report_or_abort,
    get_status_or_404,
    get_time_range,
    load_report,
    parse_number,
)
from advisor.service.web.whatif_requests import make_refusal, make_run_values, start_whatif
from advisor.sources.text.json_text import JSON_ERRORS

_JSON: Final = "application/json"
_MAX_LIMIT: Final = 500
_DEFAULT_LIMIT: Final = 100


def read_openapi() -> bytes:
    """Return the OpenAPI document."""
    return files("advisor.service.web").joinpath("openapi.json").read_bytes()


def create_api(service: Service) -> Blueprint:
    """Create the API's routes."""
    api = Blueprint("api", __name__, url_prefix="/api/v1")
    api.add_url_rule("/openapi.json", "description", lambda: _answer(read_openapi()))
    api.add_url_rule("/operators", "operators", lambda: _operators(service))
    api.add_url_rule("/operators/<path:name>/reports", "reports", lambda name: _reports(service, name))
    api.add_url_rule("/operators/<path:name>/incidents", "incidents", lambda name: _incidents(service, name))
    api.add_url_rule("/operators/<path:name>/recommendation", "recommendation", lambda name: _recommend(service, name))
    api.add_url_rule("/operators/<path:name>/keys", "keys", lambda name: _keys(service, name))
    api.add_url_rule("/operators/<path:name>/priorities", "priorities", lambda name: _priorities(service, name))
    api.add_url_rule(
        "/operators/<path:name>/what-if", "ask_whatif", lambda name: _start_whatif(service, name), methods=["POST"]
    )
    api.add_url_rule("/what-ifs/<run>", "whatif", lambda run: _whatif(service, run), methods=["GET", "DELETE"])
    api.add_url_rule("/operators/<path:name>/changes", "changes", lambda name: _changes(service, name))
    api.add_url_rule(
        "/operators/<path:name>",
        "operator",
        lambda name: _encode(make_status_values(service, get_status_or_404(service, name))),
    )
    api.add_url_rule("/reports/<int:number>", "report", lambda number: _report(service, number))
    api.add_url_rule("/compare", "compare", lambda: _compare(service))
    api.add_url_rule("/objects", "objects", lambda: _objects(service))
    api.add_url_rule("/objects/<path:key>", "object", lambda key: _object(service, key))
    api.add_url_rule("/analyze", "analyze", lambda: _analyse_paste(service), methods=["POST"])
    api.add_url_rule("/findings", "findings", _findings)
    return api


def _operators(service: Service) -> Response:
    limit, after = _get_limit(), request.args.get("after", "")
    statuses = [status for status in service.store.statuses() if status.operator > after]
    page = statuses[:limit]
    next_url = url_for("api.operators", limit=limit, after=page[-1].operator) if len(statuses) > limit else None
    return _encode({"operators": make_status_list(service, page), "next": next_url})


def _reports(service: Service, name: str) -> Response:
    get_status_or_404(service, name)
    limit = _get_limit()
    rows = service.store.reports(name, before_id=_get_number("before"), limit=limit + 1)
    page = rows[:limit]
    next_url = url_for("api.reports", name=name, limit=limit, before=page[-1].id) if len(rows) > limit else None
    return _encode({"reports": [make_report_values(row) for row in page], "next": next_url})


def _incidents(service: Service, name: str) -> Response:
    get_status_or_404(service, name)
    limit, offset = _get_limit(), _get_number("offset") or 0
    rows = service.store.record.list_incidents(name, limit=limit + 1, offset=offset)
    next_url = url_for("api.incidents", name=name, limit=limit, offset=offset + limit) if len(rows) > limit else None
    return _encode({"incidents": [make_incident_values(row) for row in rows[:limit]], "next": next_url})


def _recommend(service: Service, name: str) -> Response:
    get_status_or_404(service, name)
    recommendation = service.recommendation(name)
    if recommendation is None:
        abort(HTTPStatus.NOT_FOUND, f"{name!r} has no recommendation yet; its next analysis makes one")
    return _encode(recommendation)


def _keys(service: Service, name: str) -> Response:
    get_status_or_404(service, name)
    return _encode(make_key_values(service, name, get_time_range(), _get_limit()))


def _priorities(service: Service, name: str) -> Response:
    get_status_or_404(service, name)
    return _encode(make_priority_values(service, name, get_time_range()))


def _changes(service: Service, name: str) -> Response:
    get_status_or_404(service, name)
    limit, rules = _get_limit(), service.change_rules()
    rows = list_changes(service.store, name, service.clock(), rules, before_id=_get_number("before"), limit=limit + 1)
    page = rows[:limit]
    next_url = url_for("api.changes", name=name, limit=limit, before=page[-1].id) if len(rows) > limit else None
    return _encode({"changes": [make_change_values(change) for change in page], "next": next_url})


def _compare(service: Service) -> Response:
    first, second = (get_report_or_abort(service.store, name, request.args.get(name, "")) for name in ("a", "b"))
    comparison = compare_reports(
        load_report(service, first), load_report(service, second), service.change_rules().comparison
    )
    return _encode({"before": make_report_values(first), "after": make_report_values(second), "comparison": comparison})


def _report(service: Service, number: int) -> Response:
    document = service.store.document(number) if number < 10**MAX_DIGITS else None
    if document is None:
        abort_unknown_report(number)
    return _answer(document)


class _Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings to simulate; missing ones keep their current value."""

    concurrency: int | msgspec.UnsetType = msgspec.UNSET
    qps: float | msgspec.UnsetType = msgspec.UNSET
    burst: int | msgspec.UnsetType = msgspec.UNSET
    cpu_limit_cores: float | msgspec.UnsetType | None = msgspec.UNSET

    def texts(self) -> dict[str, str]:
        """Return the values as form fields."""
        given = {"concurrency": self.concurrency, "qps": self.qps, "burst": self.burst, "cpu": self.cpu_limit_cores}
        return {
            name: "off" if value is None else f"{value}" for name, value in given.items() if value is not msgspec.UNSET
        }


def _start_whatif(service: Service, name: str) -> Response:
    status = get_status_or_404(service, name)
    if request.mimetype != _JSON:
        abort(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"send the settings as {_JSON}")
    try:
        settings = msgspec.json.decode(request.get_data(), type=_Settings)
    except JSON_ERRORS as error:
        abort(HTTPStatus.BAD_REQUEST, f"the settings are not valid: {error}")
    try:
        run = start_whatif(service, status, settings.texts())
    except (InvalidCandidateError, BusyError, NothingToAnalyseError) as error:
        return make_refusal(error)
    values = make_run_values(run)
    response = Response(msgspec.json.encode(values), HTTPStatus.ACCEPTED, content_type=_JSON)
    response.headers["Location"] = values["run"]
    return response


def _whatif(service: Service, run_id: str) -> Response:
    run = None if service.whatif_runner is None else service.whatif_runner.get_run(run_id)
    if service.whatif_runner is None or run is None:
        abort_unknown_run()
    if request.method == "DELETE":
        service.whatif_runner.cancel(run_id)
        return Response(status=HTTPStatus.NO_CONTENT)
    return _encode(make_run_values(run))


def _objects(service: Service) -> Response:
    query, known = ObjectQuery.parse(request.args), KnownObjects.read(service)
    limit, offset = _get_limit(), _get_number("offset") or 0
    rows, end = known.objects.search(query.text, query.filters), offset + limit
    next_url = query.get_address("api.objects", limit=limit, offset=end) if end < len(rows) else None
    return _encode(
        {"objects": known.make_values(rows[offset:end]), "count": len(rows), "next": next_url} | known.list_gaps()
    )


def _object(service: Service, key: str) -> Response:
    known = KnownObjects.read(service)
    return _encode({"objects": known.make_values(known.find_or_404(key))})


def _analyse_paste(service: Service) -> Response:
    allow_paste()
    try:
        report = service.pastes.analyse(g.reader, request.get_data().decode(errors="replace"), service.options())
    except BusyError as error:
        return make_refusal(error)
    except AdvisorError as error:
        return make_error_response(get_refusal_status(error), f"{error}")
    return Response(render_json(report), content_type=_JSON, headers={"Cache-Control": "no-store"})


def _findings() -> Response:
    findings = [{"code": rule.code.value, "title": rule.title, "meaning": rule.page.meaning} for rule in RULES]
    return _encode({"findings": findings})


def _get_limit() -> int:
    limit = _get_number("limit")
    if limit is None:
        return _DEFAULT_LIMIT
    if not 1 <= limit <= _MAX_LIMIT:
        abort(HTTPStatus.BAD_REQUEST, f"limit must be 1 to {_MAX_LIMIT}, not {limit}")
    return limit


def _get_number(name: str) -> int | None:
    text = request.args.get(name)
    return None if text is None else parse_number(name, text)


def _encode(value: object) -> Response:
    return _answer(msgspec.json.encode(value))


def _answer(body: bytes) -> Response:
    response = Response(body, content_type=_JSON)
    response.add_etag()
    response.make_conditional(request)
    return response
