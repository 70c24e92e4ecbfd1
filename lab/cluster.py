"""The lab's own API client, without proxy or rate limit."""

import contextlib
from collections.abc import Iterator
from typing import Any, Final

import httpx

from fakes.processes import LabError, wait_until
from lab.ray_objects import PLURALS, is_ready

NAMESPACES: Final = ("team-a", "team-b", "team-c")
_MERGE_PATCH: Final = {"Content-Type": "application/merge-patch+json"}
_APPLY_PATCH: Final = {"Content-Type": "application/apply-patch+yaml"}
_RAY: Final = "/apis/ray.io/v1"
_GONE: Final = 404
_CONFLICT: Final = 409
_WIPE_SECONDS: Final = 240.0


class Cluster:
    """A client of the API server.

    A failed request raises ``LabError`` with the server's response.
    """

    def __init__(self, address: str, token: str) -> None:
        self._client = httpx.Client(
            base_url=address,
            headers={"Authorization": f"Bearer {token}"},
            verify=False,
            trust_env=False,
            timeout=60.0,
            limits=httpx.Limits(max_connections=100, max_keepalive_connections=100),
        )
        self._last_unready: str | None = None

    def close(self) -> None:
        self._client.close()

    def is_up(self) -> bool:
        try:
            return self._client.get("/readyz", timeout=2.0).is_success
        except httpx.HTTPError:
            return False

    def _call(self, method: str, path: str, accept: tuple[int, ...] = (), **options: Any) -> dict[str, Any]:
        try:
            answer = self._client.request(method, path, **options)
        except httpx.HTTPError as error:
            raise LabError(f"{method} {path}: {error}") from error
        if not answer.is_success and answer.status_code not in accept:
            raise LabError(f"{method} {path}: {answer.status_code} {answer.text[:400]}")
        body: dict[str, Any] = answer.json()
        return body

    def get(self, path: str, **parameters: str | int) -> dict[str, Any]:
        return self._call("GET", path, params=parameters)

    def read_metrics(self) -> str:
        """Return the API server's own metrics as text."""
        try:
            return self._client.get("/metrics").raise_for_status().text
        except httpx.HTTPError as error:
            raise LabError(f"GET /metrics: {error}") from error

    def items(self, path: str, **parameters: str | int) -> list[dict[str, Any]]:
        """The objects of a list."""
        found: list[dict[str, Any]] = self.get(path, **parameters).get("items") or []
        return found

    def post(self, path: str, body: dict[str, Any], *, may_exist: bool = False) -> None:
        self._call("POST", path, (_CONFLICT,) if may_exist else (), json=body)

    def create(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Create an object and return the response, such as a TokenRequest's token."""
        return self._call("POST", path, json=body)

    def token(self, namespace: str, account: str) -> str:
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        body: dict[str, Any] = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        token: str = self.create(path, body)["status"]["token"]
        return token

    def apply(self, path: str, body: dict[str, Any], *, is_trial: bool = False) -> dict[str, Any]:
        """Apply an object server-side; ``is_trial`` makes it a dry run."""
        parameters = {"fieldManager": "kuberay-lab", "force": "true"} | ({"dryRun": "All"} if is_trial else {})
        return self._call("PATCH", path, params=parameters, json=body, headers=_APPLY_PATCH)

    def patch(self, path: str, body: dict[str, Any], *, may_fail: bool = False, manager: str = "") -> None:
        """Send a merge patch, optionally as a named field manager; ``may_fail`` ignores 404 and 409."""
        accepted = (_GONE, _CONFLICT) if may_fail else ()
        parameters = {"fieldManager": manager} if manager else {}
        self._call("PATCH", path, accepted, params=parameters, json=body, headers=_MERGE_PATCH)

    def delete(self, path: str, **parameters: str | int) -> None:
        """Delete an object or a collection, ignoring 404."""
        self._call("DELETE", path, (_GONE,), params=parameters)

    def create_ray(self, body: dict[str, Any]) -> None:
        self.post(f"{_RAY}/namespaces/{body['metadata']['namespace']}/{PLURALS[body['kind']]}", body)

    @staticmethod
    def ray_path(cluster: str) -> str:
        """The path of a RayCluster named ``NAMESPACE/NAME``."""
        namespace, _, name = cluster.partition("/")
        return f"{_RAY}/namespaces/{namespace}/rayclusters/{name}"

    def ray_clusters(self) -> list[dict[str, Any]]:
        return self.items(f"{_RAY}/rayclusters")

    def all_ready(self) -> bool:
        """Whether there are RayClusters, and all are ready.

        Listing a thousand of them at each poll would slow the load down, so one that was not ready is checked first.
        """
        if self._last_unready:
            found = self._call("GET", self.ray_path(self._last_unready), (_GONE,))
            if "spec" in found and not is_ready(found):
                return False
        clusters = self.ray_clusters()
        unready = [cluster["metadata"] for cluster in clusters if not is_ready(cluster)]
        self._last_unready = "{namespace}/{name}".format_map(unready[-1]) if unready else None
        return bool(clusters) and not unready

    def scale(self, cluster: str, workers: int) -> None:
        """Set the replicas of a RayCluster's only worker group."""
        path = self.ray_path(cluster)
        groups = self.get(path)["spec"]["workerGroupSpecs"]
        groups[0]["replicas"] = workers
        self.patch(path, {"spec": {"workerGroupSpecs": groups}})

    @contextlib.contextmanager
    def watch(self, path: str, version: str, seconds: float, **selectors: str) -> Iterator[Iterator[str]]:
        """Yield a watch's lines; ``seconds`` of silence raise ``httpx.ReadTimeout``.

        Raises:
            LabError: the server refuses it.
        """
        timeout = httpx.Timeout(60.0, read=seconds)
        parameters = {"watch": "true", "resourceVersion": version, **selectors}
        with self._client.stream("GET", path, params=parameters, timeout=timeout) as answer:
            if not answer.is_success:
                raise LabError(f"watch {path}: {answer.status_code} {answer.read()[:400].decode(errors='replace')}")
            yield answer.iter_lines()

    def wipe(self) -> None:
        """Remove all Ray objects, Pods and Services.

        The operator must be stopped.
        """
        for plural in reversed(PLURALS.values()):
            for item in self.items(f"{_RAY}/{plural}"):
                path = f"{_RAY}/namespaces/{item['metadata']['namespace']}/{plural}/{item['metadata']['name']}"
                self._remove_finalizers(path, item)
            for namespace in NAMESPACES:
                self.delete(f"{_RAY}/namespaces/{namespace}/{plural}", propagationPolicy="Background")
        for namespace in NAMESPACES:
            for pod in self.items(f"/api/v1/namespaces/{namespace}/pods"):
                self._remove_finalizers(f"/api/v1/namespaces/{namespace}/pods/{pod['metadata']['name']}", pod)
            self.delete(f"/api/v1/namespaces/{namespace}/pods", gracePeriodSeconds=0)
            for service in self.items(f"/api/v1/namespaces/{namespace}/services"):
                self.delete(f"/api/v1/namespaces/{namespace}/services/{service['metadata']['name']}")
        wait_until("removing what a scenario made", self._is_empty, _WIPE_SECONDS, pause=1.0)

    def _remove_finalizers(self, path: str, obj: dict[str, Any]) -> None:
        if obj["metadata"].get("finalizers"):
            self.patch(path, {"metadata": {"finalizers": None}}, may_fail=True)

    def _is_empty(self) -> bool:
        return not self.items("/api/v1/pods", limit=1) and not self.ray_clusters()
