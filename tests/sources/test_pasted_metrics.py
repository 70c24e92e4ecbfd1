import random
from pathlib import Path
from typing import Final

import pytest

from advisor.errors import InputFormatError
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.pasted_metrics import PastedScrape, has_sample_times, read_pasted_metrics
from tests.messages import Mentions
from tests.pastes import EXAMPLE, list_scrape_times, paste

BUSY: Final = paste(list_scrape_times()[8])
LATER: Final = paste(list_scrape_times()[12])
HEADERS: Final = "HTTP/1.1 200 OK\nContent-Type: text/plain; version=0.0.4\nDate: Thu, 24 Dec 2026 18:30:05 GMT\n\n"


def read(folder: Path, text: str | bytes) -> tuple[list[PastedScrape], list[str]]:
    """Return the text's scrapes and note messages."""
    path = folder / "metrics.txt"
    path.write_bytes(text if isinstance(text, bytes) else text.encode())
    scrapes, notes = read_pasted_metrics(path, SELECTION)
    return scrapes, [note.message for note in notes]


def figures(scrape: PastedScrape) -> dict[object, float]:
    """Return values by series."""
    return {sample[:2]: sample.value for sample in scrape.samples}


def wanted(folder: Path, text: str) -> dict[object, float]:
    """Return the figures of a text with one scrape and no notes."""
    ((scrape,), notes) = read(folder, text)
    assert notes == []
    return figures(scrape)


@pytest.mark.parametrize(
    "pasted",
    [
        BUSY.replace("\n", "\r\n"),
        BUSY.encode("utf-16"),
        "".join(f"    {line}\n" for line in BUSY.splitlines()),
        "".join(f"> {line}\n" for line in BUSY.splitlines()),
        BUSY.replace('"', "\u201d"),
        BUSY.replace('"', "&quot;"),
        BUSY.rstrip("\n"),
    ],
    ids=["windows", "powershell", "indented", "quoted", "typographic", "web page", "no last line end"],
)
def test_reformatted_paste_gives_the_same_figures(pasted: str | bytes, tmp_path: Path) -> None:
    ((scrape,), notes) = read(tmp_path, pasted)
    assert figures(scrape) == wanted(tmp_path, BUSY)
    assert notes == []


def test_text_around_a_scrape_is_skipped_and_counted(tmp_path: Path) -> None:
    text = (
        f"Hi, here it is:\n```\n$ kubectl exec deploy/kuberay-operator -- curl -si :8080/metrics\n{HEADERS}{BUSY}```\n"
    )
    ((scrape,), notes) = read(tmp_path, text)
    assert figures(scrape) == wanted(tmp_path, BUSY)
    assert notes == [Mentions("skipped ... 7 ... line 1")]
    assert scrape.answered == 1798137005.0


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.long_except("5")
def test_noise_between_lines_changes_no_figure(tmp_path: Path, seed: int) -> None:
    chance = random.Random(seed)
    noise = ("", "# a comment", "user@host:~$ ", "(END)", "  % Total    % Received", "-- more --")
    lines = [part for line in BUSY.splitlines() for part in (*chance.sample(noise, chance.randrange(2)), line)]
    ((scrape,), _) = read(tmp_path, "\n".join(lines))
    assert figures(scrape) == wanted(tmp_path, BUSY)


def test_repeated_series_starts_a_new_scrape(tmp_path: Path) -> None:
    lines = BUSY.splitlines(keepends=True)
    first, second = read(tmp_path, "".join(lines[len(lines) // 2 :]) + LATER)[0]
    assert figures(second) == wanted(tmp_path, LATER)
    assert 0 < len(first.samples) < len(second.samples)
    whole = wanted(tmp_path, BUSY)
    queue = {series: value for series, value in figures(first).items() if "workqueue" in str(series)}
    assert queue.items() <= whole.items()
    assert queue


def test_reordered_pieces_form_one_scrape(tmp_path: Path) -> None:
    lines = BUSY.splitlines(keepends=True)
    half = len(lines) // 2
    (scrape,) = read(tmp_path, "".join((*lines[half:], "and before that\n", *lines[:half])))[0]
    assert figures(scrape) == wanted(tmp_path, BUSY)


@pytest.mark.parametrize("text", ["", "nothing here\n", "go_goroutines 5\n", "<html><body>403</body></html>\n"])
def test_paste_without_operator_metrics_suggests_curl(text: str, tmp_path: Path) -> None:
    with pytest.raises(InputFormatError) as caught:
        read(tmp_path, text)
    assert "metrics.txt" in str(caught.value.where)
    assert "curl" in str(caught.value.hint)


def test_sample_times_distinguish_recording_from_paste(tmp_path: Path) -> None:
    pasted, letter = tmp_path / "pasted", tmp_path / "letter"
    pasted.write_text(f"$ curl :8080/metrics\n{BUSY}", encoding="utf-8")
    letter.write_text("Dear operator,\n", encoding="utf-8")
    assert [has_sample_times(path) for path in (EXAMPLE, pasted, letter)] == [True, False, None]


def test_date_header_keeps_its_time_zone(tmp_path):
    (scrape,), _ = read(tmp_path, HEADERS.replace("18:30:05 GMT", "20:30:05 +0200") + BUSY)
    assert scrape.answered == 1798137005.0


def test_date_outside_of_the_calendar_is_ignored(tmp_path):
    (scrape,), _ = read(tmp_path, HEADERS.replace("2026", "9" * 20) + BUSY)
    assert scrape.answered is None
