"""Runs a kubeconfig's exec plugin. Source of the protocol: client-go, plugin/pkg/client/auth/exec/exec.go."""

import base64
import contextlib
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from typing import Any, Final

from advisor.sources.kubernetes.api.kubeconfig import Cluster, ExecPlugin, read_pem
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.api.terminal import TERMINAL
from advisor.sources.net.exec_credential import ExecStatus, decode_status, run_program
from advisor.sources.net.http_client import make_plain

API_VERSIONS: Final = tuple(f"client.authentication.k8s.io/{version}" for version in ("v1", "v1beta1", "v1alpha1"))
_CLUSTER_EXTENSION: Final = "client.authentication.k8s.io/exec"
_STDIN: Final = 0
_STDERR: Final = 2
_DRAIN_SECONDS: Final = 1.0
_MAX_MESSAGE_BYTES: Final = 1000


def run_plugin(plugin: ExecPlugin, cluster: Cluster, cancellation: threading.Event) -> ExecStatus:
    """Return a plugin's credentials, however long its user takes to log in; a KubeError without them."""
    is_interactive = plugin.interactive_mode != "Never" and os.isatty(_STDIN)
    if plugin.interactive_mode == "Always" and not is_interactive:
        raise _make_error(plugin, "has interactiveMode Always, but standard input is not a terminal")
    spec: dict[str, Any] = {"interactive": is_interactive}
    if plugin.provide_cluster_info:
        spec["cluster"] = _describe_cluster(cluster)
    info = json.dumps({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec}, default=str)
    variables = {variable.name: variable.value or "" for variable in plugin.env} | {"KUBERNETES_EXEC_INFO": info}
    status = decode_status(_run(plugin, variables, cancellation, is_interactive=is_interactive))
    if bool(status.client_certificate_data) != bool(status.client_key_data):
        raise _make_error(plugin, "returned only one of certificate and key")
    if not status.token and not status.client_certificate_data:
        raise _make_error(plugin, "returned no token or certificate")
    return status


def _run(
    plugin: ExecPlugin, variables: dict[str, str], cancellation: threading.Event, *, is_interactive: bool
) -> bytes:
    message = bytearray()
    try:
        with _share_stderr(message) as stderr:
            stdin = None if is_interactive else subprocess.DEVNULL
            command, environ = [plugin.command, *plugin.args], os.environ | variables
            result = run_program(command, cancellation.is_set, env=environ, stdin=stdin, stderr=stderr)
    except FileNotFoundError as error:
        hint = make_plain(plugin.install_hint, _MAX_MESSAGE_BYTES) or "install it, or add its folder to PATH"
        raise _make_error(plugin, "was not found", hint) from error
    except (OSError, ValueError) as error:
        raise _make_error(plugin, f"cannot be started: {error}") from error
    if result is None:
        raise _make_error(plugin, "was ended, since the client is being stopped")
    code, output = result
    if code:
        text = make_plain(message.decode("utf-8", "replace"), _MAX_MESSAGE_BYTES)
        raise _make_error(plugin, f"failed with exit code {code}{f': {text}' if text else ''}")
    return output


@contextlib.contextmanager
def _share_stderr(tail: bytearray) -> Iterator[int | None]:
    """Yield the file descriptor for a plugin's standard error, so that its prompts appear immediately.

    A terminal is passed on, since plugins test for one. Otherwise the end of the text is also kept for the error.
    """
    if os.isatty(_STDERR):
        with TERMINAL.pause_display():
            yield None
        return
    reading_end, writing_end = os.pipe()

    def copy() -> None:
        with open(reading_end, "rb", buffering=0) as pipe:
            while chunk := pipe.read(_MAX_MESSAGE_BYTES):
                tail[:] = (tail + chunk)[-_MAX_MESSAGE_BYTES:]
                with contextlib.suppress(OSError):
                    os.write(_STDERR, chunk)

    thread = threading.Thread(target=copy, name="exec-plugin-stderr", daemon=True)
    thread.start()
    try:
        yield writing_end
    finally:
        os.close(writing_end)
        # A browser that the plugin started may keep the pipe open.
        thread.join(_DRAIN_SECONDS)


def _describe_cluster(cluster: Cluster) -> dict[str, Any]:
    authority = read_pem("certificate-authority", cluster.certificate_authority, cluster.certificate_authority_data)
    info = {
        "server": cluster.server,
        "tls-server-name": cluster.tls_server_name,
        "insecure-skip-tls-verify": cluster.insecure_skip_tls_verify,
        "certificate-authority-data": base64.b64encode(authority).decode(),
        "proxy-url": cluster.proxy_url,
        "disable-compression": cluster.disable_compression,
        "config": next((entry.extension for entry in cluster.extensions if entry.name == _CLUSTER_EXTENSION), None),
    }
    return {key: value for key, value in info.items() if value}


def _make_error(plugin: ExecPlugin, problem: str, hint: str = "") -> KubeError:
    return KubeError(f"the kubeconfig's exec plugin {plugin.command} {problem}", hint=hint)
