"""The chart's values files, and templates of files that install the chart."""

import posixpath
import re
from dataclasses import replace
from typing import Final

from advisor.diagnosis.advice.patches import format_helm_values
from advisor.knowledge.charts import CHART
from advisor.manifests.settings.files import Files
from advisor.manifests.settings.helm.chart_folder import read_chart_folder
from advisor.manifests.settings.helm.refusal import list_advised_values, make_template_error
from advisor.manifests.settings.helm.release import ChartSource, Release, ValuePath, YamlLayer
from advisor.manifests.settings.request import PatchRequest, make_pin
from advisor.manifests.settings.slots import Slot
from advisor.manifests.settings.yaml_file import Place

_KEYS: Final = frozenset(
    """affinity annotations batchScheduler componentOverride configuration crNamespacedRbacEnable env featureGates
    fullnameOverride image imagePullSecrets kubeClient labels leaderElectionEnabled livenessProbe logging metrics
    nameOverride nodeSelector operatorCommand podSecurityContext priorityClassName rbacEnable readinessProbe
    reconcileConcurrency replicas resources securityContext service serviceAccount singleNamespaceInstall tolerations
    useKubernetesProxy watchNamespace""".split()
)
"""Top-level values (ray-project/kuberay, helm-chart/kuberay-operator/values.yaml)."""
_CHART_DEPTH: Final = 3
"""Values for an environment are often in a folder such as ``environments/prod`` of their chart."""
_CHART_LINE: Final = re.compile(rf"([ -]*)(?:chart|path): *[\"']?\S*{CHART}[\"']?\s*$")
_VERSION_LINE: Final = re.compile(r"([ -]*)(?:version|targetRevision): *[\"']?([^\"'#]*)")


def find_values_release(files: Files, document: Place) -> Release | None:
    """Return the release of a document with the chart's values; None for any other document."""
    values = document.value or {}
    if not isinstance(values, dict) or "kind" in values or "apiVersion" in values:
        return None
    chart = _find_own_chart(files, document)
    if chart is None and CHART in values:  # a dependency of a chart that is elsewhere
        chart = ChartSource(key=(CHART,))
    if chart is None and not _is_default_of_other_chart(files, document.file.name):
        image = str(document.get("image", "repository") or CHART)
        is_operator = _KEYS & values.keys() and ("kuberay" in image or "operator" in image)
        chart = ChartSource() if is_operator or not values else None
    layer = YamlLayer(document)
    return None if chart is None else Release(document.file.name, chart, (layer,), layer.add)


def _find_own_chart(files: Files, document: Place) -> ChartSource | None:
    for depth, folder in enumerate(files.list_folders_above(document.file.name, _CHART_DEPTH)):
        chart = read_chart_folder(files, folder)
        if chart is not None and (not depth or not chart.key or chart.key[0] in (document.value or {})):
            return chart
    return None


def _is_default_of_other_chart(files: Files, name: str) -> bool:
    folder, base = posixpath.split(name)
    return base == "values.yaml" and files.read(posixpath.join(folder, "Chart.yaml")) is not None


def is_template(name: str, text: str) -> bool:
    """Whether a file that is not YAML is a template for one that installs the chart, or for its values."""
    return ("{{" in text or "%{" in text) and "kuberay" in name + text and "kind: Deployment" not in text


def make_template_release(name: str, text: str, request: PatchRequest) -> Release:
    """Return the release in a template, which is not changed: its error says what to add and where."""
    lines = text.splitlines()
    start = next((number for number, line in enumerate(lines) if _CHART_LINE.match(line)), None)
    where = name if start is None else f"{name}: values of the release in line {start + 1}"

    def refuse(_: ValuePath) -> Slot:
        raise make_template_error(where, format_helm_values(list_advised_values(request)))

    release = Release(name, ChartSource(), (), refuse)
    if start is None:
        return release
    column = len(lines[start]) - len(lines[start].lstrip(" -"))
    for number in _list_sibling_lines(lines, start, column):
        if (match := _VERSION_LINE.match(lines[number])) and len(match[1]) == column:
            return replace(release, chart=ChartSource(make_pin(match[2], f"{name}, line {number + 1}")))
    return release


def _list_sibling_lines(lines: list[str], start: int, column: int) -> range:
    """Return the lines of the mapping that has a key at this line and column."""
    outside = [number for number, line in enumerate(lines) if line[:column].strip() and line.lstrip()[0] not in "#{%"]
    first = max((number for number in outside if number <= start), default=0)
    return range(first, min((number for number in outside if number > start), default=len(lines)))
