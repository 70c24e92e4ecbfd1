"""The chart's values files."""

import posixpath
import re
from typing import Any, Final

from advisor.errors import NothingToAnalyseError, SettingsError
from advisor.knowledge.charts import CHART
from advisor.manifests.settings.files import Files
from advisor.manifests.settings.helm.chart_folder import read_chart_folder
from advisor.manifests.settings.helm.mention import find_mention
from advisor.manifests.settings.helm.release import ChartSource, Release, YamlLayer
from advisor.manifests.settings.yaml_file import Place

_KEYS: Final = frozenset(
    """affinity annotations batchScheduler componentOverride configuration crNamespacedRbacEnable env featureGates
    fullnameOverride image imagePullSecrets kubeClient labels leaderElectionEnabled livenessProbe logging metrics
    nameOverride nodeSelector operatorCommand podSecurityContext priorityClassName rbacEnable readinessProbe
    reconcileConcurrency replicas resources securityContext service serviceAccount singleNamespaceInstall tolerations
    useKubernetesProxy watchNamespace""".split()
)
"""Top-level values (ray-project/kuberay, helm-chart/kuberay-operator/values.yaml)."""
_OWN_KEYS: Final = frozenset(
    """batchScheduler crNamespacedRbacEnable featureGates kubeClient leaderElectionEnabled operatorCommand
    reconcileConcurrency useKubernetesProxy watchNamespace""".split()
)
"""Those that other charts are unlikely to have."""
_WORKLOAD_KEYS: Final = _OWN_KEYS | set(
    """args image rayStartParams replicaCount replicas resources resourcesPreset watchAllNamespaces
    watchNamespaces""".split()
)
"""Values of a workload. KubeRay's chart has one workload, whose values are at the top."""
_OTHER_IMAGE: Final = re.compile(r"(?:apiserver|dashboard|historyserver)$")
"""KubeRay's other programs."""
_CHART_DEPTH: Final = 3
"""Values for an environment are often in a folder such as ``environments/prod`` of their chart."""


def find_values_release(files: Files, document: Place) -> Release | None:
    """Return the release of a document with the chart's values; None for any other document."""
    values = document.value or {}
    if not isinstance(values, dict) or "kind" in values or "apiVersion" in values:
        return None
    chart = _find_own_chart(files, document)
    if chart is None and not values.keys() <= _KEYS and find_mention(document.file.name, document.file.text):
        return None  # it installs the chart, like a pipeline with the key env
    if chart is None and CHART in values:  # a dependency of a chart that is elsewhere
        chart = ChartSource(key=(CHART,))
    if chart is None and not _is_default_of_other_chart(files, document.file.name):
        image = str(document.get("image", "repository") or CHART)
        is_operator = (
            _KEYS & values.keys() and ("kuberay" in image or "operator" in image) and not _OTHER_IMAGE.search(image)
        )
        if is_operator or "operator" in values:
            _reject_other_chart(document.file.name, values)
        chart = ChartSource() if is_operator or not values else None
    layer = YamlLayer(document)
    return None if chart is None else Release(document.file.name, chart, (layer,), layer.add)


def reject_unseen_wrapper(release: Release) -> None:
    """Raise a SettingsError if a release has the operator's values one level deeper than its chart would read them.

    Either the chart is a wrapper with the name of KubeRay's, or those values are misplaced. Only the chart can tell.
    """
    if release.chart.templates:
        return
    for layer in (*release.chart.defaults, *release.layers):
        values = layer.get(release.chart.key)
        for key in _list_unknown_sections(values) if isinstance(values, dict) else ():
            if key == CHART or _OWN_KEYS & values[key].keys():
                path = ".".join((*release.chart.key, str(key)))
                raise SettingsError(
                    f"has values below `{path}`, where only a wrapper of KubeRay's chart reads them, "
                    "so nothing was written",
                    where=release.where,
                    hint="if the chart is a wrapper, run without --write-patch, and put the advised values there. "
                    "Otherwise those values have no effect: move them one level up",
                )


def _list_unknown_sections(values: dict[Any, Any]) -> list[Any]:
    """Return the keys of the mappings that KubeRay's chart does not read, except the usual places for anchors."""
    unknown = (key for key in values if key not in _KEYS and key != "global" and not str(key).startswith(("x-", ".")))
    return [key for key in unknown if isinstance(values[key], dict)]


def _reject_other_chart(name: str, values: dict[Any, Any]) -> None:
    """Raise for values that keep a workload below a key which KubeRay's chart lacks; Helm ignores unknown values."""
    sections = [key for key in _list_unknown_sections(values) if _WORKLOAD_KEYS & values[key].keys()]
    if not sections or _OWN_KEYS & values.keys():
        return
    hint = f"name the values of the chart {CHART}, or the Chart.yaml that depends on it"
    if "operator" in sections:  # bitnami/charts, bitnami/kuberay/templates/operator/deployment.yaml
        hint = (
            "run without --write-patch, and set the advised flags by hand. Bitnami's chart takes them in "
            "operator.args, which replaces its default arguments, and the limits in operator.resources"
        )
    message = f"has values of another chart ({CHART} does not read `{sections[0]}`), so nothing was written"
    raise NothingToAnalyseError(message, where=name, hint=hint)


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
