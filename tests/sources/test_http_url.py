"""URL parsing and redirect resolution."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.net.http_url import ForeignRedirectError, HttpUrl, resolve_redirect

SECRET = "hidden"


@pytest.mark.parametrize(
    "url", [f"http://u:{SECRET}@a:x", f"http://u:{SECRET}/@a", f"ftp://u:{SECRET}@a", f"{SECRET} "]
)
def test_error_does_not_show_the_url(url: str) -> None:
    """It may contain a password."""
    with pytest.raises(ValueError, match=r".") as caught:
        HttpUrl.parse(url)
    assert SECRET not in str(caught.value)
    assert caught.value.__context__ is None


def test_a_user_in_a_redirect_is_dropped() -> None:
    assert resolve_redirect("https://a/x", "https://u:p@a/y?z=1") == "https://a/y?z=1"


@given(
    st.text(st.characters(codec="ascii"), max_size=30) | st.from_regex(r"(https?:)?//[ab](:\d{1,3})?/?", fullmatch=True)
)
def test_no_redirect_leads_to_another_server(location: str) -> None:
    try:
        found = HttpUrl.parse(resolve_redirect("https://a/x", location))
    except ForeignRedirectError:
        return
    assert (found.scheme, found.host, found.port, found.user) == ("https", "a", 443, None)
