import os
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial

import pytest

from advisor.sidecar.log.file_follower import Stop, StreamFollower, stdin_chunks
from fakes.waiting import HANG_SECONDS

Chunks = Callable[[Stop], Iterator[bytes | None]]


def make_stream(*pieces: bytes | None) -> Chunks:
    return lambda _stop: iter(pieces)


def drain(follower: StreamFollower, seconds: float = HANG_SECONDS) -> list[bytes]:
    """Read all lines until the stream ends."""
    lines: list[bytes] = []
    until = time.monotonic() + seconds
    while not follower.ended:
        assert time.monotonic() < until, "the stream does not end"
        lines += follower.poll()
        time.sleep(0.001)
    return lines


class TestLines:
    def test_chunks_are_joined_into_lines(self) -> None:
        follower = StreamFollower(make_stream(b"on", b"e\ntwo\nth", b"ree\nfour"))
        assert drain(follower) == [b"one", b"two", b"three", b"four"]
        assert follower.problem is None

    def test_reconnect_discards_the_partial_line(self) -> None:
        follower = StreamFollower(make_stream(b"one\ntw", None, b"two\n"))
        assert drain(follower) == [b"one", b"two"]

    def test_a_line_that_is_too_long_is_dropped_and_counted(self) -> None:
        follower = StreamFollower(make_stream(b"x" * 11, b"x\none\n"), longest_line_bytes=10)
        assert drain(follower) == [b"one"]
        assert follower.dropped_long_lines == 1

    def test_poll_is_limited_and_reports_the_backlog(self) -> None:
        follower = StreamFollower(make_stream(*[b"12345\n"] * 100), most_bytes=60)
        while follower.behind_bytes < 600:
            time.sleep(0.001)
        assert len(follower.poll()) == 10
        assert follower.behind_bytes == 540
        assert not follower.ended
        assert len(drain(follower)) == 90


class TestEnd:
    def test_an_empty_stream_ends(self) -> None:
        assert drain(StreamFollower(make_stream())) == []

    def test_stream_failure_is_reported_and_keeps_earlier_lines(self) -> None:
        def failing(_stop: Stop) -> Iterator[bytes]:
            yield b"one\n"
            raise ConnectionResetError("the peer went away")

        follower = StreamFollower(failing)
        assert drain(follower) == [b"one"]
        assert follower.problem == "ConnectionResetError: the peer went away"

    def test_closing_ends_a_reader_that_waits_for_room(self) -> None:
        before = threading.active_count()

        def endless(_stop: Stop) -> Iterator[bytes]:
            while True:
                yield b"x" * 1000 + b"\n"

        follower = StreamFollower(endless, waiting_bytes=10_000)
        while follower.behind_bytes < 10_000:
            time.sleep(0.001)
        follower.close()
        until = time.monotonic() + HANG_SECONDS
        while threading.active_count() > before:
            assert time.monotonic() < until, "the reading thread does not end"
            time.sleep(0.001)


def test_reading_stops_while_the_buffer_is_full() -> None:
    taken = 0

    def counted(_stop: Stop) -> Iterator[bytes]:
        nonlocal taken
        for _ in range(1000):
            taken += 1
            yield b"x" * 999 + b"\n"

    follower = StreamFollower(counted, waiting_bytes=10_000)
    while follower.behind_bytes < 10_000:
        time.sleep(0.001)
    time.sleep(0.05)
    assert taken <= 11
    assert len(drain(follower)) == 1000
    assert follower.behind_bytes == 0


class TestStandardInput:
    def test_a_pipe_is_read_to_its_end(self) -> None:
        reader, writer = os.pipe()
        follower = StreamFollower(partial(stdin_chunks, descriptor=reader))
        assert follower.poll() == []
        os.write(writer, b"one\ntwo")
        got: list[bytes] = []
        while not got:
            got = follower.poll()
        assert got == [b"one"]
        assert not follower.ended
        os.close(writer)
        assert drain(follower) == [b"two"]
        os.close(reader)

    def test_a_silent_pipe_can_be_closed(self) -> None:
        reader, writer = os.pipe()
        follower = StreamFollower(partial(stdin_chunks, descriptor=reader))
        follower.close()
        assert drain(follower) == []
        os.close(writer)
        os.close(reader)

    @pytest.mark.parametrize("size", [1, 1000, 1 << 20])
    def test_many_piped_lines_arrive_once_and_in_order(self, size: int) -> None:
        reader, writer = os.pipe()
        data = b"".join(b"%06d\n" % number for number in range(20_000))

        def write() -> None:
            with os.fdopen(writer, "wb", buffering=0) as pipe:
                for begin in range(0, 2000 if size == 1 else len(data), size):
                    pipe.write(data[begin : begin + size])

        thread = threading.Thread(target=write)
        thread.start()
        follower = StreamFollower(partial(stdin_chunks, descriptor=reader), most_bytes=5000, waiting_bytes=5000)
        lines = drain(follower)
        thread.join()
        os.close(reader)
        assert lines == data[: 2000 if size == 1 else None].rstrip(b"\n").split(b"\n")
