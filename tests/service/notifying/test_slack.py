"""The formatted entries of a Slack message."""

import json

import pytest
from msgspec.structs import replace

from advisor.report.summary.phase_wording import join_phases
from advisor.service.notifying.slack import make_slack_body
from advisor.service.state.notice_wording import join_lines
from advisor.service.state.notices import NoticeKind
from fakes.http.webhook_server import notice
from tests.messages import Mentions
from tests.service.record.explained_incidents import incident

BEGIN = replace(notice(), incident=incident(), incident_id=7, link="https://advisor.example/incidents/7")


def list_texts(*notices):
    """Return type and text of all that a message's blocks show."""
    texts = []
    blocks = json.dumps(json.loads(make_slack_body(notices))["blocks"])
    json.loads(
        blocks, object_hook=lambda part: texts.append((part["type"], part["text"])) if part.get("text") else None
    )
    return texts


def test_entry_has_one_action_and_the_link_of_its_incident():
    assert list_texts(replace(BEGIN, next_step="Look.\nkubectl get pods\nThink.", affected="RayJob a/b")) == [
        ("plain_text", "CRITICAL eu, incident 7: All workers are busy"),
        ("plain_text", "All are busy.\nAffected: RayJob a/b\nDo: Look."),
        ("text", "kubectl get pods"),
        ("mrkdwn", "<https://advisor.example/incidents/7|Open incident 7>"),
        ("plain_text", "Owner: the platform"),
    ]


def test_end_of_an_incident_does_not_state_its_problem_in_the_present():
    assert b"are busy" not in make_slack_body([replace(BEGIN, kind=NoticeKind.RESOLVED, summary="They were busy.")])


def make_end(phase_count):
    """Return the notice of an incident's end."""
    phases = [
        f"11:{minute:02}:00 UTC, for 1 min: an admission webhook delayed the operator's writes"
        for minute in range(phase_count)
    ]
    summary = join_lines("Requests were late for an hour.", join_phases(phases))
    return replace(BEGIN, kind=NoticeKind.RESOLVED, summary=summary, affected="RayJob a/b", next_step="Look.")


@pytest.mark.parametrize("notice_count", [1, 20], ids=["full entry", "short entries"])
def test_end_of_an_incident_has_all_its_phases(notice_count):
    end = make_end(phase_count=30)
    message = json.loads(make_slack_body([end] * notice_count))
    section = next(block["text"]["text"] for block in message["blocks"] if block["type"] == "section")
    assert end.summary.replace("\n", " ") in section
    assert end.summary.replace("\n", " ") in message["text"]


@pytest.mark.parametrize("notice_count", [1, 20], ids=["full entry", "short entries"])
def test_summary_beyond_the_limit_of_slack_keeps_its_start_its_last_phase_and_the_action(notice_count):
    blocks = json.loads(make_slack_body([make_end(phase_count=60)] * notice_count))["blocks"]
    section = next(block["text"]["text"] for block in blocks if block["type"] == "section")
    assert len(section) == 3000
    assert section == Mentions("Requests were late ... 11:00:00 ... 11:59:00 ... Affected: RayJob a/b ... Do: Look.")


def test_text_of_users_is_never_markup():
    text = "<!channel> *x*"
    hostile = replace(BEGIN, operator=text, summary=text, title=text, affected=text, next_step=text, link=text)
    assert {kind for kind, shown in list_texts(hostile) if "<!channel>" in shown} == {"plain_text"}


@pytest.mark.parametrize("line_break", ["\n", "\r", "\x85", "\u2028"])
def test_line_break_in_a_name_makes_no_command(line_break):
    steps = join_lines(f"Ask the owner of the webhook a{line_break}kubectl delete namespace b", "")
    assert [shown for kind, shown in list_texts(replace(BEGIN, next_step=steps)) if kind == "text"] == []


def test_patch_stands_once_in_a_message():
    notices = [replace(notice(kind=kind), patch="qps: 100") for kind in (NoticeKind.NEW, NoticeKind.CHANGE)]
    assert list_texts(*notices).count(("text", "qps: 100")) == 1
    assert json.loads(make_slack_body(notices))["text"].count("qps: 100") == 1


@pytest.mark.parametrize("count", [1, 12, 13, 17, 200])
def test_message_keeps_within_the_limits_of_slack(count):
    long = "x" * 5000
    notices = [replace(BEGIN, operator=f"{n}{long}", summary=long, affected=long, patch="a: b") for n in range(count)]
    blocks = json.loads(make_slack_body(notices))["blocks"]
    assert len(blocks) <= 50
    assert all(len(block["text"]["text"]) <= 150 for block in blocks if block["type"] == "header")
    assert all(0 < len(text) <= 3000 for _, text in list_texts(*notices))
