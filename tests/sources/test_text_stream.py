import gzip
import io
import sys
import zlib
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.sources.text import text_stream
from advisor.sources.text.text_stream import LineLimit, LineReader, copy_stream
from tests.messages import Mentions

TEXT = b"".join(b"line %d of a file that is not short\n" % number for number in range(400))
LINES = TEXT.split(b"\n")[:-1]


def reader(folder: Path, content: bytes, chunk_bytes: int = 1 << 18) -> LineReader:
    path = folder / "file"
    path.write_bytes(content)
    return LineReader(path, chunk_bytes=chunk_bytes)


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder that Hypothesis examples share and overwrite."""
    return tmp_path_factory.mktemp("textstream")


class TestWholeFiles:
    @pytest.mark.parametrize(
        "content", [TEXT, gzip.compress(TEXT), gzip.compress(TEXT[:500]) + gzip.compress(TEXT[500:])]
    )
    def test_plain_and_gzip_give_the_same_lines(self, tmp_path: Path, content: bytes) -> None:
        found = reader(tmp_path, content)
        assert list(found) == LINES
        assert (found.lines, found.problem, found.rest) == (len(LINES), None, b"")

    def test_file_with_too_many_lines_is_refused_early(self, tmp_path: Path) -> None:
        (tmp_path / "long").write_bytes(TEXT * 10)
        found = LineReader(tmp_path / "long", chunk_bytes=1000, limit=LineLimit(1000, "cut it"))
        with pytest.raises(InputFormatError, match="more than 1,000") as caught:
            list(found)
        assert (found.lines < 100, caught.value.hint) == (True, "cut it")
        assert len(list(LineReader(tmp_path / "long", limit=LineLimit(4000, "cut it")))) == 4000

    @pytest.mark.parametrize("content", [b"", gzip.compress(b"", mtime=0)])
    def test_an_empty_file_has_no_lines(self, tmp_path: Path, content: bytes) -> None:
        found = reader(tmp_path, content)
        assert list(found) == []
        assert (found.lines, found.problem, found.rest) == (0, None, b"")

    def test_lf_and_crlf_end_lines(self, tmp_path: Path) -> None:
        assert list(reader(tmp_path, b"a\r\nb\n\r\n\nc\rd\r\n")) == [b"a", b"b", b"", b"", b"c\rd"]

    def test_unterminated_last_line_is_returned_but_not_whole(self, tmp_path: Path) -> None:
        assert list(reader(tmp_path, b"a\nb")) == [b"a", b"b"]
        found = reader(tmp_path, b"a\nb")
        assert list(found.whole_lines()) == [b"a"]
        assert (found.lines, found.rest, found.problem) == (1, b"b", None)

    def test_zero_padding_after_gzip_is_ignored(self, tmp_path: Path) -> None:
        found = reader(tmp_path, gzip.compress(TEXT) + bytes(1000), chunk_bytes=100)
        assert list(found) == LINES
        assert found.problem is None

    @given(
        content=st.lists(st.sampled_from([b"a", b"bc", b"\n", b"\r\n", b"\r", b"x" * 40])).map(b"".join),
        chunk_bytes=st.integers(2, 50),
        packed=st.booleans(),
    )
    def test_chunk_size_does_not_change_the_lines(
        self, folder: Path, content: bytes, chunk_bytes: int, packed: bool
    ) -> None:
        whole = reader(folder, content)
        wanted = (list(whole), whole.lines, whole.rest)
        found = reader(folder, gzip.compress(content) if packed else content, chunk_bytes)
        assert (list(found), found.lines, found.rest) == wanted
        assert found.problem is None

    @pytest.mark.long
    def test_highly_compressed_file_is_read_in_small_chunks(self, tmp_path: Path) -> None:
        found = reader(tmp_path, gzip.compress(b"0123456\n" * 500_000), chunk_bytes=1000)
        assert sum(1 for _ in found) == 500_000


class TestDamagedFiles:
    def test_missing_file_is_named_in_the_error(self, tmp_path: Path) -> None:
        with pytest.raises(InputNotFoundError, match=r"gone.*No such file"):
            list(LineReader(tmp_path / "gone"))

    @given(data=st.data(), chunk_bytes=st.integers(50, 2000))
    def test_truncated_gzip_gives_all_remaining_lines(
        self, folder: Path, data: st.DataObject, chunk_bytes: int
    ) -> None:
        packed = gzip.compress(TEXT)
        cut = packed[: data.draw(st.integers(2, len(packed) - 1))]
        found = reader(folder, cut, chunk_bytes)
        left = zlib.decompressobj(31).decompress(cut)
        assert b"\n".join(found) == left.removesuffix(b"\n")
        assert TEXT.startswith(left)
        assert found.problem == Mentions(f"cut off ... line {left.count(10)} ... compressed")

    def test_lines_before_gzip_damage_are_kept(self, tmp_path: Path) -> None:
        intact = zlib.compressobj(9, zlib.DEFLATED, 31)
        front = intact.compress(TEXT) + intact.flush(zlib.Z_FULL_FLUSH)
        found = reader(tmp_path, front + b"\xff" * 500)
        assert list(found) == LINES
        assert found.problem is not None
        assert found.problem.startswith(f"damaged after line {len(LINES)}: ")

    def test_wrong_checksum_is_reported_and_loses_no_line(self, tmp_path: Path) -> None:
        packed = bytearray(gzip.compress(TEXT))
        packed[-8] ^= 1
        found = reader(tmp_path, bytes(packed))
        assert list(found) == LINES
        assert found.problem is not None
        assert "incorrect data check" in found.problem

    def test_trailing_garbage_after_gzip_is_reported(self, tmp_path: Path) -> None:
        found = reader(tmp_path, gzip.compress(TEXT) + b"not gzip")
        assert list(found) == LINES
        assert found.problem is not None
        assert found.problem.startswith(f"damaged after line {len(LINES)}: ")

    @pytest.mark.long
    def test_overlong_line_does_not_fill_the_memory(self, tmp_path: Path) -> None:
        found = reader(tmp_path, gzip.compress(b"a\n" + b"b" * (1 << 26) + b"\nc\n"))
        first, overlong, last = found
        assert (first, last) == (b"a", b"c")
        assert overlong.startswith(b"\0")
        assert len(overlong) < 1 << 26

    @pytest.mark.skipif(sys.platform != "linux", reason="needs a file that opens and cannot be read")
    def test_read_error_ends_the_file_with_a_problem(self) -> None:
        found = LineReader(Path("/proc/self/mem"))
        assert list(found) == []
        assert found.problem is not None
        assert found.problem == Mentions("cannot be read ... line 0")


class TestLimits:
    @pytest.mark.parametrize("pack", [bytes, gzip.compress])
    def test_one_line_too_many_is_refused_before_the_lines_are_parsed(self, tmp_path, pack):
        (tmp_path / "log").write_bytes(pack(b"".join(b"line %d\n" % number**5 for number in range(4000))))
        found = LineReader(tmp_path / "log", chunk_bytes=1000, limit=LineLimit(3999, "cut it"))
        with pytest.raises(InputFormatError, match="more than 3,999 lines"):
            list(found)
        assert found.lines < 2000

    def test_short_first_lines_do_not_refuse_a_file_within_the_limit(self, tmp_path):
        (tmp_path / "log").write_bytes(b"\n" * 1000 + TEXT)
        assert len(list(LineReader(tmp_path / "log", chunk_bytes=1000, limit=LineLimit(1400, "")))) == 1400

    @pytest.mark.parametrize("line", [b"\n", b" \r\n", b"x\n", b"\r"])
    def test_many_blank_lines_are_refused(self, tmp_path, monkeypatch, line):
        monkeypatch.setattr(text_stream, "MAX_BLANK_LINES", 100)
        assert list(reader(tmp_path, TEXT)) == LINES
        with pytest.raises(InputFormatError, match="blank"):
            list(reader(tmp_path, gzip.compress(line * 101)))

    @pytest.mark.parametrize("text", [b"x" * 5000, (b"x" * 500 + b"\n") * 10], ids=["one", "several"])
    def test_too_much_in_overlong_lines_is_refused(self, tmp_path, monkeypatch, text):
        monkeypatch.setattr(text_stream, "_LONGEST_LINE_BYTES", 100)
        monkeypatch.setattr(text_stream, "MAX_OVERLONG_BYTES", 1000)
        with pytest.raises(InputFormatError, match="overlong"):
            list(reader(tmp_path, gzip.compress(text), chunk_bytes=50))

    def test_pipe_is_copied_up_to_its_limit(self, tmp_path, monkeypatch):
        monkeypatch.setattr(text_stream, "MAX_PIPE_BYTES", len(TEXT))
        copy_stream(io.BytesIO(TEXT), tmp_path / "copy")
        assert (tmp_path / "copy").read_bytes() == TEXT
        with pytest.raises(InputFormatError, match="longer than"):
            copy_stream(io.BytesIO(TEXT + b"x"), tmp_path / "copy")
