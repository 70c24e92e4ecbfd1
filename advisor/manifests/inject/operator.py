"""Finds the operator's Deployment in a stream of manifests, and reads its container."""

import posixpath
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final, Self

from advisor.errors import InputFormatError, NothingToAnalyseError, SettingsError
from advisor.knowledge.command_line import flag_values, is_started_indirectly
from advisor.knowledge.defaults import CONTAINER_NAME, OPERATOR_IMAGE
from advisor.manifests.inject.options import SIDECAR_NAME, Options
from advisor.manifests.text_editor import get_descendant, get_items, get_scalar
from advisor.manifests.yaml_tree import (
    BYTE_ORDER_MARK,
    Alias,
    Mapping,
    Node,
    Scalar,
    Sequence,
    check_yaml,
    parse_yaml,
    split_documents,
)

_RELEVANT_KIND: Final = re.compile(
    r"""\bkind["']?\s*:\s*(?:[&!]\S+\s+)*["']?(?:Deployment|ConfigMap|[A-Za-z]*List)\b""",
)
"""Only pieces that match are parsed, since a CRD has thousands of lines."""
_NAME, _COMPONENT = "app.kubernetes.io/name", "app.kubernetes.io/component"


@dataclass(frozen=True, slots=True)
class Manifest:
    """One Kubernetes object in the stream."""

    piece: int  # index in Stream.pieces
    path: tuple[str | int, ...]  # index of the document, then keys and indexes
    node: Mapping

    @property
    def kind(self) -> str | None:
        """The object's kind."""
        return get_scalar(self.peek("kind"))

    @property
    def name(self) -> str | None:
        """The object's name."""
        return get_scalar(self.peek("metadata", "name"))

    @property
    def namespace(self) -> str | None:
        """The object's namespace, None if unset."""
        return get_scalar(self.peek("metadata", "namespace"))

    @property
    def title(self) -> str:
        """Namespace and name."""
        return f"{self.namespace}/{self.name}" if self.namespace else str(self.name)

    def get(self, *keys: str) -> Node | None:
        """Return a descendant, see :func:`get_descendant`."""
        return get_descendant(self.node, *keys)

    def peek(self, *keys: str) -> Node | None:
        """Return a descendant, None also for YAML that the injection rejects."""
        try:
            return self.get(*keys)
        except InputFormatError:
            return None

    def pod(self) -> Mapping:
        """Return the spec of the Pod template."""
        spec = self.get("spec", "template", "spec")
        if not isinstance(spec, Mapping):
            raise InputFormatError(f"the Deployment {self.title} has no spec.template.spec")
        return spec


@dataclass(frozen=True, slots=True)
class FoundOperator:
    """The operator's Deployment, container, and the container's index."""

    deployment: Manifest
    container: Mapping
    index: int


def list_objects(piece: int, documents: list[Node]) -> Iterator[Manifest]:
    """Return the objects of one piece, including those in lists."""
    for number, document in enumerate(documents):
        if not isinstance(document, Mapping):
            continue
        whole = Manifest(piece, (number,), document)
        items = whole.peek("items")
        if isinstance(items, Sequence) and (whole.kind or "").endswith("List"):
            for index, item in enumerate(items.items):
                if isinstance(item, Mapping):
                    yield Manifest(piece, (number, "items", index), item)
        else:
            yield whole


@dataclass(frozen=True, slots=True)
class Stream:
    """A stream of manifests."""

    pieces: tuple[str, ...]  # the text, cut before each ``---``; the last piece ends with a line end
    manifests: tuple[Manifest, ...]  # the objects of the parsed pieces
    documents: dict[int, list[Node]]
    mark: str
    ended: bool  # whether the input ended with a line end

    @classmethod
    def read(cls, text: str) -> Self:
        """Parse a stream."""
        mark = BYTE_ORDER_MARK if text.startswith(BYTE_ORDER_MARK) else ""
        body = text.removeprefix(BYTE_ORDER_MARK)
        check_yaml(body)
        ended = body.endswith(("\n", "\r"))
        return cls._parse(split_documents(body if ended else f"{body}\n"), mark, {}, ended=ended)

    def replace(self, texts: dict[int, str]) -> Self:
        """Return the stream with some pieces replaced."""
        for text in texts.values():
            check_yaml(text)
        cut = [texts.get(index, piece) for index, piece in enumerate(self.pieces)]
        known = {index: nodes for index, nodes in self.documents.items() if index not in texts}
        return self._parse(cut, self.mark, known, ended=self.ended)

    @property
    def text(self) -> str:
        """The text of the whole stream."""
        body = "".join(self.pieces)
        return self.mark + (body if self.ended else body[:-1])

    @classmethod
    def _parse(cls, cut: list[str], mark: str, known: dict[int, list[Node]], *, ended: bool) -> Self:
        documents = {
            index: known[index] if index in known else parse_yaml(piece)
            for index, piece in enumerate(cut)
            if _RELEVANT_KIND.search(piece)
        }
        manifests = [manifest for index, nodes in documents.items() for manifest in list_objects(index, nodes)]
        return cls(tuple(cut), tuple(manifests), documents, mark, ended)

    def find_aliases(self, piece: int) -> frozenset[str]:
        """Return the anchors of a piece that have aliases."""
        return frozenset(name for document in self.documents[piece] for name in _aliases(document))


def _aliases(node: Node) -> set[str]:
    match node:
        case Alias(name=name):
            return {name}
        case Sequence(items=items):
            return set().union(*map(_aliases, items))
        case Mapping(entries=entries):
            return set().union(*(_aliases(child) for pair in entries for child in pair))
        case Scalar():
            return set()


def find_operator(manifests: list[Manifest], options: Options) -> FoundOperator:
    """Find the operator."""
    deployments = [manifest for manifest in manifests if manifest.kind == "Deployment"]
    in_namespace = [deployment for deployment in deployments if options.namespace in (None, deployment.namespace)]
    if options.name is None:
        candidates = list(filter(_is_kuberay, in_namespace))
    else:
        candidates = [deployment for deployment in in_namespace if deployment.name == options.name]
    if not candidates:
        raise NothingToAnalyseError(_describe_missing(deployments, options), hint=_MISSING_HINT)
    if len(candidates) > 1:
        names = ", ".join(deployment.title for deployment in candidates)
        raise SettingsError(
            f"{len(candidates)} Deployments may be the operator: {names}", hint="select one with --name and --namespace"
        )
    return find_container(candidates[0], options.container)


_MISSING_HINT: Final = (
    "the operator is recognised by the labels of KubeRay's chart or kustomize install, or by its container's name or "
    "image; select another Deployment with --name"
)


def _describe_missing(deployments: list[Manifest], options: Options) -> str:
    wanted = "/".join(word for word in (options.namespace, options.name) if word)
    what = f"no Deployment {wanted} is in the input" if wanted else "no KubeRay operator's Deployment is in the input"
    others = ", ".join(deployment.title for deployment in deployments)
    return f"{what}; there are {others}" if others else f"{what}, nor any other"


def find_container(deployment: Manifest, name: str | None) -> FoundOperator:
    """Find the operator's container."""
    containers = list_containers(deployment)
    own = [(index, node) for index, node in enumerate(containers) if get_scalar(node, "name") != SIDECAR_NAME]
    tests: tuple[Callable[[Mapping], bool], ...] = (
        lambda container: get_scalar(container, "name") == (name or CONTAINER_NAME),
        lambda container: name is None and _has_image(container),
        lambda _: name is None and len(own) == 1,
    )
    for matches in tests:
        hits = [(index, container) for index, container in own if matches(container)]
        if len(hits) == 1:
            return FoundOperator(deployment, hits[0][1], hits[0][0])
        if hits:
            break
    names = ", ".join(str(get_scalar(container, "name")) for _, container in own)
    what = f"has no container {name}" if name else "has no container that is clearly the operator"
    raise SettingsError(
        f"the Deployment {deployment.title} {what}; there are {names}", hint="select it with --container"
    )


def list_containers(deployment: Manifest, key: str = "containers") -> list[Mapping]:
    """Return the containers of a Deployment's Pod."""
    items = get_items(deployment.pod(), key)
    containers = [item for item in items if isinstance(item, Mapping)]
    if not containers and key == "containers":
        raise InputFormatError(
            f"the Deployment {deployment.title} has no containers",
            where=f"line {deployment.node.line}",
        )
    if len(containers) != len(items):
        raise InputFormatError(
            f"an item in {key} of the Deployment {deployment.title} is not a container with fields such as name",
            hint="check its indentation, and write out YAML aliases",
        )
    return containers


def _is_kuberay(deployment: Manifest) -> bool:
    labels = [deployment.peek("metadata", "labels"), deployment.peek("spec", "template", "metadata", "labels")]
    for node in labels:
        if not isinstance(node, Mapping):
            continue
        pairs = {get_scalar(key): get_scalar(value) for key, value in node.entries}
        if pairs.get(_NAME) == CONTAINER_NAME or pairs.get(_COMPONENT) == CONTAINER_NAME:
            return True
    items = get_items(deployment.peek("spec", "template", "spec", "containers"))
    return any(
        isinstance(item, Mapping) and (get_scalar(item, "name") == CONTAINER_NAME or _has_image(item)) for item in items
    )


def _has_image(container: Mapping) -> bool:
    return OPERATOR_IMAGE.fullmatch(get_scalar(container, "image") or "") is not None


@dataclass(frozen=True, slots=True)
class Mount:
    """A volume mount of the operator's container."""

    volume: str
    path: str
    sub_path: str | None = None
    sub_path_expression: str | None = None
    read_only: bool = False


@dataclass(frozen=True, slots=True)
class Volume:
    """A volume of the Pod; ``kind`` is its source, such as ``emptyDir``."""

    name: str
    kind: str
    size_limit: str | None = None
    config_map: str | None = None
    keys: tuple[tuple[str, str], ...] = ()  # key and path of each mounted item of a ConfigMap; empty for all


@dataclass(frozen=True, slots=True)
class Workload:
    """The operator's container, with the settings of its Pod."""

    flags: dict[str, str]
    mounts: tuple[Mount, ...]
    volumes: tuple[Volume, ...]
    cpu_limit: str | None
    storage_limit: str | None
    user: str | None  # user and group of the container only: those of the Pod apply to the sidecar anyway
    group: str | None
    root: bool  # whether it runs as root
    host_network: bool

    def flag(self, name: str) -> str | None:
        """Return the last value of a flag, None if missing or empty."""
        return self.flags.get(name) or None

    def volume(self, name: str) -> Volume | None:
        """Return a volume by its name."""
        return next((volume for volume in self.volumes if volume.name == name), None)


def read_workload(found: FoundOperator) -> Workload:
    """Read the operator's container."""
    container, pod = found.container, found.deployment.pod()
    own, common = "securityContext", get_descendant(pod, "securityContext")
    user = get_scalar(container, own, "runAsUser")
    return Workload(
        flags=_read_flags(_read_words(container, "command"), _read_words(container, "args")),
        mounts=tuple(_read_mounts(container)),
        volumes=tuple(_read_volumes(pod)),
        cpu_limit=get_scalar(container, "resources", "limits", "cpu"),
        storage_limit=get_scalar(container, "resources", "limits", "ephemeral-storage"),
        user=user,
        group=get_scalar(container, own, "runAsGroup"),
        root=(user or get_scalar(common, "runAsUser")) == "0",
        host_network=get_scalar(pod, "hostNetwork") == "true",
    )


def _read_words(container: Mapping, key: str) -> list[str]:
    node = get_descendant(container, key)
    items = get_items(node)
    words = [item.value for item in items if isinstance(item, Scalar)]
    if len(words) != len(items) or (node is not None and not isinstance(node, Sequence | Scalar)):
        raise InputFormatError(f"{key} of the operator's container is not a list of strings")
    return words


def _read_flags(command: list[str], args: list[str]) -> dict[str, str]:
    if is_started_indirectly(tuple(command)):
        raise SettingsError(
            f"the operator is started through {' '.join(command[:2])}, which may not pass arguments on",
            hint="start it directly, or add the watcher by hand: `kuberay-advisor docs install what-inject-changes`",
        )
    return flag_values((*command[1:], *args))


def _read_mounts(container: Mapping) -> Iterator[Mount]:
    for item in get_items(container, "volumeMounts"):
        name, path = (get_scalar(item, key) for key in ("name", "mountPath"))
        if name is None or path is None:
            raise InputFormatError("a volume mount of the operator's container lacks its name or path")
        yield Mount(
            name,
            posixpath.normpath(path),
            get_scalar(item, "subPath"),
            get_scalar(item, "subPathExpr"),
            get_scalar(item, "readOnly") == "true",
        )


def _read_volumes(pod: Mapping) -> Iterator[Volume]:
    for item in get_items(pod, "volumes"):
        name = get_scalar(item, "name")
        if name is None or not isinstance(item, Mapping):
            raise InputFormatError("a volume of the operator's Pod has no name")
        kinds = [key.value for key, _ in item.entries if isinstance(key, Scalar) and key.value != "name"]
        files = get_items(item, "configMap", "items")
        keys = tuple((get_scalar(file, "key") or "", get_scalar(file, "path") or "") for file in files)
        yield Volume(
            name,
            kinds[0] if kinds else "emptyDir",
            get_scalar(item, "emptyDir", "sizeLimit"),
            get_scalar(item, "configMap", "name"),
            keys,
        )


def find_mount(path: str, mounts: tuple[Mount, ...]) -> Mount | None:
    """Return the deepest mount that contains a path."""
    clean = posixpath.normpath(path)
    containing = [mount for mount in mounts if re.match(re.escape(mount.path.rstrip("/")) + "(?:/|$)", clean)]
    return max(containing, key=lambda mount: len(mount.path), default=None)
