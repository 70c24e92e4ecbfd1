"""Terms and headings as arguments of docs and explain."""

from pathlib import Path

import pytest

from advisor.cli import manual
from tests.support import run

Capture = pytest.CaptureFixture[str]
PAGES = {
    "concepts": "# Concepts\n\n## Glossary\n\n| Term | Meaning |\n| --- | --- |\n"
    "| [Queue wait](a.md#waits) | time until a [worker](a.md) takes it |\n| Burst, sweep | many objects |\n\n"
    "## Other\n\n| Name | Value |\n| --- | --- |\n| Tenant | no term |\n",
    "a": "# A\n\n## Login\n\nfirst\n\n## The watcher's login\n\nsecond\n\n## Limits\n\n```sh\n# comment\n```\n",
    "b": "# B\n\n## Login\n\nthird\n\n## Limits\n\n## The queue wait\n\nlong text\n",
    "c": "# C\n\n## Limits\n",
    "d": "# D\n\n## Limits\n",
}


@pytest.fixture(params=["docs", "explain"])
def command(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """Each of the two commands, with a small manual."""
    (tmp_path / "docs").mkdir()
    for name, text in PAGES.items():
        (tmp_path / "docs" / f"{name}.md").write_text(text, encoding="utf-8")
    monkeypatch.setattr(manual, "_PACKAGE", tmp_path)
    return request.param


@pytest.mark.parametrize(
    ("topic", "shown", "omitted"),
    [
        ("queue wait", ["time until a worker takes it", "docs b the-queue-wait"], "long text"),
        ("Queue-Waits", ["time until a worker takes it"], "many objects"),
        ("sweep", ["many objects"], "worker"),
        ("login", ["first", "third", "docs a login", "docs a the-watchers-login"], "second"),
        ("watcher's login", ["second"], "first"),
        ("limits", ["docs a limits", "docs d limits"], "## Limits"),
    ],
)
def test_topic_is_found(command: str, topic: str, shown: list[str], omitted: str, capsys: Capture) -> None:
    assert run(command, topic) == 0
    text = capsys.readouterr().out
    assert [part for part in shown if part not in text] == []
    assert omitted not in text


@pytest.mark.parametrize("topic", ["term", "tenant", "comment", "log", "", "---", "(", "s"])
def test_other_text_is_no_topic(command: str, topic: str, capsys: Capture) -> None:
    assert run(command, "--", topic) == 2
    assert capsys.readouterr().out == ""


@pytest.mark.parametrize("command", ["explain"], indirect=True)
@pytest.mark.parametrize(
    ("typo", "suggestion"),
    [("queue wiat", "queue-wait"), ("swep", "sweep"), ("limtis", "limits"), ("hot-kye", "hot-key")],
)
def test_typo_gets_a_suggestion_that_explain_knows(command: str, typo: str, suggestion: str, capsys: Capture) -> None:
    assert run(command, typo) == 2
    assert f" {suggestion}?" in capsys.readouterr().err
    assert run(command, suggestion) == 0


@pytest.mark.parametrize("command", ["explain"], indirect=True)
@pytest.mark.parametrize("word", ["comment", "tenant"])
def test_text_that_is_no_topic_is_not_suggested(command: str, word: str, capsys: Capture) -> None:
    assert run(command, f"{word}x") == 2
    assert f"{word}?" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("words", "start"),
    [
        (("explain", "operator delay"), "**Operator delay**: "),
        (("explain", "Hot key"), "# hot-key\n"),
        (("docs", "rbac"), "From `kuberay-advisor docs install "),
    ],
)
@pytest.mark.long
def test_the_manual_answers_first_questions(words: tuple[str, str], start: str, capsys: Capture) -> None:
    assert run(*words) == 0
    assert capsys.readouterr().out.startswith(start)
