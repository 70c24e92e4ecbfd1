"""Write the generated pages and the JSON Schemas, or check that they are up to date.

Run ``python -m scripts.generate_docs`` from the root of the repository; ``--check`` only fails on stale files.
"""

import argparse
import ast
import copy
import inspect
import math
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import click
import msgspec

from advisor.analysis import Options
from advisor.analysis.options import list_settings
from advisor.cli.commands import cli
from advisor.diagnosis.findings import RULES
from advisor.knowledge.metrics.catalogue import METRICS, render_markdown
from advisor.knowledge.profiles import PROFILES
from advisor.reasons.kinds import PAGES
from advisor.reasons.matching import list_patterns
from advisor.report.documents.reference_text import profile_row, render_finding_page
from advisor.sidecar.export.metric_families import EXPOSED, Exposed, Section
from scripts import conformance, diagrams, licences, schemas
from scripts.dashboards import page as dashboards
from scripts.rules import page as alerts
from scripts.writing import write_files

ROOT = Path(__file__).resolve().parent.parent
_REPORT_PAGE = ROOT / "docs" / "report.md"
_HELP_WIDTH = 100
_READ_LIKE_ANALYZE = ("mcp", "record", "whatif")
"""Commands that share many input options with `analyze`. The page describes those options only once."""
_COMMANDS_HEAD = """\
# Command line

This page has the options of every command, as `--help` shows them. See also the [exit codes](analyze.md#exit-codes)."""
_SIDECAR_HEAD = """\
# Watcher metrics

The [watcher](sidecar.md) exports these metrics. In the last column, c is the number of KubeRay's active controllers,
p of priorities (two, or one with the classic queue), k of keys with their own series (`--keys`), and e of the watcher's
own controllers. Quality "label" means that each series has a label `quality`: `exact`, `estimated` or `lower_bound`."""
_REASONS_HEAD = """\
# Reasons

A [reason](report.md#reasons) is what Kubernetes, KubeRay or the operator states about a failure. Healthy starts show
some reasons for a while, so a reason counts only after the time below, which depends on the message. A Pod that no node
fits is no warning for its first ten minutes, since a node may be on its way, unless a node autoscaler has refused to
add one. If the report names another owner or fix than this table, follow the report: it has read the exact message.

The owner `workload` is the object's team. But a failure of the operator's own Pod is always the platform's. So is the
same fault in three or more namespaces, also `quota-exceeded`. "The same" means that the messages are about the same
thing, such as one image or quotas of one name: three teams with three different wrong images each keep their own
problem. [Waiting in a queue or for room in a pool](incidents.md#waits-for-volcano-yunikorn-or-kueue)
(`queued`, `unschedulable`) does not become the platform's in this way, and neither does a [loop](loops.md)."""
_SETTINGS_HEAD = """\
# Settings of an analysis

Change a setting when a default does not fit your platform. For example, if writes to your API server always take
0.2 s, the advisor should not call that slow. On the command line, use `--set SECTION.NAME=VALUE`:

```console
$ kuberay-advisor analyze --recording advisor/examples/saturated-one-worker --set thresholds.slow_write_seconds=0.3
```

For the service, each section below is a table of its [configuration file](service.md#configuration):

<!-- file: advisor.toml -->
```toml
[thresholds]
slow_write_seconds = 0.3

[policy]
cautious = true
```

```console
$ kuberay-advisor serve --config advisor.toml --print-config | grep -oE '^(thresholds|policy)\\S+'
thresholds.slow_write_seconds
policy.cautious
```

With the Helm chart, the same tables go below `serve.config`:

```yaml
serve:
  config:
    thresholds: {slow_write_seconds: 0.3}
    policy: {cautious: true}
```

To change what counts as critical, set the [objective](incidents.md), not a threshold. It is the one section that the
service spells differently: `objective.delay = "30s"` instead of `objective.delay_seconds = 30`. The alerts that page
follow the objective. Alerts about causes and the dashboards' colours always use the default thresholds.

A watcher looks for [hot keys](findings/hot-key.md) with the default thresholds. If yours differ, the report has a
note."""
_PROFILES_HEAD = """\
# Built-in profiles

Look here to see whether the advisor knows [your operator](analyze.md#other-operators). A profile tells it which flags
set concurrency, QPS and burst, and what their defaults are. It is chosen automatically, by the names in the second
column; if several profiles fit, the one with most matching controllers wins. But in a Prometheus or a cluster, the
advisor [looks only for KubeRay](analyze.md#other-operators) by default, so name another operator's profile with
`--profile`. To see a profile with the source of each default, run:

```console
$ kuberay-advisor profiles flux
```

If your operator is missing, [write its profile](formats.md#profile). A QPS of `off` means no client rate limit."""


def pages() -> Iterator[tuple[str, str]]:
    """Yield the relative path and text of each generated file."""
    yield "docs/metrics.md", render_markdown(METRICS)
    yield "docs/findings/README.md", _index()
    for rule in RULES:
        yield f"docs/findings/{rule.code.value}.md", render_finding_page(rule)
    yield "docs/report.md", update_decision_table()
    yield "docs/reasons.md", _reasons()
    yield "docs/settings.md", _settings()
    yield "docs/cli.md", _commands()
    yield "docs/validation/conformance.md", conformance.page()
    yield "docs/sidecar-metrics.md", _sidecar_metrics()
    yield "docs/profiles.md", _profiles()
    yield "docs/alerts.md", alerts.page()
    yield "docs/dashboards.md", dashboards.page()
    yield "docs/licences.md", licences.page()
    yield from diagrams.diagrams()
    yield from schemas.list_schemas()


def _index() -> str:
    rows = [f"| [`{rule.code.value}`]({rule.code.value}.md) | {rule.title} |" for rule in RULES]
    head = "# Findings\n\nEach page explains a finding and what to do, as does `kuberay-advisor explain CODE`.\n\n"
    return head + "\n".join(("| code | title |", "| --- | --- |", *rows)) + "\n"


def update_decision_table() -> str:
    """Return docs/report.md with the rules' rows in its decision table."""
    head = "| Observation | Finding | Concurrency | QPS, burst | Other action |\n| --- | --- | --- | --- | --- |\n"
    before, rest = _REPORT_PAGE.read_text(encoding="utf-8").split(head)
    rows = "".join(
        f"| {row.observation} | [{rule.code}](findings/{rule.code}.md) | "
        f"{row.concurrency} | {row.limiter} | {row.action} |\n"
        for rule in RULES
        for row in rule.page.decisions
    )
    return before + head + rows.replace("|  |", "| |") + rest[rest.index("\n\n") + 1 :]


def _reasons() -> str:
    rows = []
    for kind, page in PAGES.items():
        usual = sorted(
            {row.usual_seconds for row in list_patterns() if row.kind is kind and row.usual_seconds < math.inf}
        )
        after = " to ".join(dict.fromkeys(f"{seconds:g}" for seconds in (*usual[:1], *usual[-1:]))) or "0"
        rows.append(f"| `{kind}` | {page.meaning} | {after} s | {page.owner} | {page.fix} |")
    head = ("| kind | meaning | counts after | owner | fix |", "| --- | --- | --- | --- | --- |")
    return "\n".join((_REASONS_HEAD, "", *head, *rows)) + "\n"


def _settings() -> str:
    parts = [_SETTINGS_HEAD]
    for field in msgspec.structs.fields(Options):
        section = type(getattr(Options(), field.name))
        first = (inspect.getdoc(section) or "").splitlines()[0]
        parts.append(f"## {field.name}\n\n{first}")
        rows = [
            f"| `{name}` | {_format_default(default)} | {reason} |"
            for name, default, reason in _documented_fields(section, getattr(Options(), field.name))
        ]
        parts.append("\n".join(("| name | default | what it is and why |", "| --- | --- | --- |", *rows)))
    return "\n\n".join(parts) + "\n"


def _format_default(default: object) -> str:
    if isinstance(default, bool):
        return "true" if default else "false"
    return "unset" if default in (None, ()) else f"{default:g}"


def _documented_fields(
    section: type[msgspec.Struct], values: object
) -> Iterator[tuple[str, float | tuple[()] | None, str]]:
    """Yield name, default and the first paragraph of the docstring of each field.

    It reads the source, because attributes have no docstrings at run time.
    """
    tree = ast.parse(inspect.getsource(section)).body[0]
    assert isinstance(tree, ast.ClassDef)
    names = {setting.name for setting in list_settings(section)}
    for field, text in zip(tree.body, tree.body[1:], strict=False):
        if isinstance(field, ast.AnnAssign) and isinstance(field.target, ast.Name) and field.target.id in names:
            assert isinstance(text, ast.Expr)
            assert isinstance(text.value, ast.Constant)
            first_paragraph, _, _ = str(text.value.value).partition("\n\n")
            reason = " ".join(first_paragraph.split())
            yield field.target.id, getattr(values, field.target.id), reason


def _commands() -> str:
    root = click.Context(
        cli,
        info_name="kuberay-advisor",
        terminal_width=_HELP_WIDTH,
        max_content_width=_HELP_WIDTH,
        **cli.context_settings,
    )
    parts = [_COMMANDS_HEAD, f"## kuberay-advisor\n\n```\n{root.get_help()}\n```"]
    commands = {name: command for name in cli.list_commands(root) if (command := cli.get_command(root, name))}
    for name, command in commands.items():
        shared = _find_shared_options(command, commands["analyze"], root) if name in _READ_LIKE_ANALYZE else []
        shown = copy.copy(command)
        shown.params = [parameter for parameter in command.params if parameter not in shared]
        context = click.Context(shown, info_name=name, parent=root)
        parts.append(f"## kuberay-advisor {name}\n\n```\n{context.get_help()}\n```")
        if shared:
            flags = ", ".join(f"`{max(option.opts, key=len)}`" for option in shared)
            parts.append(f"It also has these options of [`analyze`](#kuberay-advisor-analyze): {flags}.")
    return "\n\n".join(parts) + "\n"


def _find_shared_options(command: click.Command, other: click.Command, context: click.Context) -> list[click.Option]:
    """Return the options of a command that the other command has too, with the same help."""
    records = {parameter.get_help_record(context) for parameter in other.params} - {None}
    options = (parameter for parameter in command.params if isinstance(parameter, click.Option))
    return [option for option in options if option.get_help_record(context) in records]


def _sidecar_metrics() -> str:
    parts = [_SIDECAR_HEAD]
    for section in Section:
        rows = [_series_row(exposed) for exposed in EXPOSED if exposed.section is section]
        head = ("| metric | labels | type | meaning | quality | needs | series |", f"|{' --- |' * 7}")
        parts.append("\n".join((f"## {section.value}", "", *head, *rows)))
    return "\n\n".join(parts) + "\n"


def _profiles() -> str:
    heads = ("profile", "recognised by", "concurrency", "QPS", "burst")
    rows = [
        ("| " + " | ".join((f"`{name}`", *cells)) + " |").replace("*", "\\*")
        for name, *cells in map(profile_row, PROFILES)
    ]
    return "\n".join((_PROFILES_HEAD, "", f"| {' | '.join(heads)} |", f"|{' --- |' * len(heads)}", *rows)) + "\n"


def _series_row(one: Exposed) -> str:
    family = one.family
    means = family.help if family.help.endswith(".") else f"{family.help}."
    cells = (
        f"`{family.name}`",
        ", ".join(family.labels) or "-",
        family.type,
        f"{means} {one.note}".rstrip(),
        one.quality,
        one.needs or "-",
        one.count,
    )
    return "| " + " | ".join(cells) + " |"


def main(arguments: Sequence[str] | None = None) -> int:
    """Write or check all files; return 1 if ``--check`` finds a missing or stale one."""
    parser = argparse.ArgumentParser(description="Write the generated pages and the JSON Schemas.")
    parser.add_argument("--check", action="store_true", help="change nothing; fail when something is stale")
    check = parser.parse_args(arguments).check
    stale = write_files(pages(), ROOT, check=check)
    for name in stale:
        sys.stderr.write(f"{name}: {'stale, run python -m scripts.generate_docs' if check else 'written'}\n")
    return 1 if check and stale else 0


if __name__ == "__main__":
    sys.exit(main())
