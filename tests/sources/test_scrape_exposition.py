import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.inputs.source_data import Selection
from advisor.sources.metrics import exposition_parser
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, Sample, UnusableExpositionError

SELECTION = Selection(names=frozenset({"a_total", "b"}), aggregated={"object_info": ("kind", "instance")})
HERE = ("instance", "here:1")


def parse(text: bytes, selection: Selection | None = SELECTION, piece: int = 1 << 16) -> Exposition:
    """Parse the text in chunks of ``piece`` bytes."""
    parser = ExpositionParser(selection, "here:1")
    for start in range(0, len(text), piece):
        parser.feed(text[start : start + piece])
    return parser.finish()


@pytest.mark.parametrize("piece", [1, 7, 1 << 16])
def test_both_formats_are_read(piece: int) -> None:
    text = (
        b"# HELP a_total Something.\n# TYPE a_total counter\n"
        b'a_total{x="1",y="\\"\\n"} 2 1600000000000\r\n'
        b'a_total{ x = "2" , }  3.5e2 # {trace="z"} 1 2\n'
        b"\n# TYPE b gauge\nb -1\nother 5\n# EOF\n"
    )
    found = parse(text, piece=piece)
    assert found.samples == [
        Sample("a_total", (HERE, ("x", "1"), ("y", '"\n')), 2.0),
        Sample("a_total", (HERE, ("x", "2")), 350.0),
        Sample("b", (HERE,), -1.0),
    ]
    assert found.types == {"a_total": "counter", "b": "gauge"}
    assert (found.malformed, found.ended) == (0, True)


def test_per_object_series_are_summed() -> None:
    text = b'object_info{kind="x",name="1"} 1\nobject_info{kind="x",name="2"} 1\nobject_info{name="3"} 1\n'
    assert parse(text).samples == [
        Sample("object_info", (HERE, ("kind", "x")), 2.0),
        Sample("object_info", (HERE,), 1.0),
    ]


def test_first_of_duplicate_series_wins() -> None:
    assert parse(b"b 1\nb 2\nobject_info 1\nobject_info 1\n").samples == [
        Sample("b", (HERE,), 1.0),
        Sample("object_info", (HERE,), 1.0),
    ]


def test_instance_label_becomes_exported_instance() -> None:
    assert parse(b'b{instance="x"} 1\n').samples == [Sample("b", (("exported_instance", "x"), HERE), 1.0)]


def test_without_a_selection_everything_is_kept() -> None:
    assert [sample.name for sample in parse(b"x 1\ny 2\n", None).samples] == ["x", "y"]


def test_values_that_are_not_finite_are_left_out() -> None:
    found = parse(b'b NaN\na_total +Inf\nb{x=""} -Inf\n')
    assert (found.samples, found.malformed) == ([], 0)


@pytest.mark.parametrize(
    "line", [b"b", b"b x", b"b 1_0", b'b{x="1} 1', b'b{x="1",x="2"} 1', b'b{__name__="c"} 1', b"b infinity", b"b 0x1"]
)
def test_malformed_lines_are_counted(line: bytes) -> None:
    found = parse(b"a_total 1\n" + line + b"\n")
    assert [sample.name for sample in found.samples] == ["a_total"]
    assert found.malformed == 1


@pytest.mark.parametrize("text", [b"", b"\n\n", b"# TYPE b gauge\n", b"<html>\n<body>\n", b"\x00\xff\xfe\n"])
def test_text_without_samples_is_refused(text: bytes) -> None:
    with pytest.raises(UnusableExpositionError, match="holds no sample"):
        parse(text)


def test_text_cut_within_a_line_is_refused() -> None:
    with pytest.raises(UnusableExpositionError, match="cut off"):
        parse(b"b 1\na_total 12")
    assert parse(b"b 1\n# EOF").ended
    assert not parse(b"b 1\n# EOF\nb 2\n").ended


def test_overlong_line_is_dropped_in_bounded_memory() -> None:
    parser = ExpositionParser(SELECTION, "here:1")
    parser.feed(b"a_total 1\n")
    for _ in range(64):
        parser.feed(b'b{x="' + b"y" * 16_384)
        assert len(parser._rest) < 300_000
    parser.feed(b'"} 1\n')
    assert [sample.name for sample in parser.finish().samples] == ["a_total"]


def test_too_many_samples_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exposition_parser, "_MAX_SAMPLES", 3)
    with pytest.raises(UnusableExpositionError, match="more than 3 samples"):
        parse(b"".join(b'b{x="%d"} 1\n' % number for number in range(4)))


def test_too_many_types_are_dropped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exposition_parser, "_MAX_TYPES", 1)
    assert parse(b"# TYPE a counter\n# TYPE b gauge\nb 1\n").types == {"a": "counter"}


@given(st.binary(max_size=400) | st.lists(st.sampled_from([b"b", b"{", b"}", b'"', b"\\", b" ", b"1", b"\n", b"#"])))
def test_any_bytes_are_parsed_or_refused(data: bytes | list[bytes]) -> None:
    text = data if isinstance(data, bytes) else b"".join(data)
    for selection in (SELECTION, None):
        try:
            parse(text, selection, 5)
        except UnusableExpositionError:
            continue


KEYS = [b"b", b'b{x="1 2"}', b"b{x}", b'object_info{name="1"}', b'object_info{name="2"}', b'other{x="1"}', b"other"]
ENDINGS = [b" 1", b" 2.5e3", b" NaN", b" 1_0", b" 1 1600000000", b"\t3", b"  4", b""]
LINES = st.lists(st.tuples(st.sampled_from(KEYS), st.sampled_from(ENDINGS)).map(b"".join))


@given(LINES, LINES, st.sampled_from([SELECTION, None]), st.sampled_from(["here:1", "there:1"]))
def test_known_series_do_not_change_the_result(
    earlier_lines: list[bytes], lines: list[bytes], earlier_selection: Selection | None, earlier_instance: str
) -> None:
    earlier = ExpositionParser(earlier_selection, earlier_instance)
    earlier.feed(b"\n".join([*earlier_lines, b""]))
    text = b"\n".join([*lines, b"a_total 1\n"])
    parser = ExpositionParser(SELECTION, "here:1", earlier.known)
    parser.feed(text)
    assert parser.finish() == parse(text)
