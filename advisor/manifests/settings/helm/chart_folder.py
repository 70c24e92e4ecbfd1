"""Charts in the checkout: a copy of the operator's chart, or an umbrella chart that depends on it."""

import posixpath
import re
from dataclasses import replace
from typing import Final

from advisor.errors import SettingsError
from advisor.knowledge.charts import CHART
from advisor.manifests.settings.files import REPOSITORY_DEPTH, Files
from advisor.manifests.settings.helm.release import ChartSource, SubchartLayer, YamlLayer
from advisor.manifests.settings.request import make_pin
from advisor.manifests.settings.yaml_file import Place

_OPERATOR_TEMPLATE: Final = re.compile(r"(?s)(?=.*kuberay).*(?:- /manager\b|\.Values\.operatorComm?and\b)")
_MAX_DEPTH: Final = 5
"""Of charts within charts. It ends the search if local dependencies form a cycle."""


def read_chart_folder(files: Files, folder: str, depth: int = 0) -> ChartSource | None:
    """Return the operator's chart in a folder; None if the folder has no chart, or one without the operator."""
    chart = _open(files, folder, "Chart.yaml")
    if chart is None:
        return None
    if depth > _MAX_DEPTH:
        raise SettingsError("its dependencies are nested too deeply", where=str(chart), hint="set the values by hand")
    # A wrapper may have the name of KubeRay's chart, so what a chart contains counts before its name.
    source = (
        _read_dependency(files, folder, chart, depth)
        or _read_subchart(files, posixpath.join(folder, "charts", CHART), CHART, depth)
        or _read_copy(files, folder, chart)
    )
    values = _open(files, folder, "values.yaml")
    if source is None or values is None:
        return source
    return replace(source, defaults=(*source.defaults, YamlLayer(values, is_writable=False)))


def find_chart_in_repository(files: Files, file_name: str, path: object) -> ChartSource | None:
    """Return the operator's chart at a path from the root of the repository that a file is in."""
    if not path:
        return None
    folders = (posixpath.join(root, str(path)) for root in files.list_folders_above(file_name, REPOSITORY_DEPTH))
    return next(filter(None, (read_chart_folder(files, folder) for folder in folders)), None)


def _read_subchart(files: Files, folder: str, name: str, depth: int) -> ChartSource | None:
    """Return the operator's chart in or below a subchart, as the parent sees it, which calls that subchart ``name``."""
    source = read_chart_folder(files, folder, depth + 1)
    if source is None:
        return None
    defaults = tuple(SubchartLayer(name, layer) for layer in source.defaults)
    is_wrapper = bool(source.key)
    return replace(source, key=(name, *source.key), name=source.name if is_wrapper else name, defaults=defaults)


def _read_dependency(files: Files, folder: str, chart: Place, depth: int) -> ChartSource | None:
    dependencies = _list_dependencies(chart) or _list_dependencies(_open(files, folder, "requirements.yaml"))
    if not dependencies:
        return None
    if len(dependencies) > 1:
        raise SettingsError(
            f"has {len(dependencies)} operators", where=dependencies[0].file.name, hint="set the values by hand"
        )
    (dependency,) = dependencies
    name, repository = str(dependency.get("alias") or CHART), str(dependency.get("repository"))
    local = repository.removeprefix("file://") if repository.startswith("file://") else f"charts/{CHART}"
    if subchart := _read_subchart(files, posixpath.join(folder, local), name, depth):
        return subchart
    pin = make_pin(dependency.get("version"), dependency.at("version"))
    if pin is None or pin.version is None:  # a range, which the lock file resolves
        for locked in _list_dependencies(_open(files, folder, "Chart.lock")):
            pin = make_pin(locked.get("version"), locked.at("version"))
    return ChartSource(pin, (name,), name)


def _list_dependencies(chart: Place | None) -> list[Place]:
    return [] if chart is None else [item for item in chart.list_items("dependencies") if item.get("name") == CHART]


def _read_copy(files: Files, folder: str, chart: Place) -> ChartSource | None:
    paths = files.search(posixpath.join(folder, "templates"), (".yaml", ".yml", ".tpl"))
    templates = {path: files.read(path) or "" for path in paths}
    if chart.get("name") == CHART:
        return ChartSource(make_pin(chart.get("version"), chart.at("version")), templates=templates)
    if _OPERATOR_TEMPLATE.match("".join(templates.values())):
        return ChartSource(name=str(chart.get("name")), templates=templates)
    return None


def _open(files: Files, folder: str, name: str) -> Place | None:
    file = files.open_yaml(posixpath.join(folder, name))
    return None if file is None else file.root
