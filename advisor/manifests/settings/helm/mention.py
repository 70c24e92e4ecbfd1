"""Releases in files that are not edited: templates, scripts, programs, and the YAML of other tools."""

import re
from dataclasses import dataclass
from typing import Final

from advisor.diagnosis.advice.patches import format_helm_values
from advisor.knowledge.charts import CHART, FIRST_CHART_WITH_VALUES
from advisor.knowledge.defaults import FLAGS
from advisor.manifests.settings.helm.refusal import list_advised_values, make_template_error
from advisor.manifests.settings.helm.release import ChartSource, Release, ValuePath
from advisor.manifests.settings.request import PatchRequest, Pin
from advisor.manifests.settings.slots import Slot

_NAME: Final = rf"(?<![\w-]){CHART}(?:-v?(\d[\d.]*)\.tgz)?/?(?![\w/:.-])"
_VALUE: Final = r"[\"']?\s*[:=(]\s*(?:[\w.]+\()?"
"""What stands between a key and its value in YAML, JSON and programs, such as ``: pulumi.String(``."""
_INSTALLS: Final = re.compile(
    rf"(?:chart\w*{_VALUE}[\"']?|(?:\bkuberay|helm-chart|oci://\S+)/)(?:[^\s\"']*/)?{_NAME}", re.IGNORECASE
)
_COMMAND: Final = re.compile(r"(?:\bhelm\b|HELM[)}]?)[\s\"',].*\b(?:install|upgrade|template)\b", re.DOTALL)
_NO_EVIDENCE: Final = re.compile(r"\s*(?:#|//)|.*(?:helm\.sh/|kubernetes\.io/)")
"""Comments, and the labels that a rendered chart has."""
_VERSION: Final = re.compile(
    r"(?<![\w.])(?:(?:\w*chart_?)?version|targetRevision)[\"']?(?:\s*[:=(,]\s*|\s+)(?:[\w.]+\()?"
    r"(?:[\"'](?!\{\{)([^\"'\n]+)|[\"']?(\{\{.*?\}\}|\$\(\w+\)|[^\s\"',;)]+))",
    re.IGNORECASE,
)
_VARIABLE: Final = re.compile(r"[$({ ]*([A-Za-z_]\w*)[)} ]*")
_DEFAULT: Final = re.compile(r"(?:\$\{\w+:?[-=]|\{\{.*default\W+)(v?\d[\w.-]*)")


@dataclass(frozen=True, slots=True)
class Mention:
    """The lines that install the chart."""

    line: int
    text: str
    pin: Pin | None


def find_mention(name: str, text: str, *, is_strict: bool = True) -> Mention | None:
    """Return where a text installs the chart; unless ``is_strict``, its name in a text about Helm is enough."""
    lines = ["" if _NO_EVIDENCE.match(line) else line for line in text.splitlines()]
    named = [number for number, line in enumerate(lines) if CHART in line and re.search(_NAME, line)]
    commands = [number for number in named if _COMMAND.search("".join(lines[n] for n in _list_command(lines, number)))]
    found = commands or [number for number in named if _INSTALLS.search(lines[number])]
    if not (found or is_strict) and re.search("(?i)helm|chart", "".join(lines)):
        found = named
    if not found:
        return None
    start = found[0]
    block = _list_command(lines, start) if commands else _list_mapping(lines, start)
    own = [number for number in block if commands or _get_column(lines[number]) == _get_column(lines[start])]
    pin = _read_pin(name, lines, [start, *own])
    return Mention(start + 1, "\n".join(lines[number] for number in block), pin)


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
    """Return the first version in some lines; a variable counts if the file gives it a single value."""
    if (archive := re.search(_NAME, lines[numbers[0]])) and archive[1]:
        return Pin(archive[1], f"{name}, line {numbers[0] + 1}")
    for number in numbers:
        if match := _VERSION.search(lines[number]):
            text, where = (match[1] or match[2]).strip(), f"{name}, line {number + 1}"
            if variable := _VARIABLE.fullmatch(text):
                assignment = rf"(?m)^\W*(?:\w+ )?{variable[1]}\s*(?::|[:?]?=)\s*[\"']?([^\s\"';]+)"
                values = set(re.findall(assignment, "\n".join(lines))) - {text}
                text = values.pop() if len(values) == 1 else text
            default = _DEFAULT.match(text)
            return Pin(default[1], where, is_default=True) if default else Pin(text, where)
    return None


def make_unedited_release(name: str, mention: Mention | None, request: PatchRequest) -> Release:
    """Return a release whose slots raise an error that says what to add and where."""
    where = name if mention is None else f"{name}: values of the release in line {mention.line}"
    pin = None if mention is None else mention.pin

    def refuse(_: ValuePath) -> Slot:
        values = list_advised_values(request)
        is_command = mention is not None and _COMMAND.search(mention.text)
        options = " ".join(f"--set {path}={text}" for path, text in values.items())
        is_certain = (pin is not None and pin.version is not None) or not request.values.keys() & FLAGS.keys()
        condition = "" if is_certain else f", if the chart is {FIRST_CHART_WITH_VALUES.series} or later"
        raise make_template_error(where, options if is_command else format_helm_values(values), condition)

    return Release(name, ChartSource(pin), (), refuse)
