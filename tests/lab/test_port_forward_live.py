"""A port-forward through a real API server to kwok, which uses the streaming library of container runtimes."""

import contextlib
import json
import random
import socket
import threading
import time

import pytest

from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.reader import KubeError
from fakes.http.servers import TLS, answer, serving
from fakes.processes import wait_until
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import toolbox
from lab.control_plane import OPERATOR_NAMESPACE

MISSING = toolbox().missing((*API_ONLY, "kwok", "stages"))
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(MISSING), reason=f"the lab is not built ({', '.join(MISSING)}); make lab-build"),
]
BODY = random.Random(1).randbytes(3_000_000)


class ForwardingApi(ApiOnly):
    def start_kwok(self, target_port):
        """Serve the Pod `operator`, whose port 8080 leads to a port of loopback."""
        forward = {"ports": [8080], "target": {"address": "127.0.0.1", "port": target_port}}
        config = {
            "apiVersion": "kwok.x-k8s.io/v1alpha1",
            "kind": "ClusterPortForward",
            "metadata": {"name": "metrics"},
            "spec": {"forwards": [forward]},
        }
        (self._folder / "forward.yaml").write_text(json.dumps(config))
        pod = {"nodeName": "node-0", "containers": [{"name": "operator", "image": "operator"}]}
        self.cluster.post(
            f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods", {"metadata": {"name": "operator"}, "spec": pod}
        )
        tls = (f"--tls-cert-file={TLS / 'cert.pem'}", f"--tls-private-key-file={TLS / 'key.pem'}")
        own = (f"--node-port={self._ports.kwok}", "--node-name=127.0.0.1", f"--config={self._folder / 'forward.yaml'}")
        self._start("kwok", *self._kwok(), *tls, *own)
        path = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods/operator"
        wait_until(
            "the Pod", lambda: self._nodes_are_ready() and self.cluster.get(path)["status"]["phase"] == "Running", 120
        )
        # kwok opens its port only after its controllers have started.
        wait_until("kwok's port", self._is_kwok_listening, 120)

    def _is_kwok_listening(self):
        with socket.socket() as connection:
            return connection.connect_ex(("127.0.0.1", self._ports.kwok)) == 0


def test_port_forward_returns_whole_body_or_reason(tmp_path):
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(serving(answer(BODY)))
        plane = ForwardingApi(toolbox(), tmp_path)
        stack.callback(plane.down)
        plane.up()
        plane.start_kwok(server.server_address[1])
        client = connect(ClientSettings(kubeconfig=plane.kubeconfig), threading.Event())
        stack.callback(client.close)
        for _ in range(3):
            assert client.get_forwarded(OPERATOR_NAMESPACE, "operator", 8080, "/metrics", timeout_seconds=60.0) == BODY
        with pytest.raises(KubeError, match="error forwarding port 8081"):
            client.get_forwarded(OPERATOR_NAMESPACE, "operator", 8081, "/metrics", timeout_seconds=60.0)
        assert time.time() <= client.now() <= time.time()
