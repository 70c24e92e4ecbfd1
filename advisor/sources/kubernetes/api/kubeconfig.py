"""Kubeconfigs as kubectl reads them, and the service account of a Pod.

Source of fields, order and rules: client-go, tools/clientcmd (api/v1/types.go, loader.go, validation.go).
"""

import base64
import contextlib
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Literal, TypeVar

import msgspec
import yaml
from msgspec import field

from advisor.errors import InputFormatError, InputNotFoundError

SERVICE_ACCOUNT_FOLDER = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_PATH_KEYS: Final = {
    "cluster": ("certificate-authority",),
    "context": (),
    "user": ("client-certificate", "client-key", "tokenFile"),
}
"""Kinds of entry, each with its keys that name files."""
_EXCLUSIVE_KEYS: Final = (
    ("certificate-authority", "certificate-authority-data"),
    ("certificate-authority", "insecure-skip-tls-verify"),
    ("certificate-authority-data", "insecure-skip-tls-verify"),
    ("client-certificate", "client-certificate-data"),
    ("client-key", "client-key-data"),
    ("token", "username"),
    ("tokenFile", "username"),
    ("exec", "auth-provider"),
)
_REQUIRED_KEYS: Final = {
    "client-certificate": ("client-key", "client-key-data"),
    "client-certificate-data": ("client-key", "client-key-data"),
    "as-uid": ("as",),
    "as-groups": ("as",),
    "as-user-extra": ("as",),
}
"""Each key needs at least one of the listed keys."""
_CONTEXTS_HINT: Final = "choose one with --context; `kubectl config get-contexts` lists them"


class Extension(msgspec.Struct, frozen=True):
    """Data for other programs."""

    name: str
    extension: Any = None


class Context(msgspec.Struct, frozen=True):
    """The names of a cluster and a user; a context for `kubectl proxy` has no user."""

    cluster: str
    user: str = ""
    namespace: str = ""
    extensions: tuple[Extension, ...] = ()


class Cluster(msgspec.Struct, frozen=True, rename="kebab"):
    """The address of an API server, and how to verify it."""

    server: str
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: str = ""
    proxy_url: str = ""
    disable_compression: bool = False  # the client never asks for compression
    extensions: tuple[Extension, ...] = ()


class Variable(msgspec.Struct, frozen=True):
    """An environment variable of an exec plugin."""

    name: str
    value: str | None = None


class ExecPlugin(msgspec.Struct, frozen=True, rename="camel"):
    """A program that prints credentials."""

    command: str
    api_version: str
    args: tuple[str, ...] = ()
    env: tuple[Variable, ...] = ()
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: Literal["Never", "IfAvailable", "Always"] = "IfAvailable"


class AuthProvider(msgspec.Struct, frozen=True):
    """The predecessor of exec plugins."""

    name: str
    config: dict[str, Any] | None = None


class User(msgspec.Struct, frozen=True, rename="kebab"):
    """Credentials, and the user to impersonate."""

    client_certificate: str = ""
    client_certificate_data: str = ""
    client_key: str = ""
    client_key_data: str = ""
    token: str = ""
    token_file: str = field(default="", name="tokenFile")
    as_user: str = field(default="", name="as")
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: dict[str, tuple[str, ...]] = {}
    username: str = ""
    password: str = ""
    auth_provider: AuthProvider | None = None
    exec: ExecPlugin | None = None
    extensions: tuple[Extension, ...] = ()


@dataclass(frozen=True, slots=True)
class ClusterAccess:
    """A resolved context; ``where`` names its files, and ``unknown_keys`` are unknown to kubectl as well."""

    cluster: Cluster
    user: User
    namespace: str
    where: str
    unknown_keys: tuple[str, ...] = ()


_Entry = TypeVar("_Entry", Context, Cluster, User)


def load_access(kubeconfig: Path | None, context_name: str, environ: Mapping[str, str]) -> ClusterAccess:
    """Return a context of the given file, else of $KUBECONFIG or ~/.kube/config, else the Pod's service account."""
    files = list_files(environ) if kubeconfig is None else [kubeconfig]
    account = None if kubeconfig or context_name else _find_service_account(environ)
    if account and not any(map(os.path.exists, files)):
        return account
    config, where = merge_files(files), os.pathsep.join(map(str, files))
    name = context_name or config["current-context"]
    if name:
        return _select_context(config, name, where)
    if account:
        return account
    raise InputNotFoundError("No current context is set", where=where, hint=_CONTEXTS_HINT)


def list_files(environ: Mapping[str, str]) -> list[Path]:
    """List the files of $KUBECONFIG, else ~/.kube/config."""
    names = [name for name in environ.get("KUBECONFIG", "").split(os.pathsep) if name]
    # Unlike Path.expanduser, this accepts a user without a home, as in many containers.
    return [Path(os.path.expanduser(name)) for name in names or ["~/.kube/config"]]


def merge_files(files: Sequence[Path]) -> dict[str, Any]:
    """Read kubeconfigs as one: the first file that has an entry or a current context sets it.

    Paths in a file are relative to its folder. Missing files are skipped, but at least one must exist.
    """
    existing = [path for path in files if os.path.exists(path)]
    if not existing:
        hint = "name the cluster's kubeconfig with --kubeconfig or $KUBECONFIG"
        raise InputNotFoundError("kubeconfig not found", where=os.pathsep.join(map(str, files)), hint=hint)
    merged: dict[str, dict[str, Any]] = {kind: {} for kind in _PATH_KEYS}
    current = None
    for path in reversed(existing):
        try:
            content = _parse(path.read_bytes())
            content = {} if content is None else content
            for kind, entries in merged.items():
                for entry in content.get(f"{kind}s") or ():
                    values = _drop_empty(entry.get(kind) or {})
                    entries[entry["name"]] = _resolve_paths(values, _PATH_KEYS[kind], path.absolute().parent)
            current = content.get("current-context") or current
        except yaml.MarkedYAMLError as error:
            # The error's own text quotes the line, which may hold a token.
            line = f" in line {error.problem_mark.line + 1}" if error.problem_mark else ""
            raise InputFormatError(f"cannot be used: {error.problem}{line}", where=str(path)) from None
        except (OSError, KeyError, TypeError, AttributeError, ValueError, RecursionError, yaml.YAMLError) as error:
            raise InputFormatError(f"cannot be used: {type(error).__name__}: {error}", where=str(path)) from error
    lists = {
        f"{kind}s": [{"name": name, kind: value} for name, value in entries.items()] for kind, entries in merged.items()
    }
    return {**lists, "current-context": current}


def read_pem(key: str, path: str, data: str) -> bytes:
    """Read the file at ``path``, or else decode the base64 ``data``; a ValueError names the key."""
    try:
        return Path(path).read_bytes() if path else base64.b64decode(data)
    except (OSError, ValueError) as error:
        raise ValueError(f"{key if path else f'{key}-data'}: {error}") from error


class _Loader(yaml.SafeLoader):
    """Leaves dates as text, as Go's reader does."""


_Loader.add_constructor("tag:yaml.org,2002:timestamp", lambda _, node: node.value)


def _parse(text: bytes) -> Any:
    # JSON may be indented with tabs, which PyYAML refuses.
    with contextlib.suppress(ValueError):
        return json.loads(text)
    return yaml.load(text, _Loader)  # noqa: S506  # a SafeLoader


def _drop_empty(entry: dict[str, Any]) -> dict[str, Any]:
    """Return the entry without null and "", which Go does not distinguish from a missing key."""
    given = {key: value for key, value in entry.items() if value not in (None, "")}
    return given | {"exec": _drop_empty(given["exec"])} if "exec" in given else given


def _resolve_paths(entry: dict[str, Any], keys: Sequence[str], folder: Path) -> dict[str, Any]:
    """Return the entry with absolute paths; a plugin without a separator in its name is looked up on PATH."""
    resolved = entry | {key: str(folder / entry[key]) for key in keys if entry.get(key)}
    plugin = entry.get("exec")
    if plugin and os.sep in plugin.get("command", ""):
        resolved["exec"] = plugin | {"command": str(folder / plugin["command"])}
    return resolved


def _select_context(config: dict[str, Any], context_name: str, where: str) -> ClusterAccess:
    unknown_keys: list[str] = []

    def select(entry_type: type[_Entry], name: str, hint: str = "") -> _Entry:
        kind = entry_type.__name__.lower()
        entry = next((entry[kind] for entry in config[f"{kind}s"] if entry["name"] == name), None)
        if entry is None:
            raise InputNotFoundError(f"{kind} {name!r} not found", where=where, hint=hint)
        try:
            _check_combinations(entry)
            selected = msgspec.convert(entry, entry_type)
        except (msgspec.ValidationError, ValueError) as error:
            raise InputFormatError(f"{kind} {name!r} cannot be used: {error}", where=where) from error
        unknown_keys.extend(_list_unknown_keys(entry, entry_type, kind))
        return selected

    context = select(Context, context_name, _CONTEXTS_HINT)
    cluster = select(Cluster, context.cluster)
    user = select(User, context.user) if context.user else User()
    return ClusterAccess(cluster, user, context.namespace or "default", where, tuple(unknown_keys))


def _check_combinations(entry: dict[str, Any]) -> None:
    for first, second in _EXCLUSIVE_KEYS:
        if entry.get(first) and entry.get(second):
            raise ValueError(f"it has both {first} and {second}; remove one")
    for key, others in _REQUIRED_KEYS.items():
        if entry.get(key) and not any(map(entry.get, others)):
            raise ValueError(f"{key} needs the key {' or '.join(others)}")


def _list_unknown_keys(entry: dict[str, Any], entry_type: type[msgspec.Struct], prefix: str) -> Iterator[str]:
    known = {member.encode_name for member in msgspec.structs.fields(entry_type)}
    yield from (f"{prefix}.{key}" for key in entry if key not in known)
    if entry_type is User and "exec" in entry:
        yield from _list_unknown_keys(entry["exec"], ExecPlugin, f"{prefix}.exec")


def _find_service_account(environ: Mapping[str, str]) -> ClusterAccess | None:
    folder = SERVICE_ACCOUNT_FOLDER
    host, port = environ.get("KUBERNETES_SERVICE_HOST"), environ.get("KUBERNETES_SERVICE_PORT")
    if not host or not port or not os.path.isfile(folder / "token"):
        return None
    namespace = ""
    with contextlib.suppress(OSError):
        namespace = (folder / "namespace").read_text(encoding="utf-8").strip()
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster = Cluster(server, certificate_authority=str(folder / "ca.crt"))
    return ClusterAccess(cluster, User(token_file=str(folder / "token")), namespace or "default", str(folder))
