"""Releases in files that are not edited: templates, scripts, programs, and the YAML of other tools."""

import re
from dataclasses import dataclass
from typing import Final, NoReturn

from advisor.advice.patches import format_helm_values
from advisor.knowledge.charts import CHART, FIRST_CHART_WITH_VALUES
from advisor.manifests.settings.helm.refusal import list_advised_values, make_template_error
from advisor.manifests.settings.helm.release import ChartSource, NamedLayer, Release
from advisor.manifests.settings.request import PatchRequest, Pin
from advisor.manifests.settings.slots import Slot
from advisor.model.setting_table import FLAG_SETTINGS

_NAME: Final = rf"(?<![\w-]){CHART}(?:-v?(\d[\d.]*)\.tgz)?/?(?![\w/:.-])"
_VALUE: Final = r"[\"']?\s*[:=(]\s*(?:[\w.]+\()?"
"""What stands between a key and its value in YAML, JSON and programs, such as ``: pulumi.String(``."""
_INSTALLS: Final = re.compile(
    rf"(?:chart\w*{_VALUE}[\"']?|(?:\bkuberay|helm-chart|oci://\S+)/)(?:[^\s\"']*/)?{_NAME}", re.IGNORECASE
)
_COMMAND: Final = re.compile(r"(?:\bhelm\b|HELM[)}]?)[\s\"',].*\b(?:install|upgrade|template)\b", re.DOTALL)
_NO_EVIDENCE: Final = re.compile(r"\s*(?:#|//)|.*(?:helm\.sh/|kubernetes\.io/)")
"""Comments, and the labels that a rendered chart has."""
_NAMESPACE: Final = re.compile(rf"(?: -n|namespace)[\"']?[ =:,]+[\"']?{CHART}")
_VALUE_PAIR: Final = re.compile(r"([\w.]+)[\"']? *[:=] *[\"']?([^\s\"',]+)")
_VERSION: Final = re.compile(
    r"(?<![\w.])(?:(?:\w*chart_?)?version|targetRevision)[\"']?(?:\s*[:=(,]\s*|\s+)(?:[\w.]+\()?"
    r"(?:[\"'](?!\{\{)([^\"'\n]+)|[\"']?(\{\{.*?\}\}|\$\(\w+\)|[^\s\"',;)]+))",
    re.IGNORECASE,
)


@dataclass(frozen=True, slots=True)
class Mention:
    """The lines that install the chart."""

    line: int
    text: str
    pin: Pin | None


def find_mention(name: str, text: str, *, is_strict: bool = True) -> Mention | None:
    """Return where a text installs the chart; unless ``is_strict``, its name in a text about Helm is enough."""
    if CHART not in text:
        return None
    lines = ["" if _NO_EVIDENCE.match(line) else _NAMESPACE.sub("", line) for line in text.splitlines()]
    named = [number for number, line in enumerate(lines) if CHART in line and re.search(_NAME, line)]
    commands = [number for number in named if _COMMAND.search("".join(lines[n] for n in _list_command(lines, number)))]
    found = commands or [number for number in named if _INSTALLS.search(lines[number])]
    if found:
        return _read_mention(name, lines, found[0], is_command=bool(commands))
    if is_strict or not re.search("(?i)helm|chart", "".join(lines)):
        return None
    # YAML also names the operator where it only depends on it.
    mentions = (_read_mention(name, lines, number, is_command=False) for number in named)
    return next((mention for mention in mentions if mention.pin or not name.endswith((".yaml", ".yml"))), None)


def _read_mention(name: str, lines: list[str], start: int, *, is_command: bool) -> Mention:
    block = _list_command(lines, start) if is_command else _list_mapping(lines, start)
    own = [number for number in block if is_command or _get_column(lines[number]) == _get_column(lines[start])]
    return Mention(start + 1, "\n".join(lines[number] for number in block), _read_pin(name, lines, [start, *own]))


def _get_column(line: str) -> int:
    return len(line) - len(line.lstrip(" \t-"))


def _list_command(lines: list[str], start: int) -> range:
    """Return the lines of a command, which backslashes join."""
    first = last = start
    while first and lines[first - 1].endswith("\\"):
        first -= 1
    while last + 1 < len(lines) and lines[last].endswith("\\"):
        last += 1
    return range(first, last + 1)


def _list_mapping(lines: list[str], start: int) -> range:
    """Return the lines of the mapping or the call that has a key in this line."""
    column = _get_column(lines[start])
    outside = [
        number
        for number, line in enumerate(lines)
        if (line[:column].strip() and not line.lstrip().startswith(("{{", "{%", "%{"))) or line == "---"
    ]
    first = max((number for number in outside if number <= start), default=0)
    return range(first, min((number for number in outside if number > start), default=len(lines)))


def _read_pin(name: str, lines: list[str], numbers: list[int]) -> Pin | None:
    """Return the first version in some lines, which may be a variable."""
    if (archive := re.search(_NAME, lines[numbers[0]])) and archive[1]:
        return Pin(archive[1], f"{name}, line {numbers[0] + 1}")
    for number in numbers:
        is_split = lines[number].rstrip("\"', \\").endswith("--version")  # its value is in the next line
        if match := _VERSION.search(" ".join(line.rstrip("\\") for line in lines[number : number + 1 + is_split])):
            return Pin((match[1] or match[2]).strip(), f"{name}, line {number + 1}")
    return None


def make_unedited_release(name: str, mention: Mention | None, request: PatchRequest) -> Release:
    """Return a release whose slots raise an error that says what to add and where."""
    where = name if mention is None else f"{name}: values of the release in line {mention.line}"
    pin = None if mention is None else mention.pin

    def refuse(_: object) -> NoReturn:
        values = list_advised_values(request)
        is_command = mention is not None and _COMMAND.search(mention.text)
        options = " ".join(f"--set {path}={text}" for path, text in values.items())
        has_flags = any(name in FLAG_SETTINGS for name in request.values)
        condition = f", with chart {FIRST_CHART_WITH_VALUES.series} or later" if has_flags else ""
        raise make_template_error(where, options if is_command else format_helm_values(values), condition)

    pairs = _VALUE_PAIR.findall("" if mention is None else mention.text)
    values = NamedLayer({key: Slot(where, text, refuse) for key, text in pairs})
    return Release(name, ChartSource(pin), (values,), refuse)
