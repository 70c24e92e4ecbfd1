"""The outbox, against a real receiver."""

from contextlib import closing

import pytest
from msgspec.structs import replace

from advisor.service.notifying.delivery import RETRY_SECONDS
from advisor.service.state.notices import NoticeKind
from advisor.service.web.security import AccessPolicy
from tests.service.record.recording import Process, open_receiver
from tests.service.web.running_service import NOW, make_app
from tests.service.web.test_webhook import notice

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
