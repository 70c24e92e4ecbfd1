"""The command that shows the manual, which is included in the wheel."""

from collections.abc import Collection
from pathlib import Path

import click
from click.shell_completion import CompletionItem

from advisor.cli.manual_search import search_manual, split_sections, to_anchor
from advisor.cli.output import show_markdown
from advisor.errors import UnknownNameError, nearest

_PACKAGE = Path(__file__).resolve().parent.parent
_INDEX = "README"
_VALIDATION = "validation/"
_NOT_INSTALLED = {
    "conformance": "docs/validation/conformance.md",
    "fidelity": "docs/validation/fidelity.md",
    "installation": "lab/installation.md",
    "lab": "lab/trials.md",
    "public-reports": "benchmarks/diagnosis.md",
    "recurring-loads": "lab/shift/recurring-loads.md",
    "regret": "benchmarks/regret/README.md",
    "shifts": "lab/shift/README.md",
    "turns": "lab/turns/README.md",
}
"""The pages on methods that only a checkout has, with their paths in it."""
CONTRIBUTOR_PAGES = frozenset({"architecture", "conformance", "fidelity", "walkthroughs/new-finding"})
"""CONTRIBUTING.md lists these. The command shows them by name, but neither offers nor searches them."""
_OLD_NAMES = {
    "access": "analyze#authentication",
    "chart": "install#helm-chart",
    "compare": "forecast#compare-before-and-after",
    "dashboards-data": "dashboards",
    "validation/dashboards-data": "dashboards",
    "decision-table": "report#decision-table",
    "demo": "cli#kuberay-advisor-demo",
    "exit-codes": "analyze#exit-codes",
    "facts-format": "formats#facts-file",
    "fleet": "formats#fleet-file",
    "image": "install#container-image",
    "inject": "install#inject-the-sidecar",
    "prometheus": "analyze#from-prometheus",
    "recording-format": "formats#recording",
    "service-configuration": "service#configuration",
    "store": "service#history",
    "stores": "analyze#stores",
    "whatif": "forecast",
    "workload-format": "formats#workload-file",
}
"""Where the pages and folders are now that earlier builds name in messages and charts."""
_OLD_SECTIONS = {
    "README#validation": "accuracy",
    "concepts#a-burst-of-clusters": "concepts#write-conflicts",
    "concepts#hot-keys": "findings/hot-key",
    "concepts#the-classic-queue": "findings/queue-limiter-bound",
    "forecast#how-much-more-can-my-operator-take": "tasks/before-the-first-burst",
    "incidents#an-operator-that-is-killed-again-and-again": "incidents#when-an-incident-begins-and-ends",
    "incidents#the-cause": "incidents#phases",
    "incidents#when-a-change-began-the-phase": "incidents#phases",
    "incidents#where-the-time-went": "incidents#phases",
    "incidents#which-phases-send-a-notice": "incidents#phases",
    "install#from-a-release": "install",
    "lab#lab-results": "lab",
    "pastes#a-suspicion-instead-of-a-cause": "pastes#when-a-fix-depends-on-more",
    "pastes#whose-message-it-is": "pastes#what-is-read",
    "python#programs-for-earlier-releases": "python",
    "recommendation#a-rollout-is-its-own-trial": "tasks/apply-and-verify#whether-it-helped",
    "recommendation#a-webhook-that-is-full-only-at-the-peaks": "recommendation#the-api-servers-capacity",
    "recommendation#a-webhook-that-loses-replicas": "recommendation#limits-of-a-measured-capacity",
    "recommendation#settings-that-were-lost": "incidents#what-to-do",
    "recommendation#trials": "recommendation#which-loads-count",
    "recommendation#what-it-costs": "analyze#query-cost",
    "recommendation#whether-to-restart-now": "tasks/jobs-are-late-now#whether-to-restart-now",
    "recommendation#which-creations-are-pods": "recommendation#limits-of-a-measured-capacity",
    "record#a-full-disk": "operations#the-advisor-runs-out-of-memory-or-disk",
    "record#how-it-is-tested": "accuracy#incidents-and-notices",
    "report#accuracy-of-the-diagnosis": "accuracy#diagnosis",
    "report#how-figures-are-computed": "metrics",
    "report#how-settings-are-chosen": "recommendation#when-it-changes",
    "report#latency-or-congestion": "findings/api-server-slow",
    "report#limits-of-the-recommendation": "tasks/apply-and-verify#if-you-cannot-give-that-much",
    "report#missing-figures": "analyze#from-a-support-ticket",
    "report#what-findings-forbid": "recommendation#states",
    "service#demo": "cli#kuberay-advisor-demo",
    "shifts#result": "accuracy#incidents-and-notices",
    "shifts#result-of-sequences": "accuracy#incidents-and-notices",
    "sidecar#reconciles-that-log-nothing": "sidecar-metrics",
    "walkthroughs/first-change#next": "README#tasks",
    "walkthroughs/night#if-the-cause-is-another-one": "tasks/jobs-are-late-now",
    "why#causes-and-symptoms": "why#links",
}
"""Where the topics of earlier builds' sections are now."""


def find_pages() -> dict[str, Path]:
    """Return the file of each page by name; a folder's name stands for its README."""
    # In a checkout the manual is beside the package.
    folder = _PACKAGE / "docs" if (_PACKAGE / "docs").is_dir() else _PACKAGE.parent / "docs"
    return {_to_page_name(path.relative_to(folder).as_posix()): path for path in sorted(folder.rglob("*.md"))}


def find_user_pages() -> dict[str, Path]:
    """Return the pages without those for contributors."""
    return {name: path for name, path in find_pages().items() if name not in CONTRIBUTOR_PAGES}


def _add_folder(name: str, pages: Collection[str]) -> str:
    """Return the whole name of the page whose file has this name; any other name as it is."""
    if name in pages:
        return name
    return next((page for page in pages if page.endswith(f"/{name}")), name)


def _to_page_name(path: str) -> str:
    return path.removeprefix("docs/").removeprefix(_VALIDATION).removesuffix(".md").removesuffix(f"/{_INDEX}")


def _select(kind: str, name: str, known: list[str]) -> str:
    if name not in known:
        hint = nearest(name, known, f"{kind}s are {', '.join(page for page in known if '/' not in page)}")
        raise UnknownNameError(f"there is no {kind} {name!r}", where="docs", hint=hint)
    return name


def _complete_page(_context: click.Context, _parameter: click.Parameter, prefix: str) -> list[CompletionItem]:
    return [CompletionItem(name) for name in find_user_pages() if name.startswith(prefix)]


@click.command()
@click.argument("page", default=_INDEX, shell_complete=_complete_page)
@click.argument("section", required=False)
def docs(page: str, section: str | None) -> None:
    """Show a page, section or topic of the manual. Without PAGE: list the pages.

    For example: kuberay-advisor docs install uninstall. A link such as docs/install.md#uninstall works too. A PAGE that
    does not exist, such as rbac, is looked up in the glossary and in the headings of all pages.
    """
    path, _, anchor = page.partition("#")
    pages, title = find_pages(), section or anchor
    name = _add_folder(_to_page_name(path), pages)
    if moved := _OLD_SECTIONS.get(f"{name}#{to_anchor(title)}") or _OLD_NAMES.get(name.partition("/")[0]):
        name, _, title = moved.partition("#")
    if path_in_checkout := _NOT_INSTALLED.get(name):
        pages[name] = _PACKAGE.parent / path_in_checkout
        if not pages[name].is_file():
            click.echo(f"This page is not installed. It is {path_in_checkout} in the repository and the sdist.")
            return
    if name not in pages:
        pages = find_user_pages()
        if not title and (found := search_manual(page, pages)):
            show_markdown(found)
            return
    text = pages[_select("page", name, list(pages))].read_text(encoding="utf-8")
    if title:
        sections = split_sections(text)
        text = sections[_select("section", to_anchor(title), list(sections))]
    show_markdown(text)
