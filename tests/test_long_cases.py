"""The marker `long_except` leaves the named cases of a test in `make test`, and no others."""

import pytest

from tests.long_cases import mark_long_cases


@pytest.mark.parametrize("name", ["kept", "other"])
@pytest.mark.long_except("kept")
def test_only_the_named_case_is_not_long(name: str, request: pytest.FixtureRequest) -> None:
    is_long = request.node.get_closest_marker("long") is not None
    assert is_long == (name == "other")


@pytest.mark.parametrize("name", ["renamed"])
def test_unknown_id_is_an_error(name: str, request: pytest.FixtureRequest) -> None:
    request.node.add_marker(pytest.mark.long_except("kept"))
    with pytest.raises(pytest.fail.Exception, match=r"names \['kept'\], but the ids are \['renamed'\]"):
        mark_long_cases([request.node])
