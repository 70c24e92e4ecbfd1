import gzip
import json
from pathlib import Path

import pytest

from advisor._legacy.loading import read_log_excerpt
from advisor.errors import InputFormatError
from advisor.model.inputs.facts import ClientFacts, Facts
from advisor.sources.logs.log_excerpt import LogExcerpt
from advisor.sources.pastes.reader import PasteReader

KLOG = (
    "I1224 12:{minute:02}:01.123456       1 request.go:697] Waited for {wait} due to client-side throttling, "
    "not priority and fairness, request: GET:https://10.0.0.1:443/api/v1/pods"
)
BEFORE = "Waited before sending request"
WHY = "client-side throttling, not priority and fairness"


def read(folder: Path, text: str) -> LogExcerpt:
    path = folder / "operator.log"
    path.write_text(text, encoding="utf-8")
    return PasteReader().read(path)


@pytest.mark.parametrize(
    "line",
    [
        KLOG.format(minute=0, wait="17.2s"),
        "Waited for 17.2s due to client-side throttling",
        "> and then it says: 'Waited for 17.2s due to client-side throttling, not priority and fairness'",
        f'{{"level":"info","ts":"2026-01-01T00:00:01.000Z","msg":"{BEFORE}","delay":"17.2s","reason":"{WHY}","verb":"GET"}}',
        f'2026-01-01T00:00:01Z\tINFO\t{BEFORE}\t{{"delay": "17.2s", "reason": "{WHY}"}}',
        json.dumps({"log": json.dumps({"msg": BEFORE, "delay": "17.2s", "reason": WHY})}),
        f'level=info msg="{BEFORE}" delay=17.2s reason="{WHY}"',
    ],
    ids=["klog", "text alone", "quoted", "json", "console", "docker", "logfmt"],
)
def test_one_throttling_line_is_evidence(line: str, tmp_path: Path) -> None:
    assert read(tmp_path, line).facts == Facts(
        client=ClientFacts(limiter_wait_seconds_max=17.2, throttle_lines_per_hour=1.0)
    )


def test_throttling_lines_are_counted_per_hour(tmp_path: Path) -> None:
    lines = [KLOG.format(minute=minute, wait="1m2s") for minute in range(30)]
    assert read(tmp_path, "\n".join(lines)).facts.client.throttle_lines_per_hour == pytest.approx(61.7, rel=0.01)
    later = [line.replace(" 12:", " 15:") for line in lines]
    client = read(tmp_path, "\n".join((*lines, *later))).facts.client
    assert client.throttle_lines_per_hour == pytest.approx(60 / 3.48, rel=0.01)
    assert client.limiter_wait_seconds_max == 62.0


@pytest.mark.long
def test_full_log_gives_controller_facts(data: Path, tmp_path: Path) -> None:
    path = tmp_path / "operator.log"
    path.write_bytes(gzip.decompress((data / "recordings" / "verbose-log" / "operator.stdout.log.gz").read_bytes()))
    excerpt = PasteReader().read(path)
    assert excerpt.lines > 1000
    assert set(excerpt.facts.controllers) >= {"raycluster"}


def test_text_without_anything_known_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(InputFormatError) as caught:
        read(tmp_path, "Hello\nworld\n")
    assert "docs analyze" in str(caught.value.hint)


def test_two_lines_of_one_lease_loss_count_once(tmp_path: Path) -> None:
    renew = "I1224 12:00:02.000000       1 leaderelection.go:283] failed to renew lease ray/leader: timed out"
    lost = '2026-12-24T12:00:02.000Z\tERROR\tsetup\tproblem running manager\t{"error": "leader election lost"}'
    assert read(tmp_path, f"{renew}\n{lost}\n" * 2).facts.process.lease_errors_per_hour == 2.0


def test_klog_lines_among_dated_ones_give_no_span_since_1970(tmp_path: Path) -> None:
    lost = '2026-12-24T12:00:02.000Z\tERROR\tsetup\tproblem running manager\t{"error": "leader election lost"}'
    facts = read(tmp_path, f"{KLOG.format(minute=0, wait='2s')}\n{lost}").facts
    assert (facts.client.throttle_lines_per_hour, facts.process.lease_errors_per_hour) == (1.0, 1.0)


def test_reader_of_earlier_releases_still_demands_a_figure(tmp_path: Path) -> None:
    path = tmp_path / "operator.log"
    path.write_text(KLOG.format(minute=0, wait="2s"))
    assert read_log_excerpt(path).facts.client.limiter_wait_seconds_max == 2.0
    path.write_text('{"level":"info","ts":"2026-01-01T00:00:00Z","msg":"hello"}')
    with pytest.raises(InputFormatError):
        read_log_excerpt(path)
