"""The helm and kubectl commands that checks suggest; this program never runs them."""

import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from advisor.analysis.installation.release import ReleaseName
from advisor.sources.kubernetes.api.client import ClientSettings

Values = Mapping[str, str | bool | list[str] | dict[str, str]]
"""Values of the chart by path."""
_CHART: Final = "helm/kuberay-advisor"
"""In a checkout, since no chart is published."""
_RECOMMENDED_VALUES: Final = f"{_CHART}/values-recommended.yaml"
_DRAW_TOKEN: Final = "$(openssl rand -hex 32)"  # noqa: S105 - for the user's shell
LOGIN_SECRET: Final = "advisor-watcher"  # noqa: S105 - the name of a Secret
LOGIN_VALUES: Final[Values] = {"watcher.login.existingSecret": LOGIN_SECRET}


@dataclass(frozen=True, slots=True)
class Commands:
    """Writes commands for the cluster that was checked."""

    client: ClientSettings

    def install(self, namespace: str, values: Values) -> str:
        """Return the command that installs the chart with its recommended values, which ``values`` override."""
        words = ("install", "kuberay-advisor", _CHART, "--namespace", namespace, "--values", _RECOMMENDED_VALUES)
        return self._helm(words, values)

    def upgrade(self, release: ReleaseName, values: Values) -> str:
        """Return the command that changes values of a release."""
        return self._helm(("upgrade", release.name, _CHART, "--namespace", release.namespace, "--reuse-values"), values)

    def create_login_secret(self, *namespaces: str) -> str:
        """Return the lines that put one random token into namespaces; they leave an existing Secret as it is."""
        creations = [self.kubectl(namespace, "create", "secret", "generic", LOGIN_SECRET) for namespace in namespaces]
        if len(creations) == 1:
            return f'{creations[0]} --from-literal=token="{_DRAW_TOKEN}"'
        return "\n".join((f"token={_DRAW_TOKEN}", *(f'{line} --from-literal=token="$token"' for line in creations)))

    def kubectl(self, namespace: str, *words: str) -> str:
        """Return a kubectl command in a namespace."""
        return _join_words(("kubectl", *self._select_cluster("--context"), "--namespace", namespace, *words))

    @property
    def kubectl_program(self) -> str:
        """The first words of any kubectl command for this cluster."""
        return _join_words(("kubectl", *self._select_cluster("--context")))

    def _helm(self, words: tuple[str, ...], values: Values) -> str:
        options = [word for path, value in values.items() for word in _format_value(path, value)]
        return _join_words(("helm", *words, *self._select_cluster("--kube-context"), *options))

    def _select_cluster(self, context_option: str) -> list[str]:
        options = {"--kubeconfig": self.client.kubeconfig, context_option: self.client.context}
        return [f"{option}={value}" for option, value in options.items() if value]


def _join_words(words: tuple[str, ...]) -> str:
    """Return a command as one line. Each line of a check is shown as a command, so no name may begin another one."""
    return shlex.join(words).replace("\n", "\N{REPLACEMENT CHARACTER}")


def _format_value(path: str, value: str | bool | list[str] | dict[str, str]) -> list[str]:
    """Return the options that set a value; --set-json would be shorter, but needs Helm 3.10."""
    if isinstance(value, bool):
        return ["--set", f"{path}={json.dumps(value)}"]
    if isinstance(value, dict):
        escaped = {key.replace(".", "\\."): text for key, text in value.items()}
        return [word for key, text in escaped.items() for word in _format_value(f"{path}.{key}", text)]
    text = value if isinstance(value, str) else f"{{{','.join(value)}}}"
    return ["--set-string", f"{path}={text}"]
