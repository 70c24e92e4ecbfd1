import msgspec
from hypothesis import given
from hypothesis import strategies as st

from advisor.analysis.inputs.evidence_loading import Evidence, combine
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, Facts, ProcessFacts


def client(source: str, **figures: float) -> Evidence:
    return Evidence(source, Facts(client=msgspec.convert(figures, ClientFacts)))


def test_first_source_with_a_figure_wins() -> None:
    combined = combine(
        (client("a", qps=20.0), client("b", qps=20.0, burst=30.0), client("c", burst=40.0, in_flight=1.0))
    )
    assert combined.facts.client == ClientFacts(qps=20.0, burst=30.0, in_flight=1.0)
    assert combined.sources == {"client.qps": "a", "client.burst": "b", "client.in_flight": "c"}
    assert combined.notes == ()


def test_disagreeing_sources_are_noted() -> None:
    (note,) = combine((client("scrape", qps=20.0), client("ticket", qps=100.0))).notes
    assert note.where == "scrape"
    assert all(part in note.message for part in ("client.qps", "20", "100", "ticket"))
    assert combine((client("scrape", in_flight=20.0), client("ticket", in_flight=25.0))).notes == ()


def test_controller_labels_of_two_releases_are_merged() -> None:
    labels = {"raycluster-controller": ControllerFacts(depth_mean=3.0)}
    combined = combine(
        (
            Evidence("scrape", Facts(controllers=labels)),
            Evidence(
                "ticket", Facts(controllers={"raycluster": ControllerFacts(depth_max=9), "other": ControllerFacts()})
            ),
        )
    )
    assert combined.facts.controllers == {
        "raycluster": ControllerFacts(depth_mean=3.0, depth_max=9.0),
        "other": ControllerFacts(),
    }


@given(st.lists(st.builds(ProcessFacts, restarts=st.none() | st.integers(0, 3), leader=st.none() | st.booleans())))
def test_first_known_value_wins_even_if_zero_or_false(given_facts: list[ProcessFacts]) -> None:
    combined = combine([Evidence(str(at), Facts(process=fact)) for at, fact in enumerate(given_facts)]).facts.process
    for name in ("restarts", "leader"):
        assert getattr(combined, name) == next(
            (value for fact in given_facts if (value := getattr(fact, name)) is not None), None
        )
