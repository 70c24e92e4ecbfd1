"""The outbox, against a real receiver."""

import dataclasses
from contextlib import closing

import pytest
from msgspec.structs import replace

from advisor.service.notifying.delivery import RETRY_SECONDS
from advisor.service.notifying.slack import make_slack_body
from advisor.service.state.notices import NoticeKind
from advisor.service.web.security import AccessPolicy
from fakes.http.webhook_server import SECRET, notice, serve_webhook, statuses
from fakes.service.running_service import NOW, make_app
from tests.service.record.recording import Process, open_receiver

BEGIN = replace(notice(), id="begin", incident_id=1)
END = replace(notice(kind=NoticeKind.RESOLVED), id="end", incident_id=1)


@pytest.mark.parametrize(
    ("status", "kinds"), [(503, ["past"]), (504, ["new", "resolved"]), (None, ["new", "resolved"])]
)
def test_begin_and_end_become_one_notice_only_if_the_begin_cannot_have_arrived(tmp_path, status, kinds):
    with open_receiver(tmp_path) as receiver:
        for receiver.status, sent in ((status, BEGIN), (200, END)):
            with closing(Process(tmp_path, NOW)) as process:
                process.sender.send([sent])
                process.sender.deliver()
                deliveries = process.store.outbox.list_deliveries(1)
    assert [sent["kind"] for sent in receiver.unique] == [delivery.kind for delivery in deliveries] == kinds


@pytest.mark.parametrize(("status", "kinds"), [(503, ["past"]), (200, ["new", "worse", "resolved"])])
def test_notice_of_a_phase_waits_with_its_begin_and_goes_with_it(tmp_path, status, kinds):
    phase = replace(notice(kind=NoticeKind.WORSE), id="phase", incident_id=1)
    with open_receiver(tmp_path) as receiver, closing(Process(tmp_path, NOW)) as process:
        for receiver.status, sent in ((status, BEGIN), (503, phase), (200, END)):
            process.sender.send([sent])
            process.sender.deliver()
    assert [sent["kind"] for sent in receiver.unique] == kinds


def test_only_the_last_recommendation_of_an_operator_is_sent_and_the_order_stays(tmp_path):
    old, other, new = (notice(name, NoticeKind.RECOMMENDATION, text) for name, text in ("a1", "b2", "a3"))
    with open_receiver(tmp_path) as receiver, closing(Process(tmp_path, NOW)) as process:
        process.sender.send([old, BEGIN, other, new])
        assert (process.sender.deliver(), process.sender.deliver()) == (0.0, None)
    assert [sent["summary"] for sent in receiver.notices] == [BEGIN.summary, "2", "3"]


def test_metrics_show_notices_that_wait_expire_and_are_refused(tmp_path):
    with open_receiver(tmp_path) as receiver, closing(Process(tmp_path, NOW)) as process:
        client = make_app(process.service, AccessPolicy()).test_client()
        process.sender.send([BEGIN])
        receiver.status, process.clock.now = 503, NOW + RETRY_SECONDS - 1
        assert [process.sender.deliver() for _ in range(8)] == [1, 2, 4, 8, 16, 32, 60, 60]
        assert 'oldest_pending_notice_seconds{receiver="webhook"} 86399' in client.get("/metrics").text
        receiver.status, process.clock.now = 404, NOW + RETRY_SECONDS
        process.sender.send([END])
        process.sender.deliver()
        text = client.get("/metrics").text
    assert 'notices_pending{receiver="webhook"} 0' in text
    assert all(f'dropped_total{{reason="{reason}",receiver="webhook"}} 1' in text for reason in ("expired", "refused"))


def deliver_all(folder, behave, names, **settings):
    """The bodies of all requests, and the sender's figures."""
    with serve_webhook(behave) as hook, closing(Process(folder, NOW)) as process:
        (folder / "url").write_text(hook.url)
        process.sender.settings = dataclasses.replace(process.sender.settings, **settings)
        process.sender.send(map(notice, names))
        assert None in [process.sender.deliver() for _ in range(len(names) + 2)]
        return [body for *_, body in hook.received], process.sender.figures


def test_slack_gets_many_notices_in_several_messages(tmp_path):
    names = [f"operator-{number:02}" for number in range(25)]
    bodies, figures = deliver_all(tmp_path, statuses(200), names, body=make_slack_body)
    assert [[name for name in names if name in str(body["blocks"])] for body in bodies] == [names[:20], names[20:]]
    assert figures.sent == 25


@pytest.mark.parametrize("status", [400, 413])
def test_refused_batch_is_sent_singly_and_the_reason_is_shown_without_the_url(tmp_path, status):
    def refuse_b(handler):
        is_refused = any(sent["operator"] == "b" for sent in handler.server.received[-1][2]["notices"])
        handler.send_response(status if is_refused else 200)
        handler.end_headers()
        handler.wfile.write(f"invalid_blocks\n\x1b[2J at {handler.path}".encode())

    bodies, figures = deliver_all(tmp_path, refuse_b, "abc")
    assert ["".join(sent["operator"] for sent in body["notices"]) for body in bodies] == ["abc", "a", "b", "c"]
    assert (figures.sent, figures.refused, figures.waiting) == (2, 1, 0)
    assert figures.last_error.startswith(f"status {status}: invalid_blocks ")
    assert not any(part in figures.last_error for part in (*SECRET.split("-"), "hooks", "\x1b"))


def test_refusal_stays_final_if_its_text_is_cut_off(tmp_path):
    def break_off(handler):
        handler.wfile.write(b"HTTP/1.1 403 No\r\nContent-Length: 99\r\n\r\nno")

    _, figures = deliver_all(tmp_path, break_off, "ab")
    assert (figures.refused, figures.last_error) == (2, "status 403")
