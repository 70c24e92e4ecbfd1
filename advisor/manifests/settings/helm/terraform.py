"""Releases in Terraform: a ``helm_release`` is changed, and for a module the error says what to add.

A new value goes where the release has its ``set`` entries. Without any it goes into ``values``, which every version of
the provider reads; ``set`` is a block up to version 2, and a list from version 3 on.
"""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from textwrap import dedent
from typing import Any, Final

from advisor.errors import InputError
from advisor.knowledge.charts import CHART
from advisor.manifests.settings.files import Files, TextFile, resolve_path
from advisor.manifests.settings.helm import hcl
from advisor.manifests.settings.helm.chart_folder import read_chart_folder
from advisor.manifests.settings.helm.hcl import Entry, Expression, Token
from advisor.manifests.settings.helm.refusal import list_advised_values, make_template_error
from advisor.manifests.settings.helm.release import (
    ChartSource,
    Layer,
    NamedLayer,
    Release,
    ValuePath,
    YamlLayer,
    is_operator_chart,
)
from advisor.manifests.settings.helm.terraform_variables import Variables
from advisor.manifests.settings.request import PatchRequest, Pin
from advisor.manifests.settings.slots import Slot
from advisor.manifests.settings.yaml_file import YamlFile

_ARCHIVE: Final = re.compile(rf"(?:.*/)?{CHART}-(\d.*)\.tgz")
_OPERATOR_NAME: Final = re.compile(r"kuberay(?:[_-]operator)?(?:_helm_config|_config)?|(?:kube)?ray[_-]?operator")


@dataclass(frozen=True, slots=True)
class _ObjectLayer:
    """Values in the argument of ``yamlencode``."""

    file: TextFile
    where: str
    body: Token
    is_writable: bool = True

    def get(self, path: ValuePath) -> Any:
        return _convert(hcl.get_attribute(self.body, *path))

    def find_slot(self, path: ValuePath) -> Slot | None:
        where = f"{self.where}: values {'.'.join(path)}"
        return _make_slot(self.file, where, hcl.get_attribute(self.body, *path)) if self.is_writable else None


def _convert(value: Expression) -> Any:
    """Return objects as mappings, lists as lists, and anything else as its text."""
    if body := hcl.get_group(value, "{"):
        return {entry.name: _convert(entry.value) for entry in hcl.list_entries(body)}
    if items := hcl.get_group(value, "["):
        return [_convert(item) for item in hcl.list_items(items)]
    text = "".join(token.text for token in value)
    return None if text in ("", "null") else text.strip('"')


def _make_slot(file: TextFile, where: str, value: Expression) -> Slot:
    def write(text: str) -> None:
        literal = json.dumps(text) if value[0].kind == "string" else _format_literal(text)
        file.text = file.text[: value[0].start] + literal + file.text[value[-1].end :]

    return Slot(where, str(_convert(value)), write)


def _format_literal(text: str) -> str:
    return text if text[-1].isdecimal() else json.dumps(text)


def _format_values_item(path: ValuePath, text: str) -> str:
    literal = _format_literal(text)
    for key in reversed(path):
        literal = f"{{ {key} = {literal} }}"
    return f"yamlencode({literal})"


def list_terraform_releases(files: Files, name: str, request: PatchRequest) -> list[Release]:
    """Return the operator's releases in a Terraform file."""
    file, variables = files.open_text(name), Variables(files, name)
    releases = []
    for block in hcl.list_entries(hcl.parse_hcl(file.name, file.text)):
        if block.name == "resource" and block.labels[:1] == ("helm_release",):
            releases.append(_Resource(files, file, block, variables, request).read())
        elif block.name == "module":
            releases.append(_read_module(file, block, variables, request))
    return list(filter(None, releases))


class _Resource:
    """One ``helm_release``."""

    def __init__(self, files: Files, file: TextFile, block: Entry, variables: Variables, request: PatchRequest) -> None:
        self._files, self._file, self._variables, self._request = files, file, variables, request
        self._label, self._body = block.labels[-1], block.value[0]
        self._where = f"{file.name}: helm_release.{self._label}"
        self._entries = list(hcl.list_entries(self._body))
        self._sets = [entry for entry in self._entries if "set" in (entry.name, *entry.labels)]

    def read(self) -> Release | None:
        """Return the release; None if it is not the operator's."""
        chart = self._find_chart()
        if chart is None:
            return None
        name = self._variables.evaluate(hcl.get_attribute(self._body, "name")) or CHART
        values = self._list_values()
        layers = (*values, NamedLayer(dict(self._list_set_slots())))
        has_read_all_values = len(values) == len(list(_flatten(hcl.get_attribute(self._body, "values"))))
        is_whole = has_read_all_values and not self._has_unread_entries()
        return Release(
            self._where, chart, layers, lambda path: self._make_new_slot(path, chart), name, is_whole=is_whole
        )

    def _has_unread_entries(self) -> bool:
        """Whether anything but ``values`` may set a value whose name the file does not show."""
        if any(entry.name in ("dynamic", "postrender", "reuse_values", "set_wo") for entry in self._entries):
            return True
        names = (hcl.get_group(hcl.get_attribute(body, "name"), "string") for body in self._list_set_bodies())
        return any(name is None or "${" in name.text for name in names)

    def _find_chart(self) -> ChartSource | None:
        value, where = hcl.get_attribute(self._body, "chart"), f"{self._where}.version"
        chart = self._variables.evaluate(value)
        if chart is None:
            is_operator = CHART in str(_convert(value)) or bool(value and _OPERATOR_NAME.fullmatch(self._label))
        elif local := read_chart_folder(self._files, resolve_path(self._file.name, chart)):
            return local
        elif archive := _ARCHIVE.fullmatch(chart):
            return ChartSource(Pin(archive[1], f"{self._where}.chart"))
        else:
            is_operator = is_operator_chart(chart)
        version = hcl.get_attribute(self._body, "version")
        return ChartSource(self._variables.read_pin(version, where)) if is_operator else None

    def _list_values(self) -> list[Layer]:
        """Return the readable layers; those that an unreadable one may override are read-only."""
        layers: list[YamlLayer | _ObjectLayer] = []
        for item in _flatten(hcl.get_attribute(self._body, "values")):
            layer = None
            with suppress(InputError):
                layer = self._read_values(item)
            if layer is None:
                layers = [replace(earlier, is_writable=False) for earlier in layers]
            else:
                layers.append(layer)
        return list(layers)

    def _read_values(self, item: Expression) -> YamlLayer | _ObjectLayer | None:
        if hcl.get_group(item, "heredoc"):
            text = dedent("\n".join(item[0].text.splitlines()[1:-1]))
            return YamlLayer(YamlFile(self._where, text).root, is_writable=False)
        for function in ("yamlencode", "jsonencode", "file", "templatefile"):
            call = hcl.get_call(item, function)
            argument = next(iter(hcl.list_items(call)), ()) if call else ()
            if body := hcl.get_group(argument, "{"):
                return _ObjectLayer(self._file, self._where, body)
            path = self._variables.evaluate(argument)
            if path and (file := self._files.open_yaml(resolve_path(self._file.name, path))):
                return YamlLayer(file.root, is_writable=function == "file")
        return None

    def _list_set_bodies(self) -> Iterator[Token | None]:
        """Yield the object of each single value; None for any other expression."""
        for entry in (entry for name in ("set", "set_sensitive") for entry in self._entries if entry.name == name):
            for item in [entry.value] if entry.is_block else _flatten(entry.value):
                yield hcl.get_group(item, "{")

    def _list_set_slots(self) -> Iterator[tuple[str, Slot]]:
        for body in self._list_set_bodies():
            name, value = _convert(hcl.get_attribute(body, "name")), hcl.get_attribute(body, "value")
            if value:
                yield str(name), _make_slot(self._file, f"{self._where}: set {name}", value)

    def _make_new_slot(self, path: ValuePath, chart: ChartSource) -> Slot:
        name = "set" if self._sets else "values"

        def write(text: str) -> None:
            try:
                self._file.text = self._add_set(path, text) if self._sets else self._add_values(path, text)
            except ValueError as error:
                advised = list_advised_values(self._request, chart.key)
                raise make_template_error(f"{self._where}: {name}", _format_items(name, advised)) from error

        return Slot(f"{self._where}: {name} {'.'.join(path)}", None, write)

    def _add_set(self, path: ValuePath, text: str) -> str:
        last, lines = self._sets[-1], [f'  name  = "{".".join(path)}"', f'  value = "{text}"']
        if last.is_block:
            return hcl.append_entry(self._file.text, self._body, ["set {", *lines, "}"], last)
        return self._append(last.value, ["{", *lines, "}"])

    def _add_values(self, path: ValuePath, text: str) -> str:
        item = _format_values_item(path, text)
        if values := hcl.get_attribute(self._body, "values"):
            return self._append(values, [item])
        return hcl.append_entry(self._file.text, self._body, ["values = [", f"  {item},", "]"], self._entries[-1])

    def _append(self, value: Expression, lines: list[str]) -> str:
        """Return the file's text with one more item at the end of a list or of a ``concat``."""
        if items := hcl.get_group(value, "["):
            return hcl.append_item(self._file.text, items, lines)
        call = hcl.get_call(value, "concat")
        if call is None or call.text[:-1].rstrip().endswith("..."):
            raise ValueError("the value is no list")
        item = "\n".join(lines)
        return hcl.append_item(self._file.text, call, f"[{item}]".splitlines())


def _flatten(value: Expression) -> Iterator[Expression]:
    """Yield the items of a list or of a ``concat`` of lists; any other expression is one unknown item."""
    if call := hcl.get_call(value, "concat"):
        for argument in hcl.list_items(call):
            yield from _flatten(argument)
    elif items := hcl.get_group(value, "["):
        yield from hcl.list_items(items)
    elif value:
        yield value


def _format_items(name: str, values: dict[str, str]) -> str:
    """Return the items to add to the list ``set`` or ``values``."""
    if name == "set":
        return "\n".join(f'{{ name = "{path}", value = "{text}" }},' for path, text in values.items())
    return "\n".join(f"{_format_values_item(tuple(path.split('.')), text)}," for path, text in values.items())


def _read_module(file: TextFile, block: Entry, variables: Variables, request: PatchRequest) -> Release | None:
    """Return the release that a module installs; how it passes values on is up to the module."""
    settings = _find_module_settings(block, variables)
    if settings is None:
        return None
    inner = "" if settings is block else f".{settings.name}"
    where = f"{file.name}, line {hcl.count_lines(file.text, settings.start)}: module.{block.labels[-1]}{inner}"
    body = hcl.get_group(settings.value, "{")
    # A module's own version is not that of the chart.
    version = hcl.get_attribute(body, "chart_version") or (hcl.get_attribute(body, "version") if inner else ())

    def refuse(_: ValuePath) -> Slot:
        items = _format_items("values", list_advised_values(request))
        raise make_template_error(f"{where}: the list of Helm values", items)

    return Release(where, ChartSource(variables.read_pin(version, where)), (), refuse)


def _find_module_settings(entry: Entry, variables: Variables) -> Entry | None:
    """Return the module, or the object among its arguments, that has the settings of the operator's release."""
    body = hcl.get_group(entry.value, "{")
    if body is None:
        return None
    entries = list(hcl.list_entries(body))
    if inner := next(filter(None, (_find_module_settings(child, variables) for child in entries)), None):
        return inner
    if chart := variables.evaluate(hcl.get_attribute(body, "chart")):
        return entry if is_operator_chart(chart) else None
    is_enabled = _convert(hcl.get_attribute(body, "enable_kuberay_operator")) not in (None, "false")
    return entry if is_enabled or _OPERATOR_NAME.fullmatch((entry.name, *entry.labels)[-1]) else None
