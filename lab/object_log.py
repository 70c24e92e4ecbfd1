"""Record changes of Pods and Ray objects as JSON lines, in the recording format."""

import json
import threading
import time
from pathlib import Path
from typing import Any, Final

import httpx

from fakes.processes import LabError
from lab.cluster import Cluster

_WATCHED: Final = {
    "Pod": "/api/v1/pods",
    "RayCluster": "/apis/ray.io/v1/rayclusters",
    "RayJob": "/apis/ray.io/v1/rayjobs",
    "RayService": "/apis/ray.io/v1/rayservices",
}
_SILENCE_SECONDS: Final = 3.0
"""An idle watch is reopened after this time, so that its thread notices ``stop``."""


def change(event: str, kind: str, seen: float, obj: dict[str, Any]) -> dict[str, Any]:
    """Return the log line for a watch event; ``seen`` is Unix seconds."""
    metadata, status = obj["metadata"], obj.get("status", {})
    line = {
        "t": round(seen, 3),
        "event": event,
        "kind": kind,
        "namespace": metadata.get("namespace"),
        "name": metadata["name"],
        "rv": metadata["resourceVersion"],
    }
    if kind == "Pod":
        labels, conditions = metadata.get("labels", {}), status.get("conditions", [])
        line |= {
            "phase": status.get("phase"),
            "ready": any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions),
            "cluster": labels.get("ray.io/cluster"),
            "node_type": labels.get("ray.io/node-type"),
        }
    elif kind == "RayCluster":
        line |= {
            "state": status.get("state"),
            "desired": status.get("desiredWorkerReplicas"),
            "ready_workers": status.get("readyWorkerReplicas"),
            "generation": metadata.get("generation"),
            "observed": status.get("observedGeneration"),
        }
    else:
        line |= {"state": status.get("jobDeploymentStatus")}
    return line | {"created": metadata["creationTimestamp"]}


class ObjectLog:
    """Writes changes of Pods and Ray objects to a file until ``stop``."""

    def __init__(self, cluster: Cluster, path: Path) -> None:
        self._cluster = cluster
        self._file = path.open("w", encoding="utf-8")
        self._lock = threading.Lock()
        self._over = threading.Event()
        self._threads = [
            threading.Thread(target=self._follow, args=(kind, path), name=f"watch {kind}", daemon=True)
            for kind, path in _WATCHED.items()
        ]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join(_SILENCE_SECONDS + 1.0)
        with self._lock:
            self._file.close()

    def _follow(self, kind: str, path: str) -> None:
        version = None
        while not self._over.is_set():
            try:
                if version is None:
                    listed = self._cluster.get(path)
                    version = listed["metadata"]["resourceVersion"]
                    for item in listed["items"]:
                        self._write_change("EXISTING", kind, item)
                version = self._watch(kind, path, version)
            except (LabError, httpx.HTTPError):
                self._over.wait(0.2)

    def _watch(self, kind: str, path: str, version: str) -> str | None:
        """Follow one watch; return the version to resume from, None to relist."""
        try:
            with self._cluster.watch(path, version, _SILENCE_SECONDS) as lines:
                for line in lines:
                    event = json.loads(line)
                    if event["type"] == "ERROR":
                        return None
                    version = event["object"]["metadata"]["resourceVersion"]
                    self._write_change(event["type"], kind, event["object"])
                    if self._over.is_set():
                        break
        except LabError:
            # The server may have rejected the resource version.
            self._over.wait(0.2)
            return None
        except httpx.ReadTimeout:
            pass
        except httpx.HTTPError:
            # The connection broke; resume from the last version seen.
            self._over.wait(0.2)
        return version

    def _write_change(self, event: str, kind: str, obj: dict[str, Any]) -> None:
        with self._lock:
            if not self._file.closed:
                line = change(event, kind, time.time(), obj)
                self._file.write(json.dumps(line, separators=(",", ":")) + "\n")
                self._file.flush()
