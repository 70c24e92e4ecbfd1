"""Helpers that apply advice with given values to file texts."""

import difflib
from typing import Any

import pytest

from advisor.errors import AdvisorError
from advisor.knowledge.command_line import flag_values
from advisor.manifests.settings.checkout import Checkout
from advisor.model.advice import Advice, Direction, KnobAdvice, keep_setting
from advisor.model.setting_table import SettingName
from tests.chart.helm import parsed

ALL = {"concurrency": 16, "qps": 300, "burst": 600, "cpu_cores": 2.5}
FLAGS = {"reconcile-concurrency": "16", "qps": "300", "burst": "600"}


def advise(direction: Direction = Direction.RAISE, **values: float) -> Advice:
    moved = {name: KnobAdvice(direction=direction, current=1, value=value, reason="") for name, value in values.items()}
    return Advice(**{name: keep_setting(None, "") for name in SettingName} | moved)


def patch(text: str, version: str = "1.7.0", **values: Any) -> str:
    checkout = Checkout("file.yaml", {"file.yaml": text}.get)
    checkout.apply(advise(**values), version, ())
    return checkout.changed_texts.get("file.yaml", text)


def diff(before: str, after: str) -> list[str]:
    """The lines that differ, each with its sign."""
    lines = list(difflib.unified_diff(before.split("\n"), after.split("\n"), n=0))[2:]
    return [line for line in lines if line[0] in "+-"]


def split_settings(text: str) -> tuple[dict[str, str], object, list[Any]]:
    """Split manifests into the operator's tuning flags, CPU limit and the rest."""
    objects = [item for document in parsed(text) for item in document.get("items", [document])]
    pods = [obj["spec"]["template"]["spec"] for obj in objects if "template" in obj.get("spec", {})]
    (container,) = (
        container for pod in pods for container in pod["containers"] if "kuberay/operator" in container["image"]
    )
    flags = container["args"] = flag_values(tuple(container.get("args") or ()))
    cpu = container.setdefault("resources", {}).setdefault("limits", {}).pop("cpu", None)
    return {name: flags.pop(name) for name in FLAGS if name in flags}, cpu, objects


def open_files(files: dict[str, str], path: str) -> Checkout:
    def list_folder(folder):
        prefix = "" if folder == "." else f"{folder}/"
        return {name.removeprefix(prefix).partition("/")[0] for name in files if name.startswith(prefix)}

    return Checkout(path, files.get, list_folder)


def patch_files(files: dict[str, str], running: str | None = None, args: tuple[str, ...] = (), **values: float):
    """Patch the first file; return the changed texts and all notes.

    A second run must change nothing.
    """
    path, advice = next(iter(files)), advise(**values or {"concurrency": 4})
    checkout = open_files(files, path)
    notes = "\n".join(edit.note for edit in checkout.apply(advice, running, args)).strip()
    again = open_files(files | checkout.changed_texts, path)
    again.apply(advice, running, args)
    assert again.changed_texts == {}
    return checkout.changed_texts, notes


def refuse_files(files: dict[str, str], running: str | None = None, **values: float) -> AdvisorError:
    with pytest.raises(AdvisorError) as raised:
        patch_files(files, running, **values)
    return raised.value
