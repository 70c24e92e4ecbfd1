"""Checks the saved inputs of a case: its bug is named on the release that has it, and no bug on the other."""

import contextlib
import io
import json
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from advisor.advice.action import decide_action
from advisor.cli import main
from advisor.model.action import Situation
from advisor.model.reason import KnownBug
from advisor.model.report import Report
from advisor.report.summary.action_wording import describe_action
from lab.bugs.cases import CASES, INPUTS


def _analyse(path: Path) -> Report:
    with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.suppress(SystemExit):
        main(["analyze", str(path), "--output=json"])
    return msgspec.json.decode(output.getvalue(), type=Report)


def list_faults(name: str, release: str, out: Path, inputs: Sequence[str] = INPUTS) -> Iterator[str]:
    case, folder = CASES[name], out / f"{name}-{release}"
    has_bug = release == case.releases[0]
    for source in inputs:
        if source == "why":
            answer = json.loads((folder / "why.json").read_bytes())
            bugs = msgspec.convert(answer.get("known_bugs", ()), tuple[KnownBug, ...])
        else:
            report = _analyse(folder / ("recording" if source == "cluster" else "paste.txt.gz"))
            bugs, step = report.known_bugs, describe_action(report)
            action = decide_action(report)
            is_fix_of_cause = action.situation is Situation.STATED_FAILURE and not report.reasons[0].is_vague
            needs_no_tuning = action.is_beyond_settings or (is_fix_of_cause and not action.changes_settings)
            if bugs and not step.text.startswith("Upgrade KubeRay") and not needs_no_tuning:
                yield f"{source}: the next step is {step.text!r}"
        links = [bug.link for bug in bugs]
        allowed = [[case.bug.link], *([] if source in case.inputs else [[]])] if has_bug else [[]]
        if links not in allowed:
            yield f"{source}: names {', '.join(link.rpartition('/')[2] for link in links) or 'no bug'}"
