"""A Helm release of the operator: its chart, and its values in rising order of precedence."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Protocol

from advisor.knowledge.charts import CHART
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.manifests.settings.request import Pin
from advisor.manifests.settings.slots import Slot, make_field_slot
from advisor.manifests.settings.yaml_file import Place
from advisor.manifests.yaml_tree import Value

ValuePath = tuple[str, ...]
_MAX_NAME_LENGTH = 63
_CPU_LIMIT = ("resources", "limits", "cpu")


class Layer(Protocol):
    """One source of a release's values."""

    def get(self, path: ValuePath) -> Any:
        """Return a value; None if this source lacks it."""

    def find_slot(self, path: ValuePath) -> Slot | None:
        """Return the slot of a value that this source has; None if the source must not be changed."""


@dataclass(frozen=True, slots=True)
class YamlLayer:
    """Values in YAML."""

    place: Place
    is_writable: bool = True

    def get(self, path: ValuePath) -> Any:
        """Return a value; None if it is missing."""
        return self.place.get(*path)

    def find_slot(self, path: ValuePath) -> Slot | None:
        """Return the slot of a value; None if the file must not be changed."""
        return self.add(path) if self.is_writable else None

    def add(self, path: ValuePath) -> Slot:
        """Return the slot of a value, which may be missing."""
        return make_field_slot(self.place.at(*path))


@dataclass(frozen=True, slots=True)
class NamedLayer:
    """Values by dotted name, as ``helm --set`` takes them."""

    slots: Mapping[str, Slot]

    def get(self, path: ValuePath) -> Any:
        """Return a value's text; None if it is missing."""
        slot = self.find_slot(path)
        return None if slot is None else slot.present

    def find_slot(self, path: ValuePath) -> Slot | None:
        """Return the slot of a value; None if it is missing."""
        return self.slots.get(".".join(path))


@dataclass(frozen=True, slots=True)
class SubchartLayer:
    """A subchart's own values, which its parent sees below ``key``."""

    key: str
    values: Layer

    def get(self, path: ValuePath) -> Any:
        """Return a value; None if it is missing."""
        return self.values.get(path[1:]) if path[:1] == (self.key,) else None

    def find_slot(self, path: ValuePath) -> None:
        """Return None: a subchart is never changed, since Helm may fetch it again."""


@dataclass(frozen=True, slots=True)
class ChartSource:
    """Where the operator's chart comes from."""

    pin: Pin | None = None
    key: ValuePath = ()  # of its values in an umbrella chart
    name: str = CHART  # an alias replaces it, also as the container's name
    templates: Mapping[str, str] = field(default_factory=dict)  # of a copy in the checkout, by path
    defaults: tuple[Layer, ...] = ()  # an umbrella chart's or a copy's own values


@dataclass(frozen=True, slots=True)
class PostRenderer:
    """Patches that a tool applies to the rendered chart."""

    place: Place
    patches: tuple[Place, ...]  # mappings with the keys of a kustomization
    add: Callable[[str, Value], None]  # takes the Deployment's name and a JSON patch
    note: str = ""


@dataclass(frozen=True, slots=True)
class Release:
    """The operator's release; ``add_value`` gives the slot of a new value, which wins over all ``layers``."""

    where: str
    chart: ChartSource
    layers: tuple[Layer, ...]
    add_value: Callable[[ValuePath], Slot]
    name: str = CHART
    post_renderer: PostRenderer | None = None
    installer: str = ""  # the file that uses this values file, if it can patch the rendered chart
    file_patterns: tuple[str, ...] = ()  # of further values files, with the variables of a template
    is_whole: bool = False  # no source of values that was not read can set the CPU limit

    def get(self, *path: str) -> Any:
        """Return the effective value; None if none is set."""
        layer = self._find_layer((*self.chart.key, *path))
        return None if layer is None else layer.get((*self.chart.key, *path))

    def find_slot(self, name: str) -> Slot:
        """Return the slot of a value such as ``kubeClient.qps``: where it is set, or else a new one."""
        path = (*self.chart.key, *name.split("."))
        layer = self._find_layer(path)
        if layer is None:
            return self.add_value(path)
        return layer.find_slot(path) or replace(self.add_value(path), present=str(layer.get(path)))

    def may_remove(self, *path: str) -> bool:
        """Whether the values may remove a default of the chart: by null, or by an expression in place of a mapping."""
        full_path = (*self.chart.key, *path)
        for layer in (*self.chart.defaults, *self.layers):
            for depth, key in enumerate(full_path):
                parent = layer.get(full_path[:depth])
                if parent is None:
                    continue
                if not isinstance(parent, dict) or parent.get(key, "") is None:
                    return True
        return str(self.get(*path)) == "null"  # as helm --set spells it

    @property
    def has_default_cpu_limit(self) -> bool:
        """Whether the files show that the operator gets `CHART_CPU_LIMIT_CORES`. A copy has its own defaults."""
        if not self.is_whole or self.chart.templates:
            return False
        if self.get(*_CPU_LIMIT) is not None or self.may_remove(*_CPU_LIMIT):
            return False
        # Kubernetes refuses a request above the limit, so with such a request something else must raise the limit.
        requested_cores = parse_kubernetes_quantity(str(self.get("resources", "requests", "cpu") or 0))
        return requested_cores is not None and requested_cores <= CHART_CPU_LIMIT_CORES

    @property
    def is_configured(self) -> bool:
        """Whether the values make the operator read a configuration file."""
        return str(self.get("configuration", "enabled")).lower() == "true"

    @property
    def lacks_feature_gates(self) -> bool:
        """Whether the values remove all feature gates, which leaves an empty argument in their place."""
        for layer in reversed((*self.chart.defaults, *self.layers)):
            if isinstance(values := layer.get(self.chart.key), dict) and "featureGates" in values:
                return not values["featureGates"]
        return False

    @property
    def deployment_name(self) -> str:
        """The Deployment's name (kuberay, helm-chart/kuberay-operator/templates/_helpers.tpl)."""
        full, short = (
            CHART if (name := self.get(key)) is None else name for key in ("fullnameOverride", "nameOverride")
        )
        short = str(short or self.chart.name)
        return str(full or (self.name if short in self.name else f"{self.name}-{short}"))[:_MAX_NAME_LENGTH]

    def _find_layer(self, path: ValuePath) -> Layer | None:
        layers = reversed((*self.chart.defaults, *self.layers))
        return next((layer for layer in layers if layer.get(path) is not None), None)


def is_operator_chart(reference: object) -> bool:
    """Whether a name, path or address ends with the operator's chart."""
    return str(reference).strip().rstrip("/").rpartition("/")[2] == CHART


def make_named_layer(items: list[Place]) -> NamedLayer:
    """Return the values in a list of mappings with ``name`` and ``value``."""
    return NamedLayer({str(item.get("name")): make_field_slot(item.at("value")) for item in items})
