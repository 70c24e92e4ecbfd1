"""Adds the sidecar to a stream of manifests, and removes it again.

Each result is checked before it is returned: it must hold the input and the additions and nothing else, and removing
the additions must restore the input, character by character.
"""

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final, TypeAlias

from advisor.errors import InputFormatError, SettingsError
from advisor.manifests.inject.additions import (
    RECORD_VERSION,
    Addition,
    Record,
    Traces,
    add_addition,
    encode,
    make_expected_content,
    read_record,
    remove_addition,
)
from advisor.manifests.inject.container import PORT_NAME, container, make_login_volume, metrics_port, read_login_secret
from advisor.manifests.inject.log_plan import LogPlan, add_log_file, get_configuration, plan_log, remove_log_file
from advisor.manifests.inject.operator import (
    FoundOperator,
    Manifest,
    Stream,
    Workload,
    find_container,
    find_operator,
    list_containers,
    read_workload,
)
from advisor.manifests.inject.options import ANNOTATION, LOGIN_VOLUME, SIDECAR_NAME, Options
from advisor.manifests.text_editor import REWRITE_HINT, Editor, get_child, get_items, get_scalar
from advisor.manifests.yaml_tree import Mapping, Node, Scalar, Sequence, Value, get_value

_POD: Final = ("spec", "template", "spec")
_POD_PATH, _ANNOTATIONS = "spec.template.spec", "spec.template.metadata.annotations"
_Place: TypeAlias = tuple[tuple[str | int, ...], Addition]


@dataclass(frozen=True, slots=True)
class Change:
    """One change of a manifest, with its reason."""

    where: str
    what: str
    why: str


@dataclass(frozen=True, slots=True)
class InjectionResult:
    """The result of an injection or a removal."""

    text: str  # the new stream; the input itself if nothing changes
    title: str
    changed: bool  # whether the content changed, not only its form
    changes: tuple[Change, ...]
    warnings: tuple[str, ...]


def inject(text: str, options: Options) -> InjectionResult:
    """Add the sidecar, replacing one from an earlier injection; errors name what the manifests lack.

    The earlier sidecar's login stays unless the options name another Secret. Otherwise a run that only changes the
    image would open the watcher to every Pod. Any other argument that the sidecar loses gets a warning.
    """
    original = Stream.read(text)
    earlier = find_operator(list(original.manifests), options)
    record = read_record(earlier.deployment)
    if options.login_secret is None:
        options = replace(options, login_secret=_read_login(earlier))
    base, missed = _remove_sidecar(original, options, record)
    if missed:
        raise InputFormatError(f"{missed}, which is not in the input", hint="add it to the input")
    traces = Traces()
    with_login = _add_login_volume(base, options, traces)
    operator = find_operator(list(with_login.manifests), options)
    _reject_conflicts(operator, options)
    workload = read_workload(operator)
    plan = plan_log(operator, workload, list(with_login.manifests), options)
    result, new_record = _add_sidecar(with_login, operator, plan, options, traces)
    restored, _ = _remove_sidecar(result, options, new_record)
    if restored.text != base.text:
        raise _make_unsafe_error(operator.deployment)
    changed = not _has_same_content(original, result)
    injected = find_operator(list(result.manifests), options)
    return InjectionResult(
        text=result.text if changed else text,
        title=operator.deployment.title,
        changed=changed,
        changes=added_changes(new_record, plan, workload, options),
        warnings=(*plan.warnings, *_warn_of_lost_arguments(earlier.deployment, injected.deployment)),
    )


def remove(text: str, options: Options) -> InjectionResult:
    """Remove what `inject` added."""
    original = Stream.read(text)
    operator = find_operator(list(original.manifests), options)
    record = read_record(operator.deployment)
    if record is None:
        return InjectionResult(text, operator.deployment.title, changed=False, changes=(), warnings=())
    result, missed = _remove_sidecar(original, options, record)
    deployment = find_operator(list(result.manifests), options).deployment
    if read_record(deployment) is not None or SIDECAR_NAME in _list_container_names(deployment):
        raise _make_unsafe_error(deployment)
    warnings = (f"{missed}, which is not in the input and keeps it",) if missed else ()
    changes = removed_changes(record, has_login=_find_login_volume(operator) is not None)
    return InjectionResult(result.text, deployment.title, changed=True, changes=changes, warnings=warnings)


def _make_unsafe_error(deployment: Manifest) -> InputFormatError:
    problem = "is written in a form in which the watcher cannot be added and removed safely"
    return InputFormatError(f"the Deployment {deployment.title} {problem}", hint=REWRITE_HINT)


def _reject_conflicts(operator: FoundOperator, options: Options) -> None:
    """Raise SettingsError if the Pod already uses the sidecar's name or port."""
    deployment = operator.deployment
    if SIDECAR_NAME in _list_container_names(deployment):
        raise SettingsError(
            f"the Deployment {deployment.title} has a container {SIDECAR_NAME} that this command did not add",
            hint="remove it where it was added, such as in a kustomize component",
        )
    for pod_container in _list_all_containers(deployment):
        for port in get_items(pod_container, "ports"):
            number = get_scalar(port, "containerPort")
            name = get_scalar(port, "name")
            if number == str(options.port) or name == PORT_NAME:
                raise SettingsError(
                    f"the Deployment {deployment.title} already uses port {number} ({name}), which the watcher needs",
                    hint="choose another with --port" if name != PORT_NAME else "rename it",
                )


def _list_all_containers(deployment: Manifest) -> list[Mapping]:
    return [*list_containers(deployment), *list_containers(deployment, "initContainers")]


def _list_container_names(deployment: Manifest) -> list[str | None]:
    return [get_scalar(pod_container, "name") for pod_container in _list_all_containers(deployment)]


def _add_sidecar(
    base: Stream, operator: FoundOperator, plan: LogPlan, options: Options, traces: Traces
) -> tuple[Stream, Record]:
    """Return the stream with the sidecar, and its record."""
    deployment, configuration = operator.deployment, plan.configuration
    template = deployment.get("spec", "template")
    assert isinstance(template, Mapping)
    places = _list_additions(operator, plan, options, _make_sidecar(read_workload(operator), plan, options))
    editors = _Editors(base)
    editor, aliased = editors.get(deployment.piece), base.find_aliases(deployment.piece)
    editor.step, editor.dash = _detect_indents(operator, editor)
    # A dry run on a copy: the annotation's text must record the parents that are created for the annotation.
    add_addition(Editor(editor.text), _make_annotation(template, ""), traces, aliased)
    for _, addition in places:
        add_addition(editor, addition, traces, aliased)
    record = _make_record(operator, plan, options, traces)
    places.append((_POD[:2], _make_annotation(template, encode(record))))
    add_addition(editor, places[-1][1], Traces(), aliased)
    wanted = {
        deployment.piece: make_expected_content(
            _values(base, deployment.piece), [(deployment.path + place, addition) for place, addition in places]
        )
    }
    if configuration is not None and plan.configure:
        where = configuration.manifest
        file = add_log_file(editors.get(where.piece), configuration, plan.log.path)
        wanted.setdefault(where.piece, _values(base, where.piece))
        wanted[where.piece] = make_expected_content(
            wanted[where.piece], [((*where.path, "data"), Addition(where.node, (), entry=(configuration.key, file)))]
        )
    result = base.replace(editors.results())
    if any(_values(result, piece) != value for piece, value in wanted.items()):
        raise _make_unsafe_error(deployment)
    return result, record


def _add_login_volume(stream: Stream, options: Options, traces: Traces) -> Stream:
    """Add the login's volume, in a step of its own, since the log's may need the same new list.

    Its name identifies it. It is not in the record, since earlier releases refuse a record with unknown keys.
    """
    if options.login_secret is None:
        return stream
    operator = find_operator(list(stream.manifests), options)
    deployment, piece = operator.deployment, operator.deployment.piece
    addition = Addition(deployment.pod(), ("volumes",), item=make_login_volume(options.login_secret))
    editor = Editor(stream.pieces[piece])
    editor.step, editor.dash = _detect_indents(operator, editor)
    add_addition(editor, addition, traces, stream.find_aliases(piece))
    result = stream.replace({piece: editor.result()})
    if _values(result, piece) != make_expected_content(_values(stream, piece), [(deployment.path + _POD, addition)]):
        raise _make_unsafe_error(deployment)
    return result


def _find_login_volume(operator: FoundOperator) -> Node | None:
    volumes = get_items(operator.deployment.pod(), "volumes")
    return next((volume for volume in volumes if get_scalar(volume, "name") == LOGIN_VOLUME), None)


def _read_login(operator: FoundOperator) -> str | None:
    """Return the login that the manifest has, as the value of --login-secret; None if it has none."""
    volume = _find_login_volume(operator)
    if volume is None:
        return None
    secret = read_login_secret(volume)
    if secret is None:
        raise InputFormatError(
            f"the Deployment {operator.deployment.title} has a login that cannot be kept: "
            f"its volume {LOGIN_VOLUME} names no Secret with the token",
            hint="name the Secret with --login-secret; for a watcher without a login, run inject --remove first",
        )
    return secret


def _warn_of_lost_arguments(earlier: Manifest, injected: Manifest) -> Iterator[str]:
    """Name the flags that only the earlier sidecar has. Their values are left out, since one may be a secret."""
    kept_flags = _list_sidecar_flags(injected)
    lost_flags = [flag for flag in _list_sidecar_flags(earlier) if flag not in kept_flags]
    if lost_flags:
        yield (
            f"the watcher no longer has {', '.join(lost_flags)}. Each run replaces the watcher, so repeat the "
            "options of the earlier run that you want to keep"
        )


def _list_sidecar_flags(deployment: Manifest) -> list[str]:
    """Return the names of the sidecar's flags, each once; none if there is no sidecar."""
    sidecars = [found for found in _list_all_containers(deployment) if get_scalar(found, "name") == SIDECAR_NAME]
    arguments = [get_scalar(argument) or "" for sidecar in sidecars for argument in get_items(sidecar, "args")]
    return list(dict.fromkeys(argument.partition("=")[0] for argument in arguments if argument.startswith("--")))


def _make_annotation(template: Mapping, text: str) -> Addition:
    return Addition(template, ("metadata", "annotations"), entry=(ANNOTATION, text))


def _make_sidecar(workload: Workload, plan: LogPlan, options: Options) -> Value:
    configuration = plan.configuration
    metrics = metrics_port(workload, None if configuration is None else configuration.field("metricsAddr"))
    if metrics is not None and metrics[1] == options.port:
        raise SettingsError(f"the operator's metrics use port {options.port}", hint="choose another with --port")
    watched = workload.flag("watch-namespace") if configuration is None else configuration.field("watchNamespace")
    namespaces = tuple(name for word in (watched or "").split(",") if (name := word.strip()))
    return container(options, workload, plan.log, metrics, namespaces)


def _list_additions(operator: FoundOperator, plan: LogPlan, options: Options, sidecar: Value) -> list[_Place]:
    """List the additions to the Pod, each with its path in the Deployment."""
    own, pod = (*_POD, "containers", operator.index), operator.deployment.pod()
    places: list[_Place] = []
    if plan.argument:
        places.append((own, Addition(operator.container, ("args",), item=plan.argument, front=True)))
    if plan.mount:
        mount: Value = {"name": plan.log.mount.volume, "mountPath": plan.mount}
        places.append((own, Addition(operator.container, ("volumeMounts",), item=mount)))
    places.append((_POD, Addition(pod, (_get_list_name(options),), item=sidecar)))
    if plan.volume:
        places.append((_POD, Addition(pod, ("volumes",), item={"name": plan.volume, "emptyDir": {}})))
    return places


def _get_list_name(options: Options) -> str:
    return "initContainers" if options.native else "containers"


def _make_record(operator: FoundOperator, plan: LogPlan, options: Options, traces: Traces) -> Record:
    configuration = plan.configuration
    return Record(
        version=RECORD_VERSION,
        container=get_scalar(operator.container, "name") or "",
        list=_get_list_name(options),
        volume=plan.volume,
        mount=plan.mount,
        argument=plan.argument,
        config=configuration.title if configuration is not None and plan.configure else "",
        path=plan.log.path if plan.configure else "",
        created=tuple(sorted(traces.created)),
        was=traces.was,
    )


def _values(stream: Stream, piece: int) -> object:
    return [get_value(document) for document in stream.documents[piece]]


def _has_same_content(first: Stream, second: Stream) -> bool:
    """Whether two streams have the same content."""
    return first.documents.keys() == second.documents.keys() and all(
        first.pieces[piece] == second.pieces[piece] or _values(first, piece) == _values(second, piece)
        for piece in first.documents
    )


class _Editors:
    """An editor for each changed piece of a stream."""

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._editors: dict[int, Editor] = {}

    def get(self, piece: int) -> Editor:
        return self._editors.setdefault(piece, Editor(self._stream.pieces[piece]))

    def results(self) -> dict[int, str]:
        return {piece: editor.result() for piece, editor in self._editors.items()}


def _detect_indents(operator: FoundOperator, editor: Editor) -> tuple[int, int]:
    """Return the indentation of mappings and lists in the operator's Pod."""
    pod = operator.deployment.pod()
    names = {name.value: name for name, _ in pod.entries if isinstance(name, Scalar)}
    key, outer = names["containers"], operator.deployment.get("spec", "template")
    outer_name = outer.entries[0][0] if isinstance(outer, Mapping) else key

    def column(offset: int) -> int:
        line = editor.prefix(offset)
        return len(line) - len(line.lstrip(" "))

    step = column(key.start) - column(outer_name.start)
    containers = get_child(pod, "containers")
    dash = 0
    if isinstance(containers, Sequence) and not containers.flow:
        dash = column(containers.items[0].start) - column(key.start)
    return (step if 1 < step <= 8 else 2), max(dash, 0)  # other widths are implausible


def _remove_sidecar(stream: Stream, options: Options, record: Record | None) -> tuple[Stream, str]:
    """Return the stream without the recorded additions and the login's volume, and what could not be removed."""
    stream, missed = _remove_recorded(stream, find_operator(list(stream.manifests), options), record)
    operator = find_operator(list(stream.manifests), options)
    if _find_login_volume(operator) is None:
        return stream, missed
    editor = Editor(stream.pieces[operator.deployment.piece])
    traces = Traces() if record is None else Traces(list(record.created), record.was)
    remove_addition(editor, operator.deployment.pod(), ("volumes",), traces, LOGIN_VOLUME, "name")
    return stream.replace({operator.deployment.piece: editor.result()}), missed


def _remove_recorded(stream: Stream, operator: FoundOperator, record: Record | None) -> tuple[Stream, str]:
    if record is None:
        return stream, ""
    deployment = operator.deployment
    editors = _Editors(stream)
    editor = editors.get(deployment.piece)
    traces = Traces(list(record.created), record.was)
    operator_container = find_container(deployment, record.container).container
    template, pod = deployment.get("spec", "template"), deployment.pod()
    assert isinstance(template, Mapping)

    remove_addition(editor, template, ("metadata", "annotations"), traces, ANNOTATION)
    remove_addition(editor, pod, (record.list,), traces, SIDECAR_NAME, "name")
    if record.volume:
        remove_addition(editor, pod, ("volumes",), traces, record.volume, "name")
    if record.mount:
        remove_addition(editor, operator_container, ("volumeMounts",), traces, record.mount, "mountPath")
    if record.argument:
        remove_addition(editor, operator_container, ("args",), traces, record.argument)
    missed = ""
    if record.config:
        name, _, key = record.config.partition("/")
        configuration = get_configuration(name, key, deployment, list(stream.manifests))
        was_removed = configuration is not None and remove_log_file(
            editors.get(configuration.manifest.piece), configuration, record.path
        )
        missed = "" if was_removed else f"logFile: {record.path} was added to the ConfigMap {record.config}"
    return stream.replace(editors.results()), missed


def added_changes(record: Record, plan: LogPlan, workload: Workload, options: Options) -> tuple[Change, ...]:
    """Describe what was added."""
    return (*_describe_container(record, plan, workload, options), *_describe_log(record, plan.log.path), _ANNOTATED)


_ANNOTATED: Final = Change(_ANNOTATIONS, ANNOTATION, "records what was added, so that --remove finds it")


def _describe_container(record: Record, plan: LogPlan, workload: Workload, options: Options) -> Iterator[Change]:
    place = f"{_POD_PATH}.{record.list}"
    kind = "a sidecar that Kubernetes starts first" if options.native else "a container"
    yield Change(
        place,
        f"{kind}, {SIDECAR_NAME}, of {options.image}",
        "it has no probes, because a failing probe would make the operator's Pod unready; its requests equal its "
        "limits, so that a Guaranteed Pod keeps its QoS class",
    )
    yield Change(
        plan.log.path,
        f"is read through the volume {plan.log.mount.volume}, mounted read-only",
        "the log file has every line, while standard output is sampled",
    )
    if options.login_secret is not None:
        yield Change(
            f"{_POD_PATH}.volumes",
            f"the Secret {options.login_secret} as {LOGIN_VOLUME}, mounted only in the watcher",
            "requests and recordings need its token; if it is missing, the operator still starts, and the watcher "
            "refuses everybody",
        )
    own = {"runAsUser": workload.user, "runAsGroup": workload.group}
    ids = " and ".join(f"{key} {value}" for key, value in own.items() if value)
    if ids:
        yield Change(place, f"{ids} as in the operator's container", "only its owner can read the log file")
    else:
        yield Change(
            place,
            "no runAsUser",
            "only its owner can read the log file; both containers run as user 65532, or as the user that the Pod "
            "or OpenShift sets",
        )


def _describe_log(record: Record, path: str) -> Iterator[Change]:
    if record.volume:
        yield Change(
            f"{_POD_PATH}.volumes",
            f"an emptyDir, {record.volume}, without a size limit",
            "KubeRay keeps up to 11 log files of 500 MB, so the node needs 5.5 GB of free disk; a smaller limit "
            "would get the Pod evicted",
        )
    if record.mount:
        yield Change(
            f"{record.container}.volumeMounts", record.mount, "the operator writes its log there for the watcher"
        )
    if record.argument:
        yield Change(
            f"{record.container}.args",
            f"{record.argument}, as the first argument",
            "the operator has no log file yet, and it ignores flags that follow an empty argument",
        )
    if record.config:
        yield Change(
            f"ConfigMap {record.config}", f"logFile: {record.path}", "with --config the operator ignores its flags"
        )
    if record.argument or record.config:
        yield Change(
            "optional, if you use KubeRay's chart",
            f"set logging.baseDir={posixpath.dirname(path)} and logging.fileName={posixpath.basename(path)}",
            "the chart then creates the volume and the log file, and inject adds only the container",
        )


def removed_changes(record: Record, *, has_login: bool = False) -> tuple[Change, ...]:
    """Describe what was removed."""
    why = "an earlier inject added it"
    places = [
        (f"{_POD_PATH}.{record.list}", SIDECAR_NAME),
        (f"{_POD_PATH}.volumes", record.volume),
        (f"{_POD_PATH}.volumes", LOGIN_VOLUME if has_login else ""),
        (f"{record.container}.volumeMounts", record.mount),
        (f"{record.container}.args", record.argument),
        (f"ConfigMap {record.config}", f"logFile: {record.path}" if record.config else ""),
        (_ANNOTATIONS, ANNOTATION),
    ]
    return tuple(Change(where, what, why) for where, what in places if what)
