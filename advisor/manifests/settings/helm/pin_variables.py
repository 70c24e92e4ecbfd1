"""Finds the version behind a variable in a pin, such as ``${KUBERAY_VERSION}`` or ``{{ version }}``."""

import re
from dataclasses import replace
from typing import Final

from advisor.manifests.settings.files import Files
from advisor.manifests.settings.helm.release import Release
from advisor.manifests.settings.helm.terraform_variables import TERRAFORM_SUFFIXES, resolve_template_pin
from advisor.manifests.settings.request import Pin

_VARIABLE: Final = re.compile(r"v?[$({ ]*([A-Za-z_]\w*)[)} ]*")
_DEFAULT: Final = re.compile(r"(?:\$\{\w+:?[-=]|\{\{.*default\W+)(v?\d[\w.-]*)")
_SUFFIXES: Final = (".env", ".sh", ".mk", ".yaml", ".yml", ".py", "Makefile")


def resolve_pin(files: Files, name: str, release: Release) -> Release:
    """Return the release in a file with the value of its pin's variable, if the files give exactly one."""
    pin = resolve_template_pin(files, name, release.chart.pin)
    if pin is not None and pin.version is None and not name.endswith(TERRAFORM_SUFFIXES):
        if default := _DEFAULT.match(pin.text):
            pin = Pin(default[1], pin.where, is_default=True)
        elif variable := _VARIABLE.fullmatch(pin.text):
            pin = _find_value(files, name, variable[1]) or pin
    return replace(release, chart=replace(release.chart, pin=pin))


def _find_value(files: Files, name: str, variable: str) -> Pin | None:
    """Return a variable's value in a file; one that is named after Ray may also be set elsewhere in the repository."""
    assignment = re.compile(rf"(?m)^[ \t]*(?:\w+ )?{variable} *(?::|[:?]?=) *[\"']?(.*?)(v?\d+\.\d+[\w.-]*)")
    others = files.search_below(files.find_root(name), _SUFFIXES, variable) if "ray" in variable.lower() else []
    for paths in ([name], others):
        pins = {
            version: Pin(version, f"{path}: {variable}", is_default=bool(before) or path != name)
            for path in paths
            for before, version in assignment.findall(files.read(path) or "")
        }
        if pins:
            return pins.popitem()[1] if len(pins) == 1 else None
    return None
