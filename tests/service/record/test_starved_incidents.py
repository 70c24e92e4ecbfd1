"""Running objects that starve keep one incident open, which names them in its notices and on its page."""

from msgspec.structs import replace

from advisor.model.harm import STARVED, Harm
from tests.service.record.explained_incidents import Watched
from tests.service.record.followed_requests import BEGIN, OBJECTIVE, make_answer
from tests.service.web.pages import HOSTILE, ParsedPage


def follow(seconds_by_subject, *, until_seconds):
    """Each object starves from `BEGIN` on, for its number of seconds."""
    watched = Watched()
    for seconds in range(90, until_seconds, 30):
        watched.world.now = now = BEGIN + seconds
        follower = watched.world.store.record.load_follower("eu", OBJECTIVE)
        harms = tuple(
            Harm(kind=STARVED, subject=subject, since=BEGIN, until=min(now, BEGIN + end), is_ongoing=seconds <= end)
            for subject, end in seconds_by_subject.items()
        )
        answer = replace(make_answer((), now, follower.answered_at), harms=harms)
        watched.sink.add_entry(follower.add_requests(answer), now)
    return watched


def test_starvation_has_one_notice_of_its_begin_and_one_after_the_last_object_got_its_turn():
    begin, end = follow({"RayJob a/train": 200, "RayService b/model": 600}, until_seconds=900).notices

    assert (begin.kind, end.kind, end.incident.until) == ("new", "resolved", BEGIN + 600)
    assert all(fact in begin.summary for fact in ("2 running", "a/train", "b/model", "has ended", "unhealthy"))
    assert "still waiting" in begin.summary
    assert "still waiting" not in end.summary


def test_page_names_the_starved_objects_as_text():
    names = ["train", HOSTILE[0]]
    watched = follow({f"RayJob team/{name}": 600 for name in names}, until_seconds=200)

    page = ParsedPage(watched.world.client().get("/incidents/1").text)

    assert [row[0] for row in page.rows if row[0] in names] == names
    assert "script" not in page.tags()
