"""What the service logs between two analyses when it cannot read a watcher."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from advisor.service.configuration.operators import OperatorSpec
from advisor.service.scheduling.targets import OperatorTarget
from advisor.sources.specs import SidecarSpec
from fakes.http.servers import Handler, send, serving
from tests.messages import Mentions
from tests.service.record.recording import GOING, NAME, Process

NOW = 1_796_000_000.0


def answer_with_login(handler: Handler) -> None:
    """Answer as a watcher without requests, whose token is "right"."""
    if handler.headers.get("Authorization") != "Bearer right":
        send(handler, b"", 401)
        return
    body = json.dumps({"time": NOW, "observed_since": NOW - 60.0, "requests": []})
    send(handler, body.encode(), 200, "application/json")


def test_refused_token_is_logged_at_the_first_reading_only_and_so_is_the_recovery(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", logger="advisor.service.scheduling.recorder")
    token_file = tmp_path / "token"
    token_file.write_text("stale")
    with serving(answer_with_login) as watcher, closing(Process(tmp_path, NOW)) as service:
        spec = SidecarSpec(url=f"http://{watcher.endpoint.instance}", bearer_token_file=str(token_file))
        target = OperatorTarget(OperatorSpec(name=NAME, sidecar=spec), service.make_context())
        service.recorder.read(target, GOING)
        assert caplog.messages == [Mentions(f"{NAME}: ... cannot be read ... 401 ... {token_file} was refused")]

        caplog.clear()
        service.recorder.read(target, GOING)
        token_file.write_text("right")
        service.recorder.read(target, GOING)
        service.recorder.read(target, GOING)
        assert caplog.messages == [f"{NAME}: its operator delay is read again"]
