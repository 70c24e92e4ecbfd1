"""Resolves Terraform's variables and locals from the files of one folder."""

import posixpath
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from advisor.errors import InputError
from advisor.manifests.settings.files import Files, resolve_path
from advisor.manifests.settings.helm import hcl
from advisor.manifests.settings.helm.hcl import Entry, Expression, Token
from advisor.manifests.settings.request import Pin

TERRAFORM_SUFFIXES: Final = (".tf", ".tofu")
_INTERPOLATION: Final = re.compile(r"\$\{\s*([\w.-]+)\s*\}")
_MAX_REFERENCES: Final = 5
_TEMPLATE_DEPTH: Final = 2
"""A template is beside the file that renders it, or in a folder there."""


class Variables:
    """Evaluates string expressions in a folder of Terraform files."""

    def __init__(self, files: Files, file_name: str) -> None:
        self._files, self._name = files, file_name
        self._has_used_default = False

    def evaluate(self, value: Expression, depth: int = 0) -> str | None:
        """Return the text of a literal, variable or local; None for any other expression."""
        if len(value) != 1 or value[0].kind not in ("word", "string") or depth > _MAX_REFERENCES:
            return None
        if value[0].kind == "word":
            return self._look_up(value[0].text, depth)
        text = _INTERPOLATION.sub(lambda match: self._look_up(match[1], depth) or match[0], value[0].text[1:-1])
        return None if "${" in text else text

    def read_pin(self, value: Expression, where: str) -> Pin | None:
        """Return the pin that a ``version`` gives; None without one."""
        self._has_used_default = False
        text = self.evaluate(value) or "".join(token.text for token in value)
        return Pin(text.strip(), where, self._has_used_default) if text else None

    def _look_up(self, reference: str, depth: int) -> str | None:
        scope, *names = reference.split(".")
        if scope == "path":
            return "."
        if scope[0].isdecimal():
            return reference
        values: list[Expression] = []
        if scope == "local":
            values = [hcl.get_attribute(entry.value[0], *names) for entry in self._list_blocks("locals")]
        elif scope == "var" and names:
            values = [hcl.get_attribute(body, *names) for body in self._parse(("terraform.tfvars", ".auto.tfvars"))]
            if not any(values):
                self._has_used_default = True
                variables = (entry for entry in self._list_blocks("variable") if entry.labels == (names[0],))
                values = [hcl.get_attribute(entry.value[0], "default", *names[1:]) for entry in variables]
        return self.evaluate(next(filter(None, values), ()), depth + 1)

    def _list_blocks(self, name: str) -> list[Entry]:
        bodies = (hcl.parse_hcl(self._name, self._files.read(self._name) or ""), *self._parse(TERRAFORM_SUFFIXES))
        return [entry for body in bodies for entry in hcl.list_entries(body) if entry.name == name]

    def _parse(self, suffixes: tuple[str, ...]) -> Iterator[Token]:
        for path in self._files.search(posixpath.dirname(self._name), suffixes):
            with suppress(InputError):
                yield hcl.parse_hcl(path, self._files.read(path) or "")


def resolve_template_pin(files: Files, template: str, pin: Pin | None) -> Pin | None:
    """Return the version that Terraform's ``templatefile`` passes for a pin such as ``${version}``; else the pin."""
    variable = None if pin is None else _INTERPOLATION.fullmatch(pin.text)
    if variable is None:
        return pin
    for folder in files.list_folders_above(template, _TEMPLATE_DEPTH):
        for name in files.search(folder, TERRAFORM_SUFFIXES, "templatefile", posixpath.basename(template)):
            variables = Variables(files, name)
            for call in hcl.list_calls(hcl.parse_hcl(name, files.read(name) or ""), "templatefile"):
                path, arguments, *_ = (*hcl.list_items(call), (), ())
                value = hcl.get_attribute(hcl.get_group(arguments, "{"), variable[1])
                if value and resolve_path(name, variables.evaluate(path)) == template:
                    return variables.read_pin(value, f"{name}: {variable[1]}")
    return pin
