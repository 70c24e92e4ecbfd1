"""Settings in manifests: the operator's container, and its configuration file."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from advisor.errors import SettingsError
from advisor.knowledge.defaults import CONTAINER_NAME, OPERATOR_IMAGE
from advisor.knowledge.managers import describe_precondition, find_manager
from advisor.manifests.settings.request import PatchRequest, check_operator, make_image_pin, reject_indirect_start
from advisor.manifests.settings.slots import RESTART, Slot, find_flag_slot, make_field_slot, read_words
from advisor.manifests.settings.yaml_file import Place, YamlFile
from advisor.model.setting_table import FLAG_SETTINGS, RESOURCE_LIMITS, SETTINGS, SettingName

CONTAINERS: Final = ("spec", "template", "spec", "containers")
_CONFIGURATION_GROUP: Final = "config.ray.io/"
_SIDECAR_FLAG: Final = "--operator-cpu-limit"


def list_objects(file: YamlFile) -> list[Place]:
    """Return the documents of a file, with the items of lists in place of the lists."""
    return [item for document in file.list_documents() for item in document.list_items("items") or [document]]


def find_container(deployment: Place) -> Place | None:
    """Return the operator's container, by its name or image; None in any other object."""
    containers = deployment.list_items(*CONTAINERS) if deployment.get("kind") == "Deployment" else []
    matches = [container for container in containers if container.get("name") == CONTAINER_NAME]
    matches += [container for container in containers if OPERATOR_IMAGE.fullmatch(str(container.get("image")))]
    return matches[0] if matches else None


def list_command_flags(container: Place) -> list[Place]:
    """Return the words after the program in a container's ``command``."""
    command = container.list_items("command")
    reject_indirect_start(read_words(command), str(container))
    return command[1:]


def find_configurations(objects: Sequence[Place]) -> list[Place]:
    """Return the operator's configuration files, alone or in ConfigMaps."""
    places = list(objects)
    for obj in objects:
        if obj.get("kind") == "ConfigMap" and isinstance(data := obj.get("data"), dict):
            places += [obj.at("data", key, None) for key, text in data.items() if _CONFIGURATION_GROUP in str(text)]
    return [place for place in places if str(place.get("apiVersion")).startswith(_CONFIGURATION_GROUP)]


def find_configuration_slot(configuration: Place, setting: str) -> Slot:
    """Return a setting's slot in the configuration file."""
    if setting in RESOURCE_LIMITS:
        raise SettingsError(
            f"the {SETTINGS[setting].resource} limit is not set in the operator's configuration file",
            where=str(configuration),
            hint="name the file with the operator's Deployment",
        )
    return make_field_slot(configuration.at(SETTINGS[setting].configuration_field), RESTART)


def find_deployment_slot(deployment: Place, objects: Sequence[Place], setting: str, request: PatchRequest) -> Slot:
    """Return a setting's slot in the operator's Deployment, or in its ConfigMap among the objects."""
    container = find_container(deployment)
    assert container is not None
    note = check_operator(make_image_pin(container.get("image"), container.at("image")), setting, request)
    manager_note = _check_manager(deployment, setting)
    return _find_container_slot(deployment, container, objects, setting).with_notes(note, manager_note)


def _check_manager(deployment: Place, setting: str) -> str:
    """Return a note if the Deployment's owner may undo a setting; raise a SettingsError if it is known to."""
    owners = deployment.at("metadata", "ownerReferences")
    controllers = [str(owner.get("apiVersion")) for owner in owners.list_items() if owner.get("controller")]
    annotations = deployment.get("metadata", "annotations")
    manager = find_manager(controllers, annotations if isinstance(annotations, dict) else {})
    precondition = describe_precondition(manager, changes_flags=setting in FLAG_SETTINGS)
    if precondition and manager == "openshift-ai":
        message = f"the Deployment's owner would undo {SETTINGS[setting].flag}, so nothing was written"
        raise SettingsError(message, where=str(owners), hint=precondition)
    return precondition


def _find_container_slot(deployment: Place, container: Place, objects: Sequence[Place], setting: str) -> Slot:
    if setting in RESOURCE_LIMITS:
        is_patch = not deployment.get("spec", "selector")
        limit = container.at("resources", "limits", SETTINGS[setting].resource)
        slot = replace(make_field_slot(limit), has_default=is_patch)
        if setting == SettingName.CPU and _SIDECAR_FLAG in str(deployment.get(*CONTAINERS)):
            return replace(slot, note=f"The watcher's {_SIDECAR_FLAG} still has the old limit: run inject again.")
        return slot
    arguments, args = [*list_command_flags(container), *container.list_items("args")], container.at("args")
    if find_flag_slot(arguments, "--config"):
        volumes = [item.get("configMap", "name") for item in deployment.list_items(*CONTAINERS[:-1], "volumes")]
        configurations = find_configurations([obj for obj in objects if obj.get("metadata", "name") in volumes])
        if len(configurations) != 1:
            raise make_ignored_flags_error(container)
        return find_configuration_slot(configurations[0], setting)
    if not (args.value or container.get("command") or deployment.get("spec", "selector")):
        raise SettingsError(
            "this is a patch without args, and new ones would replace all arguments of the operator",
            where=str(container),
            hint="name the kustomization that uses it",
        )
    # In front: the chart's arguments can end with an empty one, after which Go reads no flags.
    flag = SETTINGS[setting].flag
    return find_flag_slot(arguments, flag) or Slot(args, None, lambda text: args.add(f"{flag}={text}", front=True))


def make_ignored_flags_error(place: Place) -> SettingsError:
    """Return the error for an operator whose configuration file is elsewhere."""
    return SettingsError(
        "the operator is started with --config and ignores its flags",
        where=str(place),
        hint="name its configuration file, the file with that ConfigMap, or the chart's values",
    )
