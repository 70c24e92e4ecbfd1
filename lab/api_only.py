"""etcd and an API server with the Ray CRDs, for tests of clients' permissions."""

from typing import Final

import httpx

from lab.binaries import KUBERAY_RELEASES
from lab.control_plane import OPERATOR_NAMESPACE, ControlPlane

API_ONLY: Final = ("etcd", "kube-apiserver", f"crds-{KUBERAY_RELEASES[-1]}")
"""The required programs and folders."""


class ApiOnly(ControlPlane):
    """A control plane without controllers, scheduler or kwok."""

    def up(self) -> None:
        self._write_files()
        self._start("etcd", *self._etcd())
        self._start("kube-apiserver", *self._api_server())
        self._wait("the API server", self.cluster.is_up)
        self._install()

    def compact(self) -> None:
        """Compact etcd to its latest revision."""
        etcd = f"http://127.0.0.1:{self._ports.etcd}/v3/kv"
        status = httpx.post(f"{etcd}/range", json={"key": "AA=="}, trust_env=False).json()
        revision = status["header"]["revision"]
        answer = httpx.post(f"{etcd}/compaction", json={"revision": revision, "physical": True}, trust_env=False)
        assert answer.is_success, answer.text

    def token(self, account: str) -> str:
        return self.cluster.token(OPERATOR_NAMESPACE, account)
