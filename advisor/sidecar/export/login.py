"""The sidecar's login: a bearer token from a file.

The file is read for each request, so a changed Secret needs no restart. Without a token in it, nobody is admitted.
"""

import hmac
from http import HTTPStatus
from pathlib import Path
from typing import Final

from advisor.model.results.checks import Check, Link, Outcome
from advisor.sources.net.endpoint import ScrapeFailedError, read_token
from advisor.sources.net.http_server import PLAIN_TYPE, Answer, Request

_MISSING_TOKEN: Final = b"authentication required: send the watcher's token as bearer token\n"
_REFUSED_TOKEN: Final = (
    b"authentication required: the credentials were refused; send the watcher's token as bearer token\n"
)


def require_login(answer: Answer, token_file: Path) -> Answer:
    """Return an answer that refuses requests without the token."""

    def answer_or_refuse(request: Request) -> None:
        authorization = request.headers.get("Authorization", "")
        if _has_token(authorization, token_file):
            answer(request)
        else:
            request.send(_REFUSED_TOKEN if authorization else _MISSING_TOKEN, PLAIN_TYPE, HTTPStatus.UNAUTHORIZED)

    return answer_or_refuse


def _has_token(authorization: str, token_file: Path) -> bool:
    try:
        token = read_token(token_file)
    except ScrapeFailedError:
        return False
    scheme, _, given = authorization.partition(" ")
    return scheme.lower() == "bearer" and hmac.compare_digest(given.strip().encode(), token.encode())


def check_login(token_file: Path) -> Check:
    """Check that the file has a token."""
    try:
        read_token(token_file)
    except ScrapeFailedError as error:
        text = f"The login refuses everybody, also the service: {error} ({token_file})."
        fix = "Put a token into the login's Secret, in the Pod's namespace. It is read within a minute or two."
        return Check(Link.WATCHER, Outcome.FAILED, text, fix)
    return Check(Link.WATCHER, Outcome.OK, "Requests and recordings need the login's token.")
