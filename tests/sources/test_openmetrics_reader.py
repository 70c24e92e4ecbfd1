import gzip
import math
import zlib
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from advisor.errors import InputFormatError
from advisor.model.inputs.source_data import Selection, SeriesStore
from advisor.sources.metrics import openmetrics_reader
from advisor.sources.metrics.openmetrics_reader import parse_series_key, read_openmetrics
from advisor.sources.text.text_stream import LineReader
from tests.messages import Mentions

SELECTION: Final = Selection(names=frozenset({"up", "depth", "wait_bucket"}), aggregated={"info": ("kind",)})
END_IS_MISSING: Final = Mentions("# EOF ... missing")
Labels = frozenset[tuple[str, str]]


def read(folder: Path, content: bytes | str, selection: Selection = SELECTION) -> tuple[SeriesStore, list[str]]:
    """Read the content as a file; return its series and note messages."""
    path = folder / "metrics.om"
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    store, notes = read_openmetrics(path, selection)
    assert {note.where for note in notes} <= {"metrics.om"}
    return store, [note.message for note in notes]


def samples(store: SeriesStore, name: str) -> dict[Labels, list[tuple[float, float]]]:
    """Times and values by labels."""
    found = {
        frozenset(series.labels.items()): list(zip(series.times, series.values, strict=True))
        for series in store.get(name)
    }
    assert len(found) == len(store.get(name))
    return found


def get_values(store: SeriesStore, name: str) -> list[tuple[float, float]]:
    """Times and values of the only series of the name."""
    (found,) = samples(store, name).values()
    return found


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder that Hypothesis examples share and overwrite."""
    return tmp_path_factory.mktemp("openmetrics")


def escaped(value: str) -> str:
    """Escape a label value for OpenMetrics."""
    return value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


label_names = st.from_regex(r"[a-zA-Z_][a-zA-Z0-9_]{0,8}", fullmatch=True)
# Line feeds are escaped, so a carriage return in a value never forms a CRLF line ending.
label_values = st.text(st.characters(codec="utf-8")) | st.text(st.sampled_from('\\"n{},= #\n'))
label_sets = st.dictionaries(label_names, label_values, max_size=4)


class TestSeriesKey:
    @given(name=st.from_regex(r"[a-zA-Z_:][a-zA-Z0-9_:]{0,20}", fullmatch=True), labels=label_sets)
    def test_any_label_value_round_trips(self, name: str, labels: dict[str, str]) -> None:
        text = ",".join(f'{label}="{escaped(value)}"' for label, value in labels.items())
        assert parse_series_key(f"{name}{{{text}}}") == (name, labels)

    @pytest.mark.parametrize(
        ("key", "labels"),
        [
            ("up", {}),
            ("up{}", {}),
            ("up{ }", {}),
            ('up {a="1"}', {"a": "1"}),
            ('up{a="1",}', {"a": "1"}),
            ('up{ a = "1" , b="2" , }', {"a": "1", "b": "2"}),
            (r'up{a="\x"}', {"a": r"\x"}),
        ],
    )
    def test_lenient_series_keys_are_accepted(self, key: str, labels: dict[str, str]) -> None:
        assert parse_series_key(key) == ("up", labels)

    @pytest.mark.parametrize(
        "key",
        [
            "",
            "0up",
            "up{",
            'up{a="1"',
            'up{a="1}',
            "up{a=1}",
            'up{="1"}',
            'up{a="1"b="2"}',
            'up{a="1",,b="2"}',
            'up{a="1",a="2"}',
            'up{a-b="1"}',
            'up{a="1"} {b="2"}',
        ],
    )
    def test_malformed_series_key_gives_none(self, key: str) -> None:
        assert parse_series_key(key) is None


class TestSelection:
    def test_selected_series_are_kept_with_all_labels(self, tmp_path: Path) -> None:
        store, notes = read(
            tmp_path,
            "# TYPE depth gauge\n"
            'depth{a="1",b="2"} 3 10.5\n'
            'depth{b="2",a="1"} 4 12.5\n'
            'depth{a="1"} 5 10.5\n'
            'go_threads{a="1"} 7 10.5\n'
            'go_threads{a="1"} 7 12.5\n'
            "up 1 10.5\n"
            "# EOF\n",
        )
        assert samples(store, "depth") == {
            frozenset({("a", "1"), ("b", "2")}): [(10.5, 3.0), (12.5, 4.0)],
            frozenset({("a", "1")}): [(10.5, 5.0)],
        }
        assert samples(store, "up") == {frozenset(): [(10.5, 1.0)]}
        assert store.names() == {"depth", "up"}
        assert store.origin == "metrics.om"
        assert notes == []

    def test_per_object_series_are_summed(self, tmp_path: Path) -> None:
        store, _ = read(
            tmp_path,
            'info{kind="job",name="a"} 1 20\ninfo{kind="job",name="a"} 1 10\n'
            'info{kind="job",name="b"} 1 10\ninfo{kind="job",name="c"} NaN 10\ninfo{name="d"} 1 10\n# EOF\n',
        )
        assert samples(store, "info") == {
            frozenset({("kind", "job")}): [(10.0, 2.0), (20.0, 1.0)],
            frozenset({("kind", "")}): [(10.0, 1.0)],
        }

    def test_non_finite_values_are_dropped(self, tmp_path: Path) -> None:
        store, notes = read(tmp_path, "up NaN 10\nup 1 20\nup +Inf 30\nup -Inf 40\nup 2 50\ndepth NaN 10\n# EOF\n")
        assert get_values(store, "up") == [(20.0, 1.0), (50.0, 2.0)]
        assert store.names() == {"up"}
        assert notes == []

    def test_samples_are_sorted_and_last_duplicate_wins(self, tmp_path: Path) -> None:
        store, notes = read(tmp_path, "up 3 30\nup 1 10\nup 2 20\nup 4 10\n# EOF\n")
        assert get_values(store, "up") == [(10.0, 4.0), (20.0, 2.0), (30.0, 3.0)]
        assert notes == []

    def test_overlapping_exports_are_not_summed_twice(self, tmp_path: Path) -> None:
        part = 'info{kind="job",name="a"} 1 10\ninfo{kind="job",name="a"} 1 20\ninfo{kind="job",name="b"} 1 20\n'
        store, notes = read(tmp_path, part + part + "# EOF\n")
        assert get_values(store, "info") == [(10.0, 1.0), (20.0, 2.0)]
        assert notes == []

    def test_exemplars_are_ignored(self, tmp_path: Path) -> None:
        store, notes = read(
            tmp_path,
            'wait_bucket{le="1"} 1 10 # {trace_id="a b"} 0.5 9.5\n'
            'wait_bucket{le="1"} 2 20\n'
            'wait_bucket{le="1"} 3 30 # {trace_id="} 1 2"} 0.5\n'
            'wait_bucket{le="1"} 4 40 # {} 0.5 39.5\n'
            'up 1 10 # {trace_id="a"} 0.5 9.5\n'
            'go_total 1 10 # {trace_id="a"} 0.5 9.5\n'
            "# EOF\n",
        )
        assert get_values(store, "wait_bucket") == [(10.0, 1.0), (20.0, 2.0), (30.0, 3.0), (40.0, 4.0)]
        assert get_values(store, "up") == [(10.0, 1.0)]
        assert notes == []

    def test_label_values_may_contain_syntax_characters(self, tmp_path: Path) -> None:
        values = ["a b", "a,b", "}", "{", '"', "\n", "\\", " # ", "} 5 6", " 1 2", "a # {b} 1 2"]
        lines = [f'up{{v="{escaped(value)}"}} {number} 10\n' for number, value in enumerate(values)]
        store, notes = read(tmp_path, "".join(lines) + "# EOF\n")
        assert samples(store, "up") == {
            frozenset({("v", value)}): [(10.0, float(number))] for number, value in enumerate(values)
        }
        assert notes == []

    @given(label_sets, st.floats(allow_nan=False, allow_infinity=False), st.integers(0, 10**12).map(lambda n: n / 1e3))
    def test_any_sample_round_trips(self, folder: Path, labels: dict[str, str], value: float, time: float) -> None:
        text = ",".join(f'{label}="{escaped(content)}"' for label, content in labels.items())
        lines = f"up{{{text}}} {value!r} {time!r}\nup{{{text}}} {value!r} {time + 1!r}\n# EOF\n"
        store, notes = read(folder, lines)
        assert samples(store, "up") == {frozenset(labels.items()): [(time, value), (time + 1, value)]}
        assert notes == []

    def test_prometheus_text_format_is_read(self, tmp_path: Path) -> None:
        store, notes = read(
            tmp_path, '# HELP up x\r\n\r\n  up{a="1"}\t1   1795980721545\r\nup{a="1"}  0\t1795980723545  \r\n'
        )
        assert get_values(store, "up") == [(1795980721.545, 1.0), (1795980723.545, 0.0)]
        assert notes == []

    @pytest.mark.long
    def test_more_timestamps_than_the_cache_holds_are_read(self, tmp_path: Path) -> None:
        count = 100_000
        store, notes = read(tmp_path, "".join(f"up 1 {number}\n" for number in range(count)) + "# EOF\n")
        assert get_values(store, "up") == [(float(number), 1.0) for number in range(count)]
        assert notes == []


class TestNotes:
    def test_malformed_lines_are_counted_with_first_line_number(self, tmp_path: Path) -> None:
        store, notes = read(
            tmp_path,
            "# TYPE up gauge\n\nup 1 10\n"
            'up{a="1" 2 10\n'  # line 4
            'up{a="1" 2 20\n'
            'up{a="1",a="2"} 2 10\n'
            "up x 10\nup 1 x\nup 1 NaN\nup 1 +Inf\nup\nup 1 20 30\n\0\xff\n"
            "up 3 20\n# EOF\n",
        )
        assert get_values(store, "up") == [(10.0, 1.0), (20.0, 3.0)]
        assert notes == [Mentions("malformed ... 10 ... line 4")]

    def test_samples_without_timestamp_are_skipped_and_noted(self, tmp_path: Path) -> None:
        store, notes = read(tmp_path, 'up 1 10\nup 1\nup{a="b c"} 1\nup{a="b 7"} 1\nup 2 20\n# EOF\n')
        assert get_values(store, "up") == [(10.0, 1.0), (20.0, 2.0)]
        assert notes == [Mentions("timestamp ... 3 ... line 2")]

    def test_missing_eof_marker_is_noted(self, tmp_path: Path) -> None:
        assert read(tmp_path, "up 1 10\n")[1] == [END_IS_MISSING]
        assert read(tmp_path, "up 1 10\n# EOF\nup 1 20\n")[1] == [END_IS_MISSING]
        for ending in ("# EOF\n", "# EOF", "# EOF\n\n# by hand\n", "# EOF\r\n"):
            assert read(tmp_path, "up 1 10\n" + ending)[1] == []

    def test_missing_eof_is_not_noted_beside_other_problems(self, tmp_path: Path) -> None:
        assert read(tmp_path, "up 1 10\nup 1\n")[1] == [Mentions("timestamp ... 1 ... line 2")]

    def test_concatenated_files_are_read_past_eof(self, tmp_path: Path) -> None:
        content = gzip.compress(b"up 1 10\n# EOF\n") + gzip.compress(b"up 2 20\n# EOF\n")
        store, notes = read(tmp_path, content)
        assert get_values(store, "up") == [(10.0, 1.0), (20.0, 2.0)]
        assert notes == []

    @pytest.mark.parametrize("rest", ["up 2 17959", "up", "# E", '# TYPE "'])
    def test_unfinished_last_line_is_dropped(self, tmp_path: Path, rest: str) -> None:
        """Its number may have lost digits."""
        store, notes = read(tmp_path, f"up 1 10\n\n{rest}")
        assert get_values(store, "up") == [(10.0, 1.0)]
        assert notes == [Mentions("cut off ... line 3")]

    def test_samples_before_gzip_damage_are_kept(self, tmp_path: Path) -> None:
        content = gzip.compress(b"".join(b"up %d %d\n" % (number, number) for number in range(1, 1000)))
        store, (note,) = read(tmp_path, content + content[:15] + b"\xff" * 100)
        assert len(get_values(store, "up")) == 999
        assert note.startswith("damaged after line 999: ")
        assert note.endswith("; everything before was kept")

    @given(data=st.data())
    def test_truncated_gzip_gives_a_prefix_and_one_note(self, folder: Path, data: st.DataObject) -> None:
        times = range(1, 300)
        content = gzip.compress(b"".join(b"up %d %d\n" % (time, time) for time in times) + b"# EOF\n")
        cut = content[: data.draw(st.integers(2, len(content) - 1))]
        if b"\n" not in zlib.decompressobj(31).decompress(cut):
            with pytest.raises(InputFormatError, match=r"no sample.*cut off.*line 0"):
                read(folder, cut)
            return
        store, (note,) = read(folder, cut)
        found = get_values(store, "up")
        assert found == [(float(time), float(time)) for time in times[: len(found)]]
        assert note.startswith("cut off after line ")


class TestRejectedFiles:
    @pytest.mark.parametrize(
        ("content", "message"),
        [
            ("", "no sample"),
            ("\n\n# EOF\n", "no sample"),
            ('up 1\ngo_threads{a="b c"} 7\n', "timestamp.*: 2,.*line 1"),
            ("<html>\n<body>\n</html>\n", "malformed.*: 3,.*line 1"),
            ("up 1 179598", "no sample.*cut off.*line 1"),
        ],
    )
    def test_file_without_timestamped_samples_is_an_error(self, tmp_path: Path, content: str, message: str) -> None:
        with pytest.raises(InputFormatError, match=message) as caught:
            read(tmp_path, content)
        assert caught.value.where == "metrics.om"
        assert "Unix timestamp" in caught.value.hint

    def test_unrelated_metrics_give_no_series(self, tmp_path: Path) -> None:
        store, notes = read(tmp_path, "go_threads 1 10\ngo_threads 1 20\n# EOF\n")
        assert store.names() == frozenset()
        assert notes == []


def with_prometheus_client(lines: Iterable[bytes]) -> dict[str, dict[Labels, list[tuple[float, float]]]]:
    """Parse the lines with prometheus_client; return samples by name and labels.

    Comments are dropped, because it requires a histogram's samples in time order, not in series order.
    """
    text = "".join(f"{line.decode()}\n" for line in lines if not line.startswith(b"#"))
    found: dict[str, dict[Labels, list[tuple[float, float]]]] = {}
    for family in text_string_to_metric_families(text + "# EOF\n"):
        for sample in family.samples:
            assert sample.timestamp is not None
            if math.isfinite(sample.value):
                by_labels = found.setdefault(sample.name, {})
                by_labels.setdefault(frozenset(sample.labels.items()), []).append(
                    (float(sample.timestamp), float(sample.value))
                )
    return found


@pytest.mark.parametrize("recording", ["saturated-one-worker", "standby-replica"])
@pytest.mark.long
def test_a_real_recording_is_read_as_prometheus_client_reads_it(shared: Path, recording: str) -> None:
    path = shared / "recordings" / recording / "metrics.om.gz"
    wanted = with_prometheus_client(LineReader(path))
    store, notes = read_openmetrics(path, Selection(names=frozenset(wanted), aggregated={}))
    assert notes == ()
    assert len(wanted) > 30
    assert {name: samples(store, name) for name in store.names()} == wanted


def test_series_beyond_the_limit_are_skipped_and_counted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(openmetrics_reader, "MAX_SERIES", 3)
    lines = [f'depth{{name="n{number}"}} 1 {time}' for number in range(5) for time in (1, 2)]
    path = tmp_path / "many.om"
    path.write_text("\n".join([*lines, "# EOF", ""]), encoding="utf-8")
    store, notes = read_openmetrics(path, SELECTION)
    assert len(store.get("depth")) == 3
    assert [note.message for note in notes] == [Mentions("3 ... skipped: 4 ... line 7")]
