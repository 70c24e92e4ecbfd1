"""Finds the files of a repository that install the chart with a given values file."""

import posixpath
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Final

from advisor.errors import AdvisorError
from advisor.manifests.settings.files import Files, resolve_path
from advisor.manifests.settings.helm.gitops import YAML_SUFFIXES, list_releases
from advisor.manifests.settings.helm.mention import find_mention
from advisor.manifests.settings.helm.pin_variables import resolve_pin
from advisor.manifests.settings.helm.release import ChartSource, Release, YamlLayer
from advisor.manifests.settings.helm.terraform import list_terraform_releases
from advisor.manifests.settings.helm.terraform_variables import TERRAFORM_SUFFIXES
from advisor.manifests.settings.kustomize_build import KUSTOMIZATION_NAMES, BuiltOperator, is_kustomization
from advisor.manifests.settings.manifests import list_objects
from advisor.manifests.settings.request import PatchRequest, choose_oldest
from advisor.manifests.settings.yaml_file import YamlFile

_SUFFIXES: Final = (
    *YAML_SUFFIXES,
    *TERRAFORM_SUFFIXES,
    *".md .sh .mk .py .ts .go .hcl .gotmpl .j2 .jsonnet Makefile justfile Justfile Tiltfile".split(),
)
_PLACEHOLDER: Final = re.compile(r"\{\{.*?\}\}|\$\{.*?\}|\$\(.*?\)|\$\w+")
_PATH: Final = re.compile(r"[\w*./-]+\.ya?ml\b")


def add_installer(files: Files, values: YamlFile, release: Release, request: PatchRequest) -> Release:
    """Complete a values file's release with the chart of the file that uses it; of several, the oldest chart."""
    if release.chart.pin or release.chart.templates:
        return release
    users: list[Release] = []
    root, above = files.find_root(values.name), posixpath.join(posixpath.dirname(values.name), "..")
    names = [*files.search_below(root, _SUFFIXES, "ray"), *files.search_below(root, KUSTOMIZATION_NAMES, "Generator")]
    if len(list(files.list_folders_above(values.name, 2))) > 1:  # without Git, it may be above the root
        names += files.search(above, _SUFFIXES, "ray")
    for name in dict.fromkeys(names):
        found: list[Release] = []
        with suppress(AdvisorError):
            found = list(_list_users(files, name, values, request))
        mention = None if found or name == values.name else find_mention(name, files.read(name) or "")
        if mention is not None and mention.pin is not None and _names_file(files, mention.text, name, values):
            pin = replace(mention.pin, is_default=name.endswith(".md"))  # a manual may be outdated
            found = [replace(release, chart=ChartSource(pin))]
        users += (resolve_pin(files, name, user) for user in found)
    users = [user for user in users if not (user.chart.pin and user.chart.pin.is_default)] or users
    if not users:
        return release
    oldest = choose_oldest([user.chart.pin for user in users])
    user = next(user for user in users if user.chart.pin == oldest)
    # The result has neither the users' other values nor their patches, so none of those may set the limit.
    is_whole = all(other.has_default_cpu_limit and not other.installer for other in users)
    return replace(release, chart=user.chart, name=user.name, installer=user.installer, is_whole=is_whole)


def _list_users(files: Files, name: str, values: YamlFile, request: PatchRequest) -> Iterator[Release]:
    """Yield the releases in a file of a known form that use a values file."""
    releases: list[Release] = []
    if name.endswith(TERRAFORM_SUFFIXES):
        releases = list_terraform_releases(files, name, request)
    elif name.endswith(YAML_SUFFIXES) and is_kustomization(file := files.open_or_create_yaml(name)):
        if posixpath.basename(values.name) not in file.text:
            return
        operator = BuiltOperator(files)
        operator.read(file)
        releases = [] if operator.release is None else [replace(operator.release, installer=name)]
        if operator.release_file and values.name in map(
            files.normalise, _list_generated_files(file)
        ):  # Flux's valuesFrom
            for item in list_objects(files.open_or_create_yaml(operator.release_file)):
                yield from (replace(found, installer=operator.release_file) for found in list_releases(files, item))
    elif name.endswith(YAML_SUFFIXES):
        releases = [release for item in list_objects(file) for release in list_releases(files, item)]
    for release in releases:
        is_layer = any(isinstance(layer, YamlLayer) and layer.place.file is values for layer in release.layers)
        if is_layer or _names_file(files, " ".join(release.file_patterns), name, values):
            yield replace(release, installer=name) if release.post_renderer else release


def _list_generated_files(kustomization: YamlFile) -> Iterator[str]:
    """Yield the files that a kustomization puts into ConfigMaps and Secrets."""
    root = kustomization.root
    for generator in (*root.list_items("configMapGenerator"), *root.list_items("secretGenerator")):
        for entry in generator.list_items("files"):
            yield resolve_path(kustomization.name, str(entry.value).rpartition("=")[2])


def _names_file(files: Files, text: str, name: str, values: YamlFile) -> bool:
    """Whether a file's text has a path of the values file, from its folder or the root; a variable matches any text."""
    paths = [path.removeprefix("*/") for path in _PATH.findall(_PLACEHOLDER.sub("*", text))]
    folders = (posixpath.dirname(name), files.find_root(values.name))
    return any(files.matches(values.name, posixpath.join(folder, path)) for path in paths for folder in folders)
