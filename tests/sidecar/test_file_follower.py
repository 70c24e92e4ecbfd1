import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from advisor.sidecar.log.file_follower import FileFollower
from fakes.sidecar.log_writer import RotatingLog
from tests.support import skip_unless_linux


@pytest.fixture
def log(tmp_path: Path) -> Iterator[RotatingLog]:
    """A log whose file does not exist yet."""
    writer = RotatingLog(tmp_path / "operator.log")
    yield writer
    writer.close()


def make_follower(log: RotatingLog, *, from_start: bool = False, most_bytes: int = 1 << 20) -> FileFollower:
    return FileFollower(log.path, from_start=from_start, most_bytes=most_bytes)


def count_open_files() -> int:
    """Count open file descriptors, including the one used to list them."""
    skip_unless_linux()
    return len(list(Path("/proc/self/fd").iterdir()))


class TestStartPosition:
    def test_existing_file_is_followed_from_its_end(self, log: RotatingLog) -> None:
        log.write(b"old\n")
        follower = make_follower(log)
        assert follower.poll() == []
        log.write(b"new\n")
        assert follower.poll() == [b"new"]

    def test_partial_first_line_is_skipped(self, log: RotatingLog) -> None:
        log.write(b"be")
        follower = make_follower(log)
        assert follower.poll() == []
        log.write(b"gun\nwhole\n")
        assert follower.poll() == [b"whole"]
        assert follower.dropped_long_lines == 0

    def test_from_start_reads_current_file_but_no_backups(self, log: RotatingLog) -> None:
        log.write(b"oldest\n")
        log.rotate()
        log.write(b"old\n")
        follower = make_follower(log, from_start=True)
        assert follower.poll() == [b"old"]

    def test_file_created_later_is_read_from_its_start(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        assert follower.poll() == []
        assert follower.problem is not None
        assert "does not exist yet" in follower.problem
        log.write(b"first\n")
        assert follower.poll() == [b"first"]
        assert follower.problem is None

    def test_files_rotated_before_first_poll_are_read(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        for number in range(3):
            log.write(b"%d\n" % number)
            log.rotate()
        log.write(b"3\n")
        assert follower.poll() == [b"0", b"1", b"2", b"3"]


class TestLines:
    def test_partial_line_is_held_until_complete(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"ha")
        assert follower.poll() == []
        log.write(b"lf\nnext")
        assert follower.poll() == [b"half"]

    def test_a_line_that_is_too_long_is_dropped_and_counted(self, log: RotatingLog) -> None:
        follower = FileFollower(log.path, from_start=False, longest_line_bytes=10)
        follower.poll()
        log.write(b"a\n" + b"x" * 11 + b"\n" + b"y" * 10 + b"\n")
        assert follower.poll() == [b"a", b"y" * 10]
        log.write(b"z" * 8)
        follower.poll()
        log.write(b"z" * 8)
        follower.poll()
        log.write(b"z" * 8 + b"\nb\n")
        assert follower.poll() == [b"b"]
        assert follower.dropped_long_lines == 2

    def test_poll_is_limited_and_reports_the_backlog(self, log: RotatingLog) -> None:
        log.write(b"".join(b"%09d\n" % number for number in range(1000)))
        follower = make_follower(log, from_start=True, most_bytes=1000)
        assert len(follower.poll()) == 100
        assert follower.behind_bytes == 9000
        assert follower.bytes == 1000
        got = 100
        while lines := follower.poll():
            got += len(lines)
        assert got == 1000
        assert follower.behind_bytes == 0


class TestRotation:
    def test_rotated_file_is_finished_before_the_new_one(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"1\n")
        assert follower.poll() == [b"1"]
        log.write(b"2\n")
        log.rotate()
        log.write(b"3\n")
        assert follower.poll() == [b"2", b"3"]
        assert follower.rotations == 1

    def test_several_rotations_between_polls_lose_no_line(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"0\n")
        follower.poll()
        for number in range(1, 5):
            log.write(b"%d\n" % number)
            log.rotate()
        log.write(b"5\n")
        follower_lines = follower.poll()
        assert follower_lines == [b"1", b"2", b"3", b"4", b"5"]
        assert follower.rotations == 4

    def test_small_budget_over_rotations_loses_no_line(self, log: RotatingLog) -> None:
        follower = make_follower(log, most_bytes=4)
        follower.poll()
        got: list[bytes] = []
        for number in range(40):
            log.write(b"%d\n" % number)
            if number % 3 == 0:
                log.rotate()
            got += follower.poll()
        while lines := follower.poll():
            got += lines
        assert got == [b"%d" % number for number in range(40)]

    def test_missing_file_during_rotation_loses_no_line(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"1\n")
        follower.poll()
        log.rotate()
        log.write(b"2\n")
        assert follower.poll() == [b"2"]
        log.rotate()
        assert follower.poll() == []
        assert follower.poll() == []
        log.write(b"3\n")
        assert follower.poll() == [b"3"]

    def test_unterminated_line_of_rotated_file_is_returned(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"1\nlast")
        log.rotate()
        log.write(b"2\n")
        assert follower.poll() == [b"1", b"last", b"2"]

    def test_compressed_backups_are_read(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"0\n")
        follower.poll()
        for number in range(1, 4):
            log.write(b"%d\n" % number)
            log.rotate()
            log.compress()
        log.write(b"4\n")
        assert follower.poll() == [b"1", b"2", b"3", b"4"]
        assert follower.rotations == 3

    def test_a_compressed_file_is_read_in_parts(self, log: RotatingLog) -> None:
        follower = make_follower(log, most_bytes=10_000)
        follower.poll()
        for number in range(20_000):
            log.write(b"%09d\n" % number)
        log.rotate()
        log.compress()
        log.write(b"end\n")
        got = follower.poll()
        assert len(got) <= 1100
        assert follower.behind_bytes > 0
        while lines := follower.poll():
            got += lines
        assert got == [*(b"%09d" % number for number in range(20_000)), b"end"]

    def test_damaged_backup_does_not_stop_reading(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"1\n")
        log.rotate()
        log.compress()
        data = log.backups[-1].read_bytes()
        log.backups[-1].write_bytes(data[:-8] + b"\xff" * 8)
        log.write(b"2\n")
        assert follower.poll()[-1:] == [b"2"]

    def test_deleted_backup_does_not_stop_reading(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"1\n")
        follower.poll()
        log.write(b"2\n")
        log.rotate()
        log.write(b"3\n")
        log.rotate()
        log.write(b"4\n")
        for backup in log.backups:
            backup.unlink()
        assert follower.poll() == [b"2", b"4"]

    @pytest.mark.long
    def test_known_file_names_stay_bounded_over_many_rotations(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        got: list[bytes] = []
        for number in range(1200):
            log.write(b"%d\n" % number)
            got += follower.poll()
            log.rotate()
            if len(log.backups) > 3:
                log.backups.pop(0).unlink()
        got += follower.poll()
        assert got == [b"%d" % number for number in range(1200)]
        assert len(follower._known) <= 1001

    def test_backups_of_other_logs_are_ignored(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        other = "other-2026-08-21T09-14-00.009.log", "operator-2026-08-21T09-14-00.009.txt", "operator-x.log"
        for name in other:
            log.path.with_name(name).write_bytes(b"foreign\n")
        log.write(b"1\n")
        log.rotate()
        log.write(b"2\n")
        assert follower.poll() == [b"1", b"2"]


class TestTruncation:
    def test_an_emptied_file_is_read_from_its_start(self, log: RotatingLog) -> None:
        """As with copytruncate, where the writer appends."""
        log.path.write_bytes(b"1\n2\n")
        follower = make_follower(log, from_start=True)
        assert follower.poll() == [b"1", b"2"]
        log.path.write_bytes(b"3\n")
        assert follower.poll() == [b"3"]
        assert follower.truncations == 1

    def test_truncation_is_detected_after_regrowth(self, log: RotatingLog) -> None:
        log.path.write_bytes(b"1\n")
        follower = make_follower(log, from_start=True)
        follower.poll()
        log.path.write_bytes(b"2\n3\n4\n")
        assert follower.poll() == [b"2", b"3", b"4"]
        assert follower.truncations == 1

    @pytest.mark.parametrize("looks_between", [True, False])
    def test_hole_of_zeros_after_truncation_is_no_line(self, log: RotatingLog, looks_between: bool) -> None:
        """Lumberjack does not open its file for appending."""
        log.write(b"a line of some length\n" * 10_000)
        follower = make_follower(log, from_start=True, most_bytes=1 << 24)
        assert len(follower.poll()) == 10_000
        log.truncate()
        if looks_between:
            assert follower.poll() == []
        log.write(b"next\n")
        assert follower.poll() == [b"next"]
        assert follower.truncations >= 1

    def test_truncation_discards_the_partial_line(self, log: RotatingLog) -> None:
        log.path.write_bytes(b"1\nbeg")
        follower = make_follower(log, from_start=True)
        follower.poll()
        log.path.write_bytes(b"2\n")
        assert follower.poll() == [b"2"]


class TestDeletion:
    def test_a_deleted_file_is_read_on_until_another_comes(self, log: RotatingLog) -> None:
        follower = make_follower(log)
        follower.poll()
        log.write(b"1\n")
        follower.poll()
        log.path.unlink()
        log.write(b"2\n")
        assert follower.poll() == [b"2"]
        assert follower.problem is not None
        assert "was deleted" in follower.problem
        log.close()
        log.write(b"3\n")
        assert follower.poll() == [b"3"]
        assert follower.problem is None

    def test_folder_created_later_is_followed(self, tmp_path: Path) -> None:
        log = RotatingLog(tmp_path / "logs" / "operator.log")
        follower = make_follower(log)
        assert follower.poll() == []
        log.path.parent.mkdir()
        log.write(b"1\n")
        assert follower.poll() == [b"1"]
        log.close()

    def test_non_regular_file_is_reported_without_blocking(self, tmp_path: Path) -> None:
        path = tmp_path / "operator.log"
        os.mkfifo(path)
        follower = FileFollower(path, from_start=False)
        assert follower.poll() == []
        assert follower.problem is not None
        assert "not a regular file" in follower.problem


_UNPRIVILEGED = 65532
_AS_ANOTHER_USER = """
import os, sys
from pathlib import Path
from advisor.sidecar.log.file_follower import FileFollower
follower = FileFollower(Path(sys.argv[1]), from_start=True)
if os.geteuid() == 0:
    os.setgid(int(sys.argv[2])); os.setuid(int(sys.argv[2]))
assert follower.poll() == []
print(follower.problem, flush=True)
sys.stdin.readline()
print(follower.poll(), follower.problem, flush=True)
"""


@pytest.fixture
def open_folder() -> Iterator[Path]:
    """A folder that all users may enter, unlike pytest's temporary folders."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        yield folder


def test_an_unreadable_file_names_the_user_to_run_as(open_folder: Path) -> None:
    """Lumberjack creates its files with mode 0600."""
    path = open_folder / "operator.log"
    path.write_bytes(b"1\n")
    path.chmod(0o600 if os.geteuid() == 0 else 0)
    with subprocess.Popen(
        [sys.executable, "-c", _AS_ANOTHER_USER, str(path), str(_UNPRIVILEGED)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        problem = process.stdout.readline()
        assert f"belongs to UID {os.geteuid()}" in problem
        assert f"run this process as {os.geteuid()}" in problem
        path.chmod(0o644)
        process.stdin.write("\n")
        process.stdin.flush()
        assert process.stdout.readline() == "[b'1'] None\n"


def test_at_most_one_file_stays_open(log: RotatingLog) -> None:
    before = count_open_files()
    follower = make_follower(log, most_bytes=5)
    for number in range(50):
        log.write(b"%d\n" % number)
        log.rotate()
        if number % 2:
            log.compress()
        follower.poll()
        assert count_open_files() <= before + 1
    follower.close()
    log.close()
    assert count_open_files() == before
