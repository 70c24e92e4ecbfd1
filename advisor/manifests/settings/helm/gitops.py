"""Releases in the YAML of Argo CD, Flux, k3s and helmfile."""

import posixpath
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from advisor.errors import InputError, InputFormatError
from advisor.knowledge.charts import CHART
from advisor.manifests.settings.files import REPOSITORY_DEPTH, Files, resolve_path
from advisor.manifests.settings.helm.chart_folder import find_chart_in_repository, read_chart_folder
from advisor.manifests.settings.helm.release import (
    ChartSource,
    Layer,
    NamedLayer,
    PostRenderer,
    Release,
    ValuePath,
    YamlLayer,
    is_operator_chart,
    make_named_layer,
)
from advisor.manifests.settings.manifests import list_objects
from advisor.manifests.settings.request import Pin, choose_oldest, make_pin
from advisor.manifests.settings.slots import Slot, make_field_slot
from advisor.manifests.settings.yaml_file import Place
from advisor.manifests.text_editor import block_lines
from advisor.manifests.yaml_tree import Value

YAML_SUFFIXES: Final = (".yaml", ".yml")
_PARAMETER: Final = re.compile(r"v?\{\{-?\s*\.?([\w.-]+?)\s*(?:\|\s*\w+\s*)?-?\}\}")
_UNREAD_HELMFILE_KEYS: Final = frozenset(
    "inherit postRenderer secrets setString setTemplate strategicMergePatches transformers valuesTemplate".split()
)
"""Further ways in which a release of a helmfile gets values or patches."""


def list_releases(files: Files, document: Place) -> list[Release]:
    """Return the operator's releases that a document describes."""
    kind = document.get("kind")
    read = _READERS.get(str(kind)) if kind else _read_helmfile
    return [] if read is None else list(read(files, document))


def _pin(place: Place) -> Pin | None:
    return make_pin(place.value, place)


def _read_git_chart(files: Files, path: Place, address: object, revision: Place) -> ChartSource | None:
    """Return the chart at a path of a Git repository; only KubeRay's own tags are versions of the chart."""
    if chart := find_chart_in_repository(files, path.file.name, path.value):
        return chart
    is_upstream = "kuberay" in str(address).rstrip("/").rpartition("/")[2]
    return ChartSource(_pin(revision) if is_upstream else None) if is_operator_chart(path.value) else None


def _read_argo(files: Files, document: Place) -> Iterator[Release]:
    spec = document.at("spec", "template", "spec") if document.get("kind") == "ApplicationSet" else document.at("spec")
    for source in spec.list_items("sources") or [spec.at("source")]:
        chart, path = None, str(source.get("path")).rstrip("/")
        if is_operator_chart(source.get("chart") or source.get("repoURL")) and path in ("None", "."):
            chart = ChartSource(_pin(source.at("targetRevision")))
        elif path.endswith(f"helm-chart/{CHART}"):
            chart = _read_git_chart(files, source.at("path"), source.get("repoURL"), source.at("targetRevision"))
        else:  # any other folder named like the chart may hold something else
            chart = find_chart_in_repository(files, source.file.name, source.get("path"))
        if chart is not None:
            chart = replace(chart, pin=_resolve_generated_pin(files, document, chart.pin))
            name = source.get("helm", "releaseName") or document.get("metadata", "name")
            patterns = tuple(
                text for item in source.list_items("helm", "valueFiles") if "{{" in (text := str(item.value))
            )
            release = _make_argo_release(files, source, chart)
            is_whole = release.is_whole and not _may_override_template(document)
            yield replace(release, name=str(name), file_patterns=patterns, is_whole=is_whole)


def _may_override_template(document: Place) -> bool:
    """Whether an ApplicationSet may give its Applications values that are not in its template."""
    generators = [item.value for item in document.list_items("spec", "generators") if isinstance(item.value, dict)]
    options = [value for generator in generators for value in generator.values() if isinstance(value, dict)]
    return bool(document.get("spec", "templatePatch")) or any("template" in option for option in options)


def _resolve_generated_pin(files: Files, document: Place, pin: Pin | None) -> Pin | None:
    """Return the oldest version that an ApplicationSet's generators give a parameter such as ``{{.version}}``."""
    parameter = None if pin is None else _PARAMETER.fullmatch(pin.text)
    if parameter is None:
        return pin
    places, pins = [document.at("spec", "generators")], []
    for place in places:
        places += place.list_items()
        if isinstance(place.value, dict):
            places += (place.at(key) for key in place.value if isinstance(key, str))
            pins.append(_pin(place.at(*parameter[1].split("."))))
        if place.path[-1:] == ("git",):
            for item in place.list_items("files"):
                places += _list_generator_files(files, document.file.name, str(item.get("path")))
    return choose_oldest([pin, *pins])


def _list_generator_files(files: Files, name: str, pattern: str) -> Iterator[Place]:
    """Yield the documents of the files that a Git generator reads."""
    root = files.find_root(name)
    for path in files.search_below(root, (posixpath.splitext(pattern)[1],)):
        if files.matches(path, posixpath.join(root, pattern)):
            with suppress(InputError):
                yield from files.open_or_create_yaml(path).list_documents()


def _make_argo_release(files: Files, source: Place, chart: ChartSource) -> Release:
    """Parameters win over ``valuesObject``, which replaces the text ``values``; both win over files."""
    helm = source.at("helm")
    inline = helm.at("values", None) if helm.get("values") and not helm.get("valuesObject") else helm.at("valuesObject")
    before, parameters = list(_list_argo_files(files, source)), make_named_layer(helm.list_items("parameters"))

    try:
        is_mapping = isinstance(inline.value, dict | None)
    except InputFormatError:  # a template of an ApplicationSet
        is_mapping = False
    if not is_mapping:
        return Release(str(source), chart, (*before, parameters), partial(_make_item_slot, helm.at("parameters")))
    is_whole = len(before) == len(helm.list_items("valueFiles")) and not helm.get("fileParameters")
    layers = (*before, YamlLayer(inline), parameters)
    return Release(str(source), chart, layers, YamlLayer(inline).add, is_whole=is_whole)


def _make_item_slot(items: Place, path: ValuePath) -> Slot:
    """Return the slot of a new value in a list of names and values."""
    return Slot(items, None, lambda text: items.add({"name": ".".join(path), "value": text}))


def _list_argo_files(files: Files, source: Place) -> Iterator[Layer]:
    """Yield the values files in the checkout, read-only: the Application may refer to other files of that name."""
    for entry in source.list_items("helm", "valueFiles"):
        name = str(entry.value)
        path = name.partition("/")[2] if name.startswith("$") else posixpath.join(str(source.get("path")), name)
        for root in files.list_folders_above(source.file.name, REPOSITORY_DEPTH):
            with suppress(InputError):
                if file := files.open_yaml(posixpath.join(root, path)):
                    yield YamlLayer(file.root, is_writable=False)
                    break


def _read_flux(files: Files, document: Place) -> Iterator[Release]:
    spec = document.at("spec")
    chart = _find_flux_chart(files, spec)
    if chart is None:
        return
    renderers = spec.list_items("postRenderers")

    def add_patch(name: str, operations: Value) -> None:
        # The chart has one Deployment, whose name may come from values that are not in the file.
        target: Value = {"kind": "Deployment", "name": name} if chart.key else {"kind": "Deployment"}
        patch: Value = {"target": target, "patch": "\n".join(block_lines(operations, 2, 2))}
        if renderers and list(renderers[-1].get("kustomize") or ()) == ["patches"]:
            renderers[-1].at("kustomize", "patches").add(patch)
        else:
            spec.at("postRenderers").add({"kustomize": {"patches": [patch]}})

    patches = tuple(renderer.at("kustomize") for renderer in renderers)
    values = YamlLayer(spec.at("values"))
    references = {str(item.get("targetPath")): _make_reference_slot(item) for item in spec.list_items("valuesFrom")}
    usual_name = "-".join(map(str, filter(None, (spec.get("targetNamespace"), document.get("metadata", "name")))))
    name = str(spec.get("releaseName") or usual_name)
    post_renderer = PostRenderer(spec.at("postRenderers"), patches, add_patch)
    has_unread_values = any(not item.get("targetPath") for item in spec.list_items("valuesFrom"))
    template = spec.at("chart", "spec")
    may_have_files = (
        spec.get("chartRef", "kind") == "HelmChart" or template.get("valuesFiles") or template.get("valuesFile")
    )
    is_whole = not (has_unread_values or may_have_files)
    layers = (values, NamedLayer(references))
    yield Release(str(spec), chart, layers, values.add, name, post_renderer, is_whole=is_whole)


def _make_reference_slot(reference: Place) -> Slot:
    """Return the slot of a value from a ConfigMap or Secret, which wins over the inline values."""
    return Slot(reference, f"{reference.get('kind')} {reference.get('name')}", reference.set)


def _find_flux_chart(files: Files, spec: Place) -> ChartSource | None:
    template = spec.at("chart", "spec")
    if spec.get("chartRef"):
        source = _find_flux_source(files, spec.at("chartRef"))
        if source is None:
            return ChartSource() if is_operator_chart(spec.get("chartRef", "name")) else None
        if source.get("kind") != "HelmChart":
            return ChartSource(_pin(_get_revision(source))) if is_operator_chart(source.get("spec", "url")) else None
        template = source.at("spec")
    if template.get("sourceRef", "kind") in ("GitRepository", "Bucket"):
        source = _find_flux_source(files, template.at("sourceRef")) or template.at("sourceRef")
        return _read_git_chart(files, template.at("chart"), source.get("spec", "url"), _get_revision(source))
    return ChartSource(_pin(template.at("version"))) if is_operator_chart(template.get("chart")) else None


def _get_revision(source: Place) -> Place:
    return source.at("spec", "ref", "semver" if source.get("spec", "ref", "semver") else "tag")


def _find_flux_source(files: Files, reference: Place) -> Place | None:
    """Return the object that a reference names, from the same file or one beside it."""
    kind, name, own = str(reference.get("kind")), str(reference.get("name")), reference.file.name
    for path in (own, *files.search(posixpath.dirname(own), YAML_SUFFIXES, kind, name)):
        with suppress(InputError):
            for item in list_objects(files.open_or_create_yaml(path)):
                if (item.get("kind"), item.get("metadata", "name")) == (kind, name):
                    return item
    return None


def _read_k3s(_: Files, document: Place) -> Iterator[Release]:
    spec = document.at("spec")
    if not (str(document.get("apiVersion")).startswith("helm.cattle.io/") and is_operator_chart(spec.get("chart"))):
        return
    given = spec.get("set") if isinstance(spec.get("set"), dict) else {}
    named = NamedLayer({name: make_field_slot(spec.at("set", name)) for name in given})

    def add_value(path: ValuePath) -> Slot:
        place = spec.at("set", ".".join(path))
        return Slot(place, None, place.set)

    chart, layers = ChartSource(_pin(spec.at("version"))), (YamlLayer(spec.at("valuesContent", None)), named)
    yield Release(str(spec), chart, layers, add_value, str(document.get("metadata", "name")))


def _read_helmfile(files: Files, document: Place) -> Iterator[Release]:
    for entry in document.list_items("releases"):
        chart = read_chart_folder(files, resolve_path(entry.file.name, entry.get("chart")))
        if chart is None and is_operator_chart(entry.get("chart")):
            chart = ChartSource(_pin(entry.at("version")))
        if chart is not None:
            yield _make_helmfile_release(files, entry, chart)


def _make_helmfile_release(files: Files, entry: Place, chart: ChartSource) -> Release:
    """``set`` wins over ``values``; values are changed in place unless a later template may override them."""
    layers: list[YamlLayer] = []
    for item in entry.list_items("values"):
        place = item if isinstance(item.value, dict) else _open_plain_values(files, item)
        if place is None:
            layers = [replace(layer, is_writable=False) for layer in layers]
        else:
            layers.append(YamlLayer(place))

    def add_value(path: ValuePath) -> Slot:
        if layers and layers[-1].is_writable:
            return layers[-1].add(path)
        return _make_item_slot(entry.at("set"), path)

    def add_patch(name: str, operations: Value) -> None:
        target: Value = {"group": "apps", "version": "v1", "kind": "Deployment", "name": name}
        entry.at("jsonPatches").add({"target": target, "patch": operations})

    post_renderer = PostRenderer(
        entry.at("jsonPatches"), (entry,), add_patch, "helmfile needs kustomize for this patch."
    )
    named = make_named_layer(entry.list_items("set"))
    is_whole = len(layers) == len(entry.list_items("values")) and not any(map(entry.get, _UNREAD_HELMFILE_KEYS))
    name = str(entry.get("name"))
    return Release(str(entry), chart, (*layers, named), add_value, name, post_renderer, is_whole=is_whole)


def _open_plain_values(files: Files, item: Place) -> Place | None:
    path = resolve_path(item.file.name, item.value)
    file = files.open_yaml(path) if path.endswith(YAML_SUFFIXES) else None
    return None if file is None else file.root


_READERS: Final[Mapping[str, Callable[[Files, Place], Iterator[Release]]]] = {
    "Application": _read_argo,
    "ApplicationSet": _read_argo,
    "HelmRelease": _read_flux,
    "HelmChart": _read_k3s,
}
