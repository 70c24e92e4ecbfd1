"""What pages and API share: the query from the URL, its answer as JSON values, and refusals of pastes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final

from flask import abort, request, url_for

from advisor.errors import AdvisorError, OutputError
from advisor.service.state.freshness import Outdated, explain_outdated
from advisor.service.state.object_index import FILTERS, AllObjects, ListedObject
from advisor.service.state.paste_runner import MAX_PASTE_BYTES
from advisor.service.state.service_state import Service

MAX_SEARCH_LENGTH: Final = 400
TOO_LARGE: Final = (
    f"a paste may have at most {MAX_PASTE_BYTES // 1000} kB; send its last part, or use `kuberay-advisor analyze FILE`"
)


@dataclass(frozen=True, slots=True)
class ObjectQuery:
    """A search text, and the filters that are set."""

    text: str
    filters: Mapping[str, str]

    @classmethod
    def parse(cls, given: Mapping[str, str]) -> "ObjectQuery":
        """Read parameters of a request; abort it if the text is too long."""
        text = given.get("q", "").strip()
        if len(text) > MAX_SEARCH_LENGTH:
            abort(HTTPStatus.BAD_REQUEST, f"q may have at most {MAX_SEARCH_LENGTH} characters")
        filters = {name: value for name in FILTERS if (value := given.get(name))}
        return cls(text, filters | ({"kind": filters["kind"].lower()} if "kind" in filters else {}))

    def get_address(self, endpoint: str = "pages.objects", **more: Any) -> str:
        """Return the URL of this query."""
        return url_for(endpoint, q=self.text or None, **{**self.filters, **more})


@dataclass(frozen=True, slots=True)
class KnownObjects:
    """All objects, and the operators whose data are out of date."""

    objects: AllObjects
    outdated: Mapping[str, Outdated]

    @classmethod
    def read(cls, service: Service) -> "KnownObjects":
        """Return what the service knows now."""
        statuses = service.list_watched()
        return cls(service.objects.get_all(statuses, service.readable_report), explain_outdated(service, statuses))

    def find_or_404(self, key: str) -> Sequence[ListedObject]:
        """Return the objects with a key, of the requested operator or of all."""
        found = self.objects.find(key, request.args.get("operator", ""))
        if not found:
            why = "it was deleted, is newer than the last analysis, or its operator's objects are not all known"
            kept = "of deleted objects, only the longest waits in incidents are kept"
            abort(HTTPStatus.NOT_FOUND, f"the object {key!r} is unknown: {why}; {kept}; the page Objects lists all")
        return found

    def list_gaps(self) -> dict[str, list[str]]:
        """Return the operators whose objects are unknown, incomplete or out of date."""
        lists = self.objects.lists
        return {
            "without_objects": [name for name, objects in lists.items() if not objects.has_source],
            "incomplete": [name for name, objects in lists.items() if not objects.is_complete],
            "outdated": [name for name, objects in lists.items() if objects.has_source and name in self.outdated],
        }

    def make_values(self, rows: Sequence[ListedObject]) -> list[dict[str, object]]:
        """Return objects as JSON values."""
        return [
            {
                "operator": row.operator,
                "time": row.time,
                "is_outdated": row.operator in self.outdated,
                "chain": row.chain,
                "start": row.start,
                "page": get_object_address(row),
            }
            for row in rows
        ]


def get_object_address(row: ListedObject) -> str:
    """Return the URL of an object's page."""
    return url_for("pages.object", key=row.keys[0], operator=row.operator)


def allow_paste() -> None:
    """Raise the request's size limit to that of a paste, with room for a form's other fields."""
    request.max_content_length = request.max_form_memory_size = MAX_PASTE_BYTES + 4096
    if (request.content_length or 0) > request.max_content_length:
        abort(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, TOO_LARGE)


def get_refusal_status(error: AdvisorError) -> HTTPStatus:
    """Return the status of a paste that gave no report."""
    is_own_fault = type(error) in (AdvisorError, OutputError)
    return HTTPStatus.INTERNAL_SERVER_ERROR if is_own_fault else HTTPStatus.UNPROCESSABLE_ENTITY
