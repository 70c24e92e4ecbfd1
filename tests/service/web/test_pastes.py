import json
import os
import signal
import subprocess
import sys
import tempfile

import pytest

from advisor.analysis import Options, make_report
from advisor.analysis.inputs.source_opening import open_source
from advisor.report.rendering.json_report import render_json
from advisor.service.state.paste_runner import MAX_PASTE_BYTES, PasteRunner
from advisor.sources.forms import FileSpec
from advisor.sources.specs import SourceSpec
from fakes.service.running_service import World
from fakes.waiting import until
from tests.service.web.ray_objects import PASTE, make_chain, make_object_world
from tests.support import skip_unless_linux


@pytest.fixture
def scratch(tmp_path, monkeypatch):
    """The temporary folder of the service and its processes."""
    folder = tmp_path / "scratch"
    folder.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    monkeypatch.setenv("TMPDIR", str(folder))
    return folder


def post_box(world, text, **fields):
    return world.client().post("/objects", data={"q": text, **fields})


@pytest.mark.process_coverage
@pytest.mark.long
def test_api_answers_as_the_command_and_stores_nothing(tmp_path, scratch):
    world, file = World(), tmp_path / "pasted text"
    file.write_text(PASTE)
    expected = json.loads(render_json(make_report(open_source(SourceSpec(files=(FileSpec(file),))), Options())))
    answer = world.client().post("/api/v1/analyze", data=PASTE, content_type="application/x-www-form-urlencoded")
    assert [answer.json[key] for key in ("verdict", "advice")] == [expected["verdict"], expected["advice"]]
    assert answer.json["reasons"][0]["kind"] == "image-pull-failed"
    assert answer.headers["Cache-Control"] == "no-store"
    assert (world.store.statuses(), list(scratch.iterdir())) == ([], [])


@pytest.mark.long
def test_box_analyses_a_paste_that_is_larger_than_other_requests():
    answer = post_box(World(), f"{PASTE}\r\n{' ' * 100_000}")
    assert answer.status_code == 200
    assert "image-pull-failed" in answer.text


@pytest.mark.parametrize(
    ("text", "query"),
    [("job-1\r\n", "q=job-1&"), ("unknown", "q=unknown&"), ("rayjob job-1", "q=rayjob+job-1&"), ("", "")],
)
def test_box_searches_for_a_word_or_a_line_that_objects_match(text, query):
    answer = post_box(make_object_world(a=[make_chain(1)]), text, namespace="team-1", reason="")
    assert (answer.status_code, answer.location) == (303, f"/objects?{query}namespace=team-1")


@pytest.mark.long
def test_text_without_evidence_is_refused_and_stays_in_the_box(scratch):
    answer = post_box(World(), "good morning\nto you")
    assert answer.status_code == 422
    assert "good morning\nto you</textarea>" in answer.text
    assert str(scratch) not in answer.text


def test_paste_over_the_size_limit_is_413():
    text = "x " * MAX_PASTE_BYTES
    for answer in (post_box(World(), text), World().client().post("/api/v1/analyze", data=text)):
        assert answer.status_code == 413
        assert "500 kB" in answer.text


def test_archive_is_not_unpacked():
    answer = World().client().post("/api/v1/analyze", data=b"\x1f\x8b\x08\x00\x00")
    assert answer.status_code == 422


@pytest.mark.long
def test_slow_analysis_is_killed_and_leaves_no_file_and_the_next_one_is_rate_limited(scratch):
    client = World(pastes=PasteRunner(seconds=0.0, per_minute=1)).client()
    late, refused = (client.post("/api/v1/analyze", data=PASTE) for _ in range(2))
    assert (late.status_code, list(scratch.iterdir())) == (422, [])
    assert "not finished" in late.text
    assert refused.status_code == 429
    assert int(refused.headers["Retry-After"]) > 0


KILLED = {
    "service": "import sys; from advisor.service.state.paste_runner import PasteRunner\n"
    "text = sys.stdin.read()\nwhile True: PasteRunner(seconds=600).analyse('reader', text)",
    "command": "import sys; from advisor.cli import main; main(['analyze', '-'])",
}


@pytest.mark.parametrize("program", KILLED)
@pytest.mark.long
def test_paste_does_not_survive_a_kill(scratch, program):
    skip_unless_linux()
    command = [sys.executable, "-c", KILLED[program]]
    own_prefix = str(scratch / "kuberay-advisor-")
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as process:
        try:
            process.stdin.write((f"{PASTE}\n" + "a line of no known form\n" * 15_000).encode())
            if program == "service":  # the command goes on waiting for the end of its input
                process.stdin.close()
            # Not any file will do: before the paste has one, `tempfile` writes and deletes a file to try the folder.
            until(lambda: any(names for path, _, names in os.walk(scratch) if path.startswith(own_prefix)))
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    assert [path for path in scratch.rglob("*") if path.is_file() and not path.is_symlink()] == []


def test_paste_from_another_site_is_forbidden():
    answer = World().client().post("/api/v1/analyze", data=PASTE, headers={"Origin": "https://other.example"})
    assert answer.status_code == 403
