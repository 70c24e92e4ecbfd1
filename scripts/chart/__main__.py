"""Write the generated files of the Helm chart, or check them: ``python -m scripts.chart [--check]``.

Helm reads only files in the chart, so rules and dashboards are copied into it. The schema, the defaults of missing
keys and the README's table of values come from ``values.yaml`` and its comments.
"""

import argparse
import json
import re
import sys
from collections.abc import Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import Final

from scripts.chart.commented import CHART, Value, documented, read_values
from scripts.chart.schema import find_defaults, schema
from scripts.rules import ALERT_GROUPS, ALERTS, RECORDING_GROUPS
from scripts.rules.recording import FORMER_NAMES
from scripts.rules.rendering import GUIDE, Settings, dump, plain
from scripts.rules.symptoms import OF_NAMESPACE
from scripts.writing import write_files

_ROOT: Final = Path(__file__).resolve().parents[2]
_PLACEHOLDERS: Final = Settings(
    job="@OPERATOR_JOB@",
    container="@OPERATOR_CONTAINER@",
    advisor_job="@ADVISOR_JOB@",
    runbooks="@RUNBOOKS@",
    delay_seconds="@DELAY@",
    seconds_per_pod="@PER_POD@",
    ratio="@RATIO@",
    interval_seconds="@INTERVAL@",
)
_HEAD: Final = "# Written by `make chart` from scripts/rules; change those. The template replaces each @NAME@.\n"
_PLACE: Final = re.compile(r"(<!-- values -->\n).*(?=<!-- end of values -->)", re.DOTALL)


def files() -> Iterator[tuple[str, str]]:
    """Yield path below the chart and text of each file."""
    values = read_values()
    yield "files/rules.yaml", _rules()
    for path in sorted((_ROOT / "dashboards").glob("*.json")):
        yield f"files/dashboards/{path.name}", path.read_text(encoding="utf-8")
    yield "files/defaults.json", json.dumps(find_defaults(values), indent=1) + "\n"
    yield "values.schema.json", json.dumps(schema(values), indent=1) + "\n"
    yield "README.md", filled((CHART / "README.md").read_text(encoding="utf-8"), values)


def _rules() -> str:
    """Return the essential set and all rule groups; the chart adds their interval."""
    groups = (*RECORDING_GROUPS, *ALERT_GROUPS)
    body = plain(groups, _PLACEHOLDERS).partition("\n")[2]
    interval = f"    interval: {_PLACEHOLDERS.interval}\n"
    assert body.count(interval) == len(groups)
    severities = {name: alert.essential.value for name, alert in ALERTS.items() if alert.essential is not None}
    usual = Settings()
    head = {
        "guide": GUIDE,
        "essential": severities,
        "onlyInAll": [FORMER_NAMES],
        "ofNamespace": list(OF_NAMESPACE),
        "objective": {
            "delay": f"{usual.delay_seconds}s",
            "seconds_per_pod": usual.seconds_per_pod,
            "ratio": usual.ratio,
        },
    }
    return _HEAD + dump(head) + body.replace(interval, "")


def main(arguments: Sequence[str] | None = None) -> int:
    """Write or check all files; return 1 if ``--check`` finds a missing, stale or surplus file."""
    parser = argparse.ArgumentParser(description="Write the generated files of the Helm chart.")
    parser.add_argument("--check", action="store_true", help="change nothing; fail when something is stale")
    parser.add_argument("--out", type=Path, default=CHART, help="the chart's folder")
    options = parser.parse_args(arguments)
    wanted = dict(files())
    stale = write_files(wanted.items(), options.out, check=options.check)
    for path in sorted(options.out.glob("files/**/*")):
        name = path.relative_to(options.out).as_posix()
        if path.is_file() and name not in wanted:
            stale.append(name)
            if not options.check:
                path.unlink()
    for name in stale:
        sys.stderr.write(f"{name}: {'stale, run make chart' if options.check else 'written'}\n")
    return 1 if options.check and stale else 0


def filled(readme: str, values: list[Value]) -> str:
    """Return the README with a new table of values."""
    table = "\n".join(_tables(values))
    filled, count = _PLACE.subn(lambda match: f"{match[1]}\n{table}\n\n", readme)
    assert count == 1
    return filled


def _tables(values: list[Value]) -> Iterator[str]:
    comments = {value.path: value.comment for value in values}
    shown = documented(values)
    plain = [value for value in shown if len(value.path) == 1]
    yield from _table("General", "", plain)
    for section, members in groupby((value for value in shown if len(value.path) > 1), key=lambda value: value.path[0]):
        yield ""
        yield from _table(f"`{section}`", comments[(section,)], list(members))


def _table(title: str, comment: str, values: list[Value]) -> Iterator[str]:
    yield f"### {title}"
    yield ""
    if comment:
        yield comment
        yield ""
    yield "| value | default | description |"
    yield "| --- | --- | --- |"
    for value in values:
        yield f"| `{value.name}` | `{json.dumps(value.value)}` | {value.comment.replace('|', chr(92) + '|')} |"


if __name__ == "__main__":
    sys.exit(main())
