import pytest
from playwright.sync_api import expect

from tests.browser.chromium import Watch, open_page, save_screenshot, serve_app
from tests.service.web.ray_objects import make_chain, make_object_world

HOSTILE = '</textarea></pre><img src=x onerror="alert(1)"><script>alert(2)</script>'
EVENTS = f"""\
LAST SEEN   TYPE      REASON   OBJECT                MESSAGE
12m         Warning   Failed   pod/demo-head-k2x9q   Failed to pull image "ray:{HOSTILE}": not found
"""


@pytest.fixture(scope="module")
def address():
    chains = [*map(make_chain, range(60)), make_chain(61, name="x<b>&'\"?#", message=HOSTILE)]
    with serve_app(make_object_world(one=chains).app()) as served:
        yield served


@pytest.fixture
def phone(browser, address):
    """The list on a phone; at the end, no script of a name has run and nothing is too wide."""
    watch = Watch()
    with open_page(browser, watch, base_url=address, viewport={"width": 360, "height": 740}) as page:
        page.goto("/objects")
        yield page
        assert (watch.said, page.evaluate("window.violations")) == ([], [])
        assert page.locator("img, body script").count() == 0
        assert page.evaluate("document.documentElement.scrollWidth") <= 360


def test_search_with_enter_leads_to_an_object_whose_hostile_text_stays_text(phone):
    phone.get_by_role("textbox").fill("<img")
    phone.keyboard.press("Enter")
    expect(phone.locator("tbody tr")).to_have_count(1)
    expect(phone.get_by_role("textbox")).to_have_value("<img")
    phone.locator("tbody a").click()
    expect(phone.locator("h1")).to_contain_text("team-1/x<b>&'\"?#")
    expect(phone.locator("samp")).to_have_text(HOSTILE)


def test_filters_give_an_address_that_can_be_shared(phone, address):
    phone.get_by_label("namespace").select_option("team-1")
    phone.get_by_label("kind").select_option("rayservice")
    phone.get_by_role("button", name="Search").click()
    expect(phone).to_have_url(f"{address}/objects?namespace=team-1&kind=rayservice")
    expect(phone.locator("tbody tr")).to_have_count(4)


def test_hostile_paste_is_answered_and_stays_text(phone, address):
    phone.get_by_role("textbox").fill(EVENTS)
    phone.get_by_role("button", name="Search").click()
    expect(phone.locator("h1")).to_contain_text("image")
    expect(phone.locator("samp").first).to_contain_text(HOSTILE)
    expect(phone.get_by_role("textbox")).to_have_value(EVENTS)
    expect(phone).to_have_url(f"{address}/objects")
    save_screenshot(phone, "paste-360")
