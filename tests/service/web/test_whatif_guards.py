"""What-if pages: warnings, rate limits and hostile names."""

import re

import msgspec
import pytest

from advisor.analysis.whatif.job_queue import JobQueueRules
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode
from advisor.service.web.security import AccessPolicy
from fakes.service.running_service import NOW
from fakes.waiting import HANG_SECONDS, until
from tests.messages import Mentions
from tests.service.web.pages import HOSTILE, ParsedPage
from tests.service.web.whatif_form import FOUR, PATH, RULES, get_page, post_form, refreshes, submit_form
from tests.service.web.whatif_requests import ManualClock, WhatIfWorld, make_fake_runner


class TestGuards:
    def render_result(self, around: dict[str, str], **report: object) -> str:
        """Run a what-if with overridden report fields; return the page's text."""
        whatifs, begun = make_fake_runner(RULES, ManualClock())
        world = WhatIfWorld(whatifs=whatifs)
        world.watched()
        row = world.store.latest("one")
        assert row is not None
        document = msgspec.json.decode(world.store.document(row.id) or b"")
        document |= report
        world.store.add_report("one", NOW, row.verdict, msgspec.json.encode(document))
        whatifs.start()
        client = world.client()
        address = submit_form(client, around)
        until(lambda: begun)
        begun[0].finish()
        until(lambda: not refreshes(get_page(client, address)))
        assert whatifs.stop(HANG_SECONDS)
        return get_page(client, address).text

    def test_unhelpful_raise_shows_the_objection_of_the_report(self) -> None:
        world = WhatIfWorld()
        world.watched()
        row = world.store.latest("one")
        assert row is not None
        document = msgspec.json.decode(world.store.document(row.id) or b"")
        knob = {
            "direction": Direction.KEEP,
            "current": 1,
            "value": 1,
            "reason": "one key is never worked on twice at a time",
        }
        first = document["findings"][0] | {"code": FindingCode.HOT_KEY, "summary": "One key takes 80 % of all time."}
        text = self.render_result(FOUR, advice=document["advice"] | {"concurrency": knob}, findings=[first])
        assert text == Mentions("not recommend raising concurrency ... one key")
        assert "key takes 80 %" in text
        assert "does not recommend" not in self.render_result(FOUR)


class TestRateLimit:
    def test_rate_limit_is_per_client(self) -> None:
        whatifs, _ = make_fake_runner(JobQueueRules(), ManualClock(), per_minute=2)
        world = WhatIfWorld(whatifs=whatifs)
        world.watched()
        client = world.client()
        for count in (2, 3):
            submit_form(client, {"concurrency": f"{count}"})
        answer = post_form(client, {"concurrency": "5"})
        assert (answer.status_code, answer.headers["Retry-After"]) == (429, "30")
        assert "try again in 30 s" in ParsedPage(answer.text).text
        submit_form(client, {"concurrency": "2"})
        other = client.post(PATH, data=FOUR, environ_base={"REMOTE_ADDR": "127.0.0.2"})
        assert other.status_code == 303

    def test_rate_limit_is_per_user_behind_a_proxy(self) -> None:
        whatifs, _ = make_fake_runner(JobQueueRules(), ManualClock(), per_minute=1)
        world = WhatIfWorld(whatifs=whatifs, access=AccessPolicy(user_header="X-User", proxies=["127.0.0.1"]))
        world.watched()
        client = world.client()
        found = [
            post_form(client, {"concurrency": f"{2 + place}"}, **{"X-User": user}) for place, user in enumerate("aab")
        ]
        assert [response.status_code for response in found] == [303, 429, 303]


@pytest.mark.parametrize("name", HOSTILE)
@pytest.mark.long
def test_hostile_names_are_escaped(name: str) -> None:
    whatifs, begun = make_fake_runner(RULES, ManualClock())
    world = WhatIfWorld(whatifs=whatifs)
    world.watched(name)
    whatifs.start()
    client = world.client()
    tabs = get_page(
        client, next(href for href in get_page(client, "/").hrefs() if href.startswith("/operators/"))
    ).navigation()
    address = submit_form(client, FOUR, next(tab for tab in tabs if tab.startswith("/what-if/")))
    until(lambda: begun)
    begun[0].finish()
    until(lambda: not refreshes(get_page(client, address)))
    assert whatifs.stop(HANG_SECONDS)
    for path in (address, f"{address}&export=html"):
        page = get_page(client, path)
        assert not page.tags() & {"script", "img", "iframe"}
        assert not any(key.startswith("on") for _, found in page.elements for key in found)
        assert "\u202e" not in page.text
    text = client.get(f"{address}&export=markdown").text
    assert not re.search(r"(?<!\\)<(?:script|img)", text)
