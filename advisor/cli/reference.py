"""Commands that print reference texts: findings, metrics, profiles, shell completion."""

from typing import Literal

import click
from click.shell_completion import BashComplete, CompletionItem, FishComplete, ShellComplete, ZshComplete

from advisor.cli.manual import find_user_pages
from advisor.cli.manual_search import list_topics, search_manual, to_anchor
from advisor.cli.options.option_types import output_option
from advisor.cli.output import show_markdown
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.findings import RULES
from advisor.errors import UnknownNameError, nearest
from advisor.knowledge import METRICS, find_metric
from advisor.knowledge.metrics.metric import Metric
from advisor.knowledge.profiles import PROFILES
from advisor.report.documents.reference_text import render_finding_page, render_metric, render_profile
from advisor.report.rendering.json_report import format_json
from advisor.sources.files.profiles import select_profile


def _complete_code(_context: click.Context, _parameter: click.Parameter, prefix: str) -> list[CompletionItem]:
    return [CompletionItem(rule.code.value, help=rule.title) for rule in RULES if rule.code.startswith(prefix)]


def _complete_metric(_context: click.Context, _parameter: click.Parameter, prefix: str) -> list[CompletionItem]:
    return [CompletionItem(metric.name, help=metric.meaning) for metric in METRICS if metric.name.startswith(prefix)]


@click.command()
@click.argument("code", required=False, shell_complete=_complete_code)
def explain(code: str | None) -> None:
    """Explain a finding or a term, such as hot-key or "operator delay". Without CODE: list the findings.

    A finding's page says what it means, when it is reported, and what to do. Any other CODE is looked up in the
    manual: in the glossary, in the headings, and among the labels that reports and pages print, such as outlook, the
    reason container-config, or the state first-step.
    """
    if code is None:
        width = max(len(rule.code) for rule in RULES)
        for rule in RULES:
            click.echo(f"{rule.code.value:{width}}  {rule.title}")
        return
    slug = to_anchor(code)
    findings = sorted(rule.code.value for rule in RULES)
    if slug in findings:
        show_markdown(render_finding_page(rule_for(slug)))
        return
    pages = find_user_pages()
    found = search_manual(code, pages)
    if not found:
        overview = f"findings are {', '.join(findings)}; for the terms, run kuberay-advisor docs concepts glossary"
        hint = nearest(slug, [*findings, *list_topics(pages)], overview)
        raise UnknownNameError(f"there is no finding, term or label {code!r}", where="explain", hint=hint)
    show_markdown(found)


@click.command()
@click.argument("name", required=False, shell_complete=_complete_metric)
@output_option("Format of the output.", "text", "json")
def metrics(name: str | None, output: Literal["text", "json"]) -> None:
    """Show the metric catalogue, or what one metric means and does not mean."""
    chosen: tuple[Metric, ...] = METRICS
    if name is not None:
        found = find_metric(name)
        if found is None:
            raise UnknownNameError(
                f"{name!r} is not in the catalogue",
                where="metrics",
                hint=nearest(name, [metric.name for metric in METRICS], "run without a name for the list"),
            )
        chosen = (found,)
    if output == "json":
        click.echo(format_json(chosen), nl=False)
    elif name is None:
        width = max(len(metric.name) for metric in chosen)
        for metric in chosen:
            click.echo(f"{metric.name:{width}}  {metric.kind:9}  {metric.unit}")
    else:
        click.echo(render_metric(chosen[0]))


@click.command()
@click.argument("name", required=False, metavar="[NAME|FILE]")
@output_option("Format of the output.", "text", "json")
def profiles(name: str | None, output: Literal["text", "json"]) -> None:
    """Show the flags, defaults and sources of a kind of operator. Without NAME: list them.

    With --output json the profile is printed as a file that --profile takes, as a template for your own. A FILE is
    checked and shown in the same way.
    """
    if name is None:
        if output == "json":
            click.echo(format_json(PROFILES), nl=False)
            return
        width = max(len(profile.name) for profile in PROFILES)
        for profile in PROFILES:
            click.echo(f"{profile.name:{width}}  {profile.summary}")
        return
    chosen = select_profile(name)
    if chosen is None:
        raise UnknownNameError(f"{name!r} is no profile but leaves the choice open", where="profiles", hint="name one")
    if output == "json":
        click.echo(format_json(chosen.profile), nl=False)
    else:
        click.echo(render_profile(chosen.profile), nl=False)


_PROGRAM = "kuberay-advisor"
_VARIABLE = "_KUBERAY_ADVISOR_COMPLETE"
"""The environment variable that click reads in completion scripts."""
_SHELLS: dict[str, type[ShellComplete]] = {"bash": BashComplete, "fish": FishComplete, "zsh": ZshComplete}


@click.command()
@click.argument("shell", type=click.Choice(sorted(_SHELLS)))
def completion(shell: str) -> None:
    """Print a script that makes a shell complete commands, options, files, finding codes and metrics.

    Put it where the shell looks for completions, and begin a new shell:

    \b
    bash (4.4 or newer, with the package bash-completion):
      mkdir -p ~/.local/share/bash-completion/completions
      kuberay-advisor completion bash > ~/.local/share/bash-completion/completions/kuberay-advisor
    zsh, with ~/.zfunc in fpath before compinit runs:
      mkdir -p ~/.zfunc
      kuberay-advisor completion zsh > ~/.zfunc/_kuberay-advisor
    fish:
      mkdir -p ~/.config/fish/completions
      kuberay-advisor completion fish > ~/.config/fish/completions/kuberay-advisor.fish
    """  # noqa: D301 - click's mark for lines that stay as they are
    completion = _SHELLS[shell](click.get_current_context().find_root().command, {}, _PROGRAM, _VARIABLE)
    # Not ``source()``: for bash that runs bash to check its version, and it may not be installed here.
    click.echo(completion.source_template % completion.source_vars(), nl=False)
