"""Options of the sidecar injection."""

import re
from dataclasses import dataclass
from typing import Final

from advisor.errors import SettingsError
from advisor.manifests.quantity import parse_kubernetes_quantity

ANNOTATION: Final = "kuberay-advisor/sidecar"
"""Annotation of the Pod template that records the additions."""
SIDECAR_NAME: Final = "kuberay-advisor-sidecar"
SIDECAR_PORT: Final = 8090
VOLUME: Final = "kuberay-logs"
"""Name of the log volume in KubeRay's chart."""
LOGIN_VOLUME: Final = "kuberay-advisor-login"
_SECRET: Final = re.compile(r"[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?(/(?!\.\.|\.$)[-._A-Za-z0-9]{1,253})?")
"""A Secret's name, and optionally one of its keys (kubernetes/apimachinery, pkg/util/validation/validation.go)."""
_MIN_MEBIBYTES: Final = 48
"""The sidecar's --memory-limit is two thirds of the container's, and must be at least 32 MiB."""
_MAX_PORT: Final = 65_535
_MAX_CORES: Final = 1024.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The sidecar's settings, and the Deployment to change; invalid values raise a SettingsError."""

    image: str  # with tag or digest
    native: bool = False  # a restartable init container, started first and stopped last
    name: str | None = None  # of the Deployment; None to find it by labels, container name or image
    namespace: str | None = None
    container: str | None = None  # of the operator
    port: int = SIDECAR_PORT
    cpu: str = "100m"  # request and limit, which are equal so that the Pod keeps its QoS class
    memory: str = "192Mi"  # likewise
    log_folder: str | None = None  # for an operator without a log file; None for /var/log/kuberay
    log_name: str | None = None  # None for operator.log
    login_secret: str | None = None  # NAME or NAME/KEY of the Secret with the token; None keeps the manifest's
    arguments: tuple[str, ...] = ()  # extra arguments of the sidecar

    def __post_init__(self) -> None:
        """Reject values that Kubernetes or the sidecar would reject."""
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._/:@-]*", self.image):
            raise SettingsError(f"{self.image!r} is not an image name", where="--image")
        if not 0 < self.port <= _MAX_PORT:
            raise SettingsError(f"{self.port} is not a port number", where="--port")
        cores, mebibytes = parse_kubernetes_quantity(self.cpu), parse_mebibytes(self.memory)
        if cores is None or not 0 < cores <= _MAX_CORES:
            raise SettingsError(f"{self.cpu!r} is not a CPU quantity such as 100m", where="--cpu")
        if mebibytes is None or mebibytes < _MIN_MEBIBYTES:
            message = f"{self.memory!r} is not a quantity such as 192Mi, or is below {_MIN_MEBIBYTES}Mi"
            raise SettingsError(message, where="--memory")
        if self.login_secret is not None and not _SECRET.fullmatch(self.login_secret):
            raise SettingsError(f"{self.login_secret!r} is not a Secret's NAME or NAME/KEY", where="--login-secret")
        folder, name = self.log_folder, self.log_name
        if folder is not None and (not re.fullmatch(r"/[^\s$]*[^\s$/]", folder) or ".." in folder.split("/")):
            raise SettingsError(f"{folder!r} is not the absolute path of a folder", where="--log-dir")
        if name is not None and (not re.fullmatch(r"[^\s$/]+", name) or name in (".", "..")):
            raise SettingsError(f"{name!r} is not a file name", where="--log-file-name")

    @property
    def log_path(self) -> str:
        """Log file to configure if the operator has none."""
        return f"{self.log_folder or '/var/log/kuberay'}/{self.log_name or 'operator.log'}"


def parse_mebibytes(quantity: str | None) -> float | None:
    """Return the mebibytes of a memory or storage quantity, None if it is invalid."""
    number = parse_kubernetes_quantity(quantity)
    return None if number is None else number / 1024**2
