"""Read damaged copies of sample files; fail on any exception but an input error.

``python tests/sources/mutated_input.py SAMPLES SEED ROUNDS``.
"""

import sys
from collections.abc import Callable
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from advisor.errors import InputError
from advisor.model.inputs.ray_state import NodeGroup
from advisor.model.inputs.source_data import Selection
from advisor.reasons.demand import count_bundles, list_shortfalls, parse_requests
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.files.facts import read_facts
from advisor.sources.files.workload_file import read_workload
from advisor.sources.fleet_file import read_fleet
from advisor.sources.logs.ray.autoscaler_state import list_autoscaler_statements
from advisor.sources.logs.ray.error_lines import find_error, shorten_message
from advisor.sources.logs.ray.log_lines import parse_lines
from advisor.sources.metrics.exposition_parser import ExpositionParser, UnusableExpositionError
from advisor.sources.metrics.pasted_metrics import has_sample_times, read_pasted_metrics
from advisor.sources.pastes.reader import PasteReader
from advisor.sources.recordings.recording import RecordingSource

PIECES = (
    *(
        b"{",
        b"}",
        b"[",
        b"]",
        b'"',
        b"\\",
        b"\n",
        b"\r",
        b"\t",
        b" ",
        b",",
        b":",
        b"=",
        b"#",
        b"-",
        b"\0",
        b"\xff",
        b"\xa0",
    ),
    *(
        b"\x1f\x8b",
        b"PK\x03\x04",
        b"\xff\xfe",
        b"\xef\xbb\xbf",
        b"\xe2\x80\x9c",
        b"1e999",
        b"-1",
        b"NaN",
        b"null",
        b"off",
    ),
    *(b"9" * 400, b"{" * 3000, b'{"a":' * 3000, b"[" * 3000, b"&a", b"*a", b"<<", b"!!float", b"2026-13-45T99:99:99Z"),
    *(b'{"log":"', b'{"t":', b" stdout P ", b"\tINFO\t", b"I0829 12:00:01.123456 1 a.go:1] ", b"{__name__=", b"# EOF"),
)


def mutate(random: Random, samples: list[bytes]) -> bytes:
    """Return a sample with some parts removed, repeated, replaced or mixed with another sample."""
    data = random.choice(samples)
    for _ in range(random.choice((0, 1, 1, 2, 5, 20))):
        start = random.randrange(len(data) + 1)
        end = min(len(data), start + random.choice((0, 1, 3, 50, 500)))
        other = random.choice(samples)
        place = random.randrange(len(other) + 1)
        part = random.choice(
            (b"", data[start:end] * 2, random.choice(PIECES), random.randbytes(3), other[place : place + 200])
        )
        data = data[:start] + part + data[end:]
    return data


def read_recording(path: Path) -> None:
    """Read a file as the metrics, the log and the objects of a recording."""
    source = RecordingSource(path)
    source.setup()
    for read in (lambda: source.series(SELECTION), lambda: list(source.log()), lambda: list(source.changes())):
        try:
            read()
        except InputError:
            continue


def read_folder(path: Path) -> None:
    """Read a folder in which each file has the same content."""
    folder = path.parent / "folder"
    folder.mkdir(exist_ok=True)
    for name in ("metrics.om", "operator.log", "objects.jsonl", "setup.json"):
        (folder / name).write_bytes(path.read_bytes())
    read_recording(folder)


def read_scrape(path: Path) -> None:
    """Parse a file as a scrape response, in chunks."""
    parser = ExpositionParser(Selection(SELECTION.names, SELECTION.aggregated), "here")
    data = path.read_bytes()
    try:
        for start in range(0, len(data), 100):
            parser.feed(data[start : start + 100])
        parser.finish()
    except UnusableExpositionError:
        return


def read_pasted(path: Path) -> None:
    """Read a file as pasted metrics."""
    has_sample_times(path)
    read_pasted_metrics(path, SELECTION)


def read_paste(path: Path) -> None:
    """Read and evaluate a file as a log or kubectl output."""
    reader = PasteReader()
    reader.read(path)
    reader.finish()


def read_ray_text(path: Path) -> None:
    """Read a file as a container's log, a status message and the state of a scale-up."""
    text = path.read_bytes().decode("utf-8", "replace")
    lines = parse_lines(text.split("\n"))
    find_error(lines, has_failed=True)
    shorten_message(text)
    group = NodeGroup(name="gpu", resources=(("CPU", 1.0), ("GPU", 0.0)))
    for statement in list_autoscaler_statements(lines):
        for request in parse_requests(statement.message):
            str(request), list_shortfalls(group, request, ()), count_bundles(group, request, 2)


READERS: tuple[Callable[[Path], object], ...] = (
    *(read_facts, read_fleet, read_workload),
    *(read_recording, read_folder, read_paste, read_scrape, read_pasted, read_ray_text),
)


def main() -> None:
    """Run all readers over the damaged samples."""
    folder, seed, rounds = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
    samples = [path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file()]
    samples += (Path(__file__).parent / "pastes" / "examples.txt").read_bytes().split(b"\n=== ")[::2]
    samples += [path.read_bytes()[-8000:] for path in sorted(folder.parent.glob("field/ray/*/*.[lt][ox][gt]"))][::3]
    with TemporaryDirectory() as scratch:
        path = Path(scratch) / "sample"
        for number in range(seed, seed + rounds):
            path.write_bytes(mutate(Random(number), samples))
            for read in READERS:
                try:
                    read(path)
                except InputError:
                    continue
                except Exception as error:
                    name = getattr(read, "__name__", "")
                    raise AssertionError(f"seed {number}: {name} fails on {path.read_bytes()[:300]!r}") from error


if __name__ == "__main__":
    main()
