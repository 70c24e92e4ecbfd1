"""Writes kubeconfig files, and the credential plugins that they name."""

import base64
import json
import stat
from pathlib import Path
from typing import Final

from fakes.kubernetes.api_server import TOKEN

PLUGIN: Final = f"""#!/bin/sh
printf '%s' "$KUBERNETES_EXEC_INFO" >"$0.info"
printf '{{"kind": "ExecCredential", "apiVersion": "%s", "status": {{"token": "{TOKEN}"}}}}' "$1"
"""


def write(path: Path, **config: object) -> Path:
    """Write a kubeconfig; clusters, users and contexts are mappings by name."""
    lists = {
        kind: [{"name": name, kind.removesuffix("s"): entry} for name, entry in entries.items()]
        for kind, entries in config.items()
        if isinstance(entries, dict)
    }
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps({"current-context": config.get("current"), **lists}), encoding="utf-8")
    return path


def write_plugin(path: Path, text: str = PLUGIN) -> None:
    """Write a credential plugin, and make it executable."""
    path.write_text(text, encoding="utf-8")
    path.chmod(path.stat().st_mode | stat.S_IXUSR)


def write_context(path, cluster=None, user=None):
    """Write a kubeconfig with one context, for this cluster and user."""
    return write(
        path,
        clusters={"c": {"server": "https://127.0.0.1:9"} | (cluster or {})},
        users={"u": user or {}},
        contexts={"x": {"cluster": "c", "user": "u"}},
        current="x",
    )


V1 = "client.authentication.k8s.io/v1"


def encode(path):
    """Return a file's content in base64, as a kubeconfig embeds it."""
    return base64.b64encode(path.read_bytes()).decode()


def make_plugin(folder, *statuses, before="", **keys):
    """Return a user whose plugin returns one status after another, and counts its runs in `plugin.runs`."""
    for number, status in enumerate(statuses, 1):
        (folder / f"plugin.{number}").write_text(
            json.dumps({"apiVersion": V1, "kind": "ExecCredential", "status": status})
        )
    write_plugin(folder / "plugin", f'#!/bin/sh\n{before}\necho >>"$0.runs"\ncat "$0.$(($(wc -l <"$0.runs")))"\n')
    return {"exec": {"apiVersion": V1, "command": "./plugin", **keys}}
