"""A team's view of the record, and the share in time in the list of operators."""

import pytest

from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Window
from fakes.service.drawn_history import add_requests
from tests.service.web.pages import page
from tests.service.web.recorded_outages import OBSERVED, PAST, make_world

pytestmark = pytest.mark.long


def test_teams_name_leads_to_its_own_late_requests_and_incidents() -> None:
    world = make_world(PAST)
    team, count = next(iter(world.store.record.get_incident(1).teams.items()))
    address = f"/objects?operator=one&namespace={team}"
    assert address in page(world, "/incidents/1").hrefs()
    seen = page(world, address)
    assert [row[0].partition("/")[0] for row in seen.rows if row[1] == "RayJob"] == [team] * min(count, 20)
    assert (
        "/incidents/1"
        in page(world, next(href for href in seen.hrefs() if "incidents?" in href and team in href)).hrefs()
    )
    for path in ("/incidents", "/objects"):
        assert "/incidents/1" not in page(world, f"{path}?namespace=other").hrefs()


def test_link_of_a_deleted_object_shows_its_wait_after_many_later_incidents() -> None:
    starts = (OBSERVED.start + 900.0 * number for number in range(1, 8))
    world = make_world(*(Window(start, start + 300.0) for start in starts))
    incident = page(world, "/incidents/1")
    wait = next(row for row in incident.rows if row[1] == "RayJob")
    assert page(world, next(href for href in incident.hrefs() if "q=" in href)).rows[1:] == [[*wait, "1"]]


def test_list_has_the_overviews_share_and_sorts_by_it() -> None:
    world = make_world(PAST)
    world.analysed("calm", severity=Severity.INFO, finding=FindingCode.HEALTHY)
    add_requests(world.store, "calm", OBSERVED)
    _, late, calm = page(world, "/?sort=share").rows
    assert (late[4], calm[4]) == ("91.6%", "100%")
    assert late[4] in page(world, "/operators/one").text


def test_deleted_object_is_found_by_any_form_of_its_name_in_the_oldest_incident() -> None:
    starts = (OBSERVED.start + 900.0 * number for number in range(1, 8))
    world = make_world(*(Window(start, start + 300.0) for start in starts))
    wait = next(row for row in page(world, "/incidents/1").rows if row[1] == "RayJob")
    namespace, name = wait[0].split("/")
    searches = (
        f"?q={text}" for text in (name, name.upper(), wait[0], f"rayjob/{name}", f"{name}&namespace={namespace}")
    )
    for address in (*searches, f"/{namespace}/rayjob/{name}"):
        assert page(world, f"/objects{address}").rows[1:] == [[*wait, "1"]]
    assert [*wait, "1"] in page(world, f"/objects?q={name[1:]}").rows
    for other in ("namespace=other", "kind=rayservice", "operator=other"):
        assert page(world, f"/objects?q={name}&{other}").rows == []
    assert world.client().get(f"/objects/{namespace}/rayservice/{name}").status_code == 404


def test_search_without_a_result_says_what_the_record_keeps() -> None:
    assert "longest waits of each incident" in page(make_world(PAST), "/objects?q=unheard-of").text
