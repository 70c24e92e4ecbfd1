"""The operator's log file: where it is configured, and what must be added so that the sidecar can read it."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from advisor.errors import InputFormatError, SettingsError
from advisor.knowledge.command_line import get_verbosity
from advisor.knowledge.defaults import LOG_FILE_BACKUPS, LOG_FILE_MAX_BYTES
from advisor.knowledge.known_bugs import QUEUE_DUMP_RACE
from advisor.knowledge.logs import VERBOSE_LEVEL
from advisor.manifests.inject.container import Log
from advisor.manifests.inject.operator import FoundOperator, Manifest, Mount, Workload, find_mount
from advisor.manifests.inject.options import VOLUME, Options, parse_mebibytes
from advisor.manifests.text_editor import Editor, get_child, get_scalar
from advisor.manifests.yaml_tree import Mapping, Scalar, check_yaml, parse_yaml

_FIELD: Final = "logFile"
_ESCAPE: Final = {"x": 4, "u": 6, "U": 10}
"""Length of an escape in a double-quoted scalar, by its letter; all other escapes have 2 characters."""
_LINE: Final = re.compile(r"[^\n]*\n|[^\n]+")
_FULL_MEBIBYTES: Final = LOG_FILE_MAX_BYTES * (LOG_FILE_BACKUPS + 1) / 1024**2
_VALUES: Final = "logging.baseDir and logging.fileName of KubeRay's chart"
_READ_ONLY_KINDS: Final = frozenset({"configMap", "secret", "projected", "downwardAPI"})


@dataclass(frozen=True, slots=True)
class Configuration:
    """An operator's configuration file."""

    manifest: Manifest
    key: str
    scalar: Scalar
    root: Mapping  # the file's own mapping; its offsets are those in ``scalar.value``

    @property
    def title(self) -> str:
        """Name of the ConfigMap and key."""
        return f"{self.manifest.name}/{self.key}"

    def field(self, name: str) -> str | None:
        """Return the value of a field, None if it is missing or empty."""
        return get_scalar(get_child(self.root, name)) or None


def find_configuration(
    path: str, workload: Workload, deployment: Manifest, manifests: list[Manifest]
) -> Configuration | None:
    """Return the file that ``--config`` names, None without its ConfigMap."""
    mount = find_mount(path, workload.mounts)
    volume = None if mount is None else workload.volume(mount.volume)
    if mount is None or volume is None or volume.config_map is None:
        return None
    inside = mount.sub_path or posixpath.relpath(posixpath.normpath(path), mount.path)
    key = next((key for key, place in volume.keys if posixpath.normpath(place) == inside), inside)
    return get_configuration(volume.config_map, key, deployment, manifests)


def get_configuration(name: str, key: str, deployment: Manifest, manifests: list[Manifest]) -> Configuration | None:
    """Return the configuration file in a ConfigMap's key, None if it is missing."""
    for manifest in manifests:
        is_visible = manifest.namespace == deployment.namespace or None in (manifest.namespace, deployment.namespace)
        if manifest.kind != "ConfigMap" or manifest.name != name or not is_visible:
            continue
        data = manifest.get("data")
        value = get_child(data, key) if isinstance(data, Mapping) else None
        if not isinstance(value, Scalar):
            continue
        try:
            check_yaml(value.value)
            documents = parse_yaml(value.value)
        except InputFormatError as error:
            raise InputFormatError(error.message, where=f"ConfigMap {name}, {key}") from error
        if len(documents) != 1 or not isinstance(documents[0], Mapping):
            raise InputFormatError("is not a configuration of the operator", where=f"ConfigMap {name}, {key}")
        return Configuration(manifest, key, value, documents[0])
    return None


def add_log_file(editor: Editor, configuration: Configuration, path: str) -> str:
    """Add ``logFile`` after apiVersion and kind; return the file's new text."""
    text, entries = configuration.scalar.value, configuration.root.entries
    heads = {"apiVersion", "kind", "metadata"}
    names = [name for name, _ in entries if isinstance(name, Scalar)]
    others = [name for name in names if name.value not in heads]
    offset = (others or names)[0].start if names else 0
    if configuration.root.flow or not names or text[:offset].rpartition("\n")[2].strip(" "):
        raise InputFormatError(
            "is not written in block style, one field on each line",
            where=f"ConfigMap {configuration.title}",
            hint=f"set {_VALUES}, then inject",
        )
    start = text.rfind("\n", 0, offset) + 1
    line = f'{text[start:offset]}{_FIELD}: "{path}"\n'
    places = _locate_characters(editor.text, configuration)
    if configuration.scalar.block:
        indent = editor.prefix(places[start])
        at = places[start] - len(indent)
        editor.insert(at, f"{indent}{line.rstrip()}{editor.newline(at)}")
    else:
        editor.insert(places[start], _escape(line))
    return text[:start] + line + text[start:]


def remove_log_file(editor: Editor, configuration: Configuration, path: str) -> bool:
    """Remove ``logFile`` if it still has this path; return whether it was removed."""
    text = configuration.scalar.value
    names = {name.value: name for name, _ in configuration.root.entries if isinstance(name, Scalar)}
    if configuration.field(_FIELD) != path or configuration.root.flow:
        return False
    start = text.rfind("\n", 0, names[_FIELD].start) + 1
    end = text.find("\n", start) + 1 or len(text)
    places = _locate_characters(editor.text, configuration)
    indent = editor.prefix(places[start]) if configuration.scalar.block else ""
    editor.cut(places[start] - len(indent), places[end - 1] + len(_break_at(editor.text, places[end - 1])))
    return True


def _break_at(text: str, offset: int) -> str:
    """Return the line end at an offset, which may be an escape."""
    return "\\n" if text[offset] == "\\" else "\r\n" if text[offset : offset + 2] == "\r\n" else text[offset]


def _escape(text: str) -> str:
    """Escape a text for a double-quoted scalar."""
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


def _locate_characters(text: str, configuration: Configuration) -> list[int]:
    """Return the offset in the manifest of each character of the file; reject a folded scalar."""
    scalar = configuration.scalar
    raw = text[scalar.start : scalar.end]
    places = _locate_literal(raw, scalar) if scalar.block else _locate_quoted(raw, scalar)
    if places is None:
        raise InputFormatError(
            "is written as a folded scalar",
            where=f"ConfigMap {configuration.title}",
            hint=f"set {_VALUES}, then inject",
        )
    return [scalar.start + place for place in places]


def _locate_literal(raw: str, scalar: Scalar) -> list[int] | None:
    """Offsets in a literal scalar (``|``), whose lines are indented."""
    places: list[int] = []
    header = re.match(r"\|[^\n\r]*(?:\r\n|[\n\r])", raw)
    if header is None:
        return None
    offset = header.end()
    ends = list(re.finditer(r"\r\n|[\n\r]", raw))
    stops = [end for end in ends if end.start() >= offset]
    for line in _LINE.findall(scalar.value):
        stop = stops.pop(0) if stops else None
        content, bare = raw[offset : stop.start() if stop else len(raw)], line.rstrip("\n")
        if not content.endswith(bare):
            return None
        first = offset + len(content) - len(bare)
        places += range(first, first + len(bare))
        if line.endswith("\n"):
            places.append(stop.start() if stop else len(raw))
        offset = stop.end() if stop else len(raw)
    return places


def _locate_quoted(raw: str, scalar: Scalar) -> list[int] | None:
    """Offsets in a double-quoted scalar on one line."""
    if not raw.startswith('"') or "\n" in raw or "\r" in raw:
        return None
    places, offset = [], 1
    while offset < len(raw) - 1:
        places.append(offset)
        offset += 1 if raw[offset] != "\\" else _ESCAPE.get(raw[offset + 1], 2)
    return places if len(places) == len(scalar.value) else None


@dataclass(frozen=True, slots=True)
class LogPlan:
    """The log file and the additions that it needs."""

    log: Log
    volume: str = ""  # name of the volume to add, "" for none
    mount: str = ""  # where to mount it in the operator's container, "" for nowhere
    argument: str = ""  # what to add in front of the operator's arguments, "" for nothing
    configuration: Configuration | None = None
    configure: bool = False  # whether the log's path has to go into the configuration
    warnings: tuple[str, ...] = ()


def plan_log(found: FoundOperator, workload: Workload, manifests: list[Manifest], options: Options) -> LogPlan:
    """Plan what must be added so that the sidecar can read the log."""
    warnings: list[str] = []
    file = workload.flag("config")
    if file is None:
        configuration, path = None, workload.flags.get("log-file-path")
        if path == "":
            raise SettingsError(
                "the operator has an empty --log-file-path, which would override the one that the watcher needs",
                hint="remove that argument, or set " + _VALUES,
            )
    elif (configuration := find_configuration(file, workload, found.deployment, manifests)) is not None:
        path = configuration.field(_FIELD)
    elif options.log_folder and options.log_name:
        path = options.log_path
        warnings.append(
            f"the configuration file {file} is not in the input; its logFile is assumed to be {path}, from --log-dir "
            "and --log-file-name"
        )
    else:
        raise InputFormatError(
            f"the operator reads {file} and ignores all flags, and the ConfigMap with that file is not in the input",
            where=f"Deployment {found.deployment.title}",
            hint=f"add the ConfigMap to the input, or set {_VALUES} and give the same as --log-dir and --log-file-name",
        )
    log, volume, mount = _plan_mount(workload, path or options.log_path, is_new=path is None)
    return LogPlan(
        log=log,
        volume=volume,
        mount=mount,
        argument=f"--log-file-path={log.path}" if path is None and file is None else "",
        configuration=configuration,
        configure=path is None and file is not None,
        warnings=(*warnings, *_list_warnings(workload, log, options)),
    )


def _plan_mount(workload: Workload, path: str, *, is_new: bool) -> tuple[Log, str, str]:
    """Return the log's mount, and the volume and mount to add."""
    if not posixpath.isabs(path) or "$(" in path:
        raise SettingsError(f"the operator logs to {path}, which another container cannot resolve")
    mount = find_mount(path, workload.mounts)
    if mount is not None:
        if mount.sub_path_expression is not None:
            raise SettingsError(
                f"the log's volume {mount.volume} is mounted with subPathExpr, which the watcher cannot use"
            )
        volume = workload.volume(mount.volume)
        if mount.read_only or (volume is not None and volume.kind in _READ_ONLY_KINDS):
            raise SettingsError(
                f"the log goes to {path}, in the volume {mount.volume}, which is read-only",
                hint="choose another folder with --log-dir" if is_new else "make the volume writable first",
            )
        return Log(path, mount), "", ""
    folder = posixpath.dirname(posixpath.normpath(path))
    if folder == "/":
        raise SettingsError(f"the log goes to {path}, and no volume can be mounted at /", hint="choose another folder")
    existing = workload.volume(VOLUME)
    if existing is not None and existing.kind != "emptyDir":
        raise SettingsError(
            f"the Pod's volume {VOLUME} has the kind {existing.kind} and is not mounted at the log's folder",
            hint=f"mount it there, or rename it, or set {_VALUES}",
        )
    return Log(path, Mount(VOLUME, folder)), VOLUME if existing is None else "", folder


def _list_warnings(workload: Workload, log: Log, options: Options) -> Iterator[str]:
    volume = workload.volume(log.mount.volume)
    limits = [(f"the operator has the limit ephemeral-storage {workload.storage_limit}", workload.storage_limit)]
    if volume is not None:
        limits.insert(0, (f"the volume {volume.name} has sizeLimit {volume.size_limit}", volume.size_limit))
    for what, limit in limits:
        mebibytes = parse_mebibytes(limit)
        if mebibytes is not None and mebibytes < _FULL_MEBIBYTES:
            yield f"{what}, and KubeRay keeps up to 11 files of 500 MB: when the limit is reached the Pod is evicted"
    if workload.flag("config") and workload.flag("log-file-path"):
        yield "--log-file-path has no effect with --config, and was ignored"
    if get_verbosity(workload.flags) >= VERBOSE_LEVEL:
        yield (
            f"in KubeRay {QUEUE_DUMP_RACE.releases}, {QUEUE_DUMP_RACE.summary} ({QUEUE_DUMP_RACE.link}); "
            "the watcher does not need that level, since the log file stays at info level"
        )
    if workload.root:
        yield "the operator runs as root, so the watcher must too, to read the log"
    if workload.host_network:
        yield f"the Pod uses the node's network, so port {options.port} must be free on the node"
