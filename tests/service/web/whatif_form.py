"""Submits the form of the what-if page, and reads the pages that follow."""

from flask.testing import FlaskClient
from werkzeug.test import TestResponse

from advisor.analysis.whatif.job_queue import JobQueueRules
from tests.service.web.pages import ParsedPage

PATH = "/what-if/one"
FOUR = {"concurrency": "4"}
RULES = JobQueueRules(at_a_time=1, most_waiting=1)


def post_form(client: FlaskClient, given: dict[str, str], path: str = PATH, **headers: str) -> TestResponse:
    """Post the form with a browser's Origin header."""
    return client.post(path, data=given, headers={"Origin": "http://127.0.0.1:8091", **headers})


def submit_form(client: FlaskClient, given: dict[str, str], path: str = PATH) -> str:
    """Post the form and return the redirect's location."""
    answer = post_form(client, given, path)
    assert answer.status_code == 303, answer.text
    return answer.headers["Location"]


def get_page(client: FlaskClient, path: str, status: int = 200) -> ParsedPage:
    answer = client.get(path)
    assert answer.status_code == status, answer.text
    return ParsedPage(answer.text)


def refreshes(page: ParsedPage) -> bool:
    """Whether the page reloads itself."""
    return any(tag == "meta" and found.get("http-equiv") == "refresh" for tag, found in page.elements)
