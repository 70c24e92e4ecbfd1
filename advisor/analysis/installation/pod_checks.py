"""Checks of the running parts: the operator and its leader, the watcher or sidecar, and the service."""

from collections.abc import Iterator
from itertools import product
from typing import Final

import msgspec

from advisor.analysis.installation.commands import LOGIN_SECRET, LOGIN_VALUES, Commands
from advisor.analysis.installation.installation import (
    Installation,
    Part,
    make_operator_values,
    make_selector_values,
    parse_labels,
    read_operator,
)
from advisor.knowledge.command_line import flag_values, without_program
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES, DEFAULT_CONCURRENCY, LEASE_NAME
from advisor.manifests.inject.options import SIDECAR_NAME
from advisor.model.formatting import format_age, format_setting
from advisor.model.results.checks import Check, Link, Outcome
from advisor.model.setting_table import SettingName
from advisor.signals.settings import get_pod_values
from advisor.sources.kubernetes.deployment import Container, Deployment
from advisor.sources.kubernetes.installation.objects import LEASES, Lease
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError
from advisor.sources.kubernetes.operators import InstalledOperator
from advisor.sources.kubernetes.pod_log import OPERATOR_SELECTORS
from advisor.sources.recordings.sidecar import CHECKS

INPUT_LINKS: Final = (Link.METRICS, Link.LOG, Link.RBAC)
"""The links that a watcher or sidecar checks itself."""
_CLOCK_ERROR_SECONDS: Final = 5.0
"""A Lease has the time of the leader's clock, and the API server's is known only to a few seconds."""
_SIDECAR_MANUAL: Final = "docs/install.md#inject-the-sidecar"
_LOGIN_VARIABLE: Final = "KUBERAY_ADVISOR_SIDECAR_LOGIN_TOKEN_FILE"


def check_operator(reader: InstallationReader, commands: Commands, operator: InstalledOperator) -> Iterator[Check]:
    """Check that a Pod of the operator is ready."""
    part = read_operator(reader, operator)
    if not part.ready_pods:
        yield _explain_unready(Link.OPERATOR, part, commands, operator.namespace, operator.name)
        return
    version = f" {operator.setup.version}" if operator.setup.version else ""
    pods = f"ready Pods: {len(part.ready_pods)} of {len(part.pods)}"
    yield Check(Link.OPERATOR, Outcome.OK, f"KubeRay{version} runs as {operator.namespace}/{operator.name} ({pods}).")


def check_settings(operator: InstalledOperator) -> Iterator[Check]:
    """Warn of the chart's defaults that make a burst wait. Only an analysis knows which values are safe."""
    values = get_pod_values(operator.setup, operator.limits)
    defaults = []
    if values.get(SettingName.CONCURRENCY) == DEFAULT_CONCURRENCY:
        defaults.append("one reconcile worker")
    if values.get(SettingName.CPU) == CHART_CPU_LIMIT_CORES:
        defaults.append(f"a CPU limit of {format_setting(SettingName.CPU, CHART_CPU_LIMIT_CORES)}")
    if not defaults:
        return
    text = (
        f"It has {' and '.join(defaults)}, as KubeRay's chart does by default. "
        "RayJobs or RayClusters that arrive at the same time may have to wait for it."
    )
    fix = "The page Advisory and the command analyze say how many it can take, and which settings prepare it for more."
    yield Check(Link.OPERATOR, Outcome.OK, text, fix, is_warning=True)


def _explain_unready(link: Link, part: Part, commands: Commands, namespace: str, deployment: str) -> Check:
    if not part.pods:
        text = f"The Deployment {namespace}/{deployment} has no Pod."
        command = commands.kubectl(namespace, "describe", "deployment", deployment)
        return Check(link, Outcome.FAILED, text, "Its replicas and conditions show why:", command)
    pod = part.pods[0]
    text = f"The Pod {namespace}/{pod.metadata.name} is not ready: {pod.explain_unready()}"
    command = commands.kubectl(namespace, "describe", "pod", pod.metadata.name)
    return Check(link, Outcome.FAILED, text, "Its Events show more:", command)


def check_leader(reader: InstallationReader, commands: Commands, operator: InstalledOperator) -> Iterator[Check]:
    """Check that one Pod of the operator holds the Lease. Its flags are those of KubeRay's ray-operator/main.go."""
    flags = flag_values(without_program(operator.setup.args))
    part = read_operator(reader, operator)
    if flags.get("enable-leader-election") == "false" and "config" not in flags:
        if len(part.ready_pods) > 1:
            text = f"{len(part.ready_pods)} Pods reconcile the same objects, because leader election is disabled."
            yield Check(Link.LEADER, Outcome.FAILED, text, "Run one replica, or set --enable-leader-election=true.")
        else:
            yield Check(Link.LEADER, Outcome.OFF, "Leader election is disabled, which is safe with one replica.")
        return
    namespace = flags.get("leader-election-namespace") or operator.namespace
    leases = (lease for lease in reader.list_objects(LEASES, Lease, namespace) if lease.metadata.name == LEASE_NAME)
    spec = next(leases, Lease()).spec
    fix = "Nothing is reconciled without a leader. The operator's log shows why it does not lead:"
    command = commands.kubectl(operator.namespace, "logs", f"deployment/{operator.name}", "--tail=20")
    if not spec.holder_identity or spec.renew_time is None:
        text = f"Nobody holds the Lease {namespace}/{LEASE_NAME}."
        if "config" in flags:
            raise NotReadError(f"{text} The operator's configuration file may disable or move the election.")
        yield Check(Link.LEADER, Outcome.FAILED, text, fix, command)
        return
    # controller-runtime's identity is HOSTNAME_UUID (pkg/leaderelection/leader_election.go).
    holder = spec.holder_identity.partition("_")[0]
    age_seconds = reader.client.now() - spec.renew_time.timestamp()
    if age_seconds > spec.lease_duration_seconds + _CLOCK_ERROR_SECONDS:
        text = f"The Lease has expired: {holder} last renewed it {format_age(age_seconds)} ago."
        yield Check(Link.LEADER, Outcome.FAILED, text, fix, command)
    else:
        yield Check(Link.LEADER, Outcome.OK, f"{holder} holds the Lease.")


def check_collector(installation: Installation) -> Iterator[Check]:
    """Check that the watcher or the sidecar runs, and for this operator."""
    part, watcher = installation.read_collector(), installation.release.watcher
    if part is None:
        yield Check(Link.WATCHER, Outcome.OFF, "The watcher is not enabled, in its own Pod or as a sidecar.")
    elif watcher is not None:
        yield _check_watcher(installation, part, watcher)
    elif not part.pods:
        text = "The operator has no sidecar. An upgrade of KubeRay without the post-renderer removes it."
        yield Check(Link.WATCHER, Outcome.FAILED, text, f"Inject it, and on every upgrade: {_SIDECAR_MANUAL}")
    elif not part.ready_pods:
        operator = installation.operator
        yield _explain_unready(Link.WATCHER, part, installation.commands, operator.namespace, operator.name)
    else:
        yield Check(Link.WATCHER, Outcome.OK, f"The watcher runs as a sidecar in {part.ready_pods[0].metadata.name}.")


def _check_watcher(installation: Installation, part: Part, watcher: Deployment) -> Check:
    if not part.ready_pods:
        metadata = watcher.metadata
        return _explain_unready(Link.WATCHER, part, installation.commands, metadata.namespace, metadata.name)
    operator = installation.operator
    pods = read_operator(installation.reader, operator).pods
    namespace, selector = installation.release.get_watched_pods()
    tried = [parse_labels(labels).items() for labels in ((selector,) if selector else OPERATOR_SELECTORS)]
    is_selected = all(any(labels <= (pod.metadata.labels or {}).items() for labels in tried) for pod in pods)
    if namespace and not (namespace == operator.namespace and is_selected):
        wanted = selector or "KubeRay's known labels"
        text = f"The watcher looks for {wanted} in {namespace}, which is not {operator.namespace}/{operator.name}."
        command = installation.upgrade({"operator.namespace": operator.namespace, **make_operator_values(operator)})
        fix = "Each operator needs a release of its own. If this one is meant for it, set:"
        return Check(Link.WATCHER, Outcome.FAILED, text, fix, command)
    if any(pod.has_sidecar for pod in pods):
        text = "The watcher runs beside an injected sidecar, so both read the operator."
        command = installation.upgrade({"watcher.enabled": False, "sidecar.enabled": True, "sidecar.rbac.create": True})
        return Check(Link.WATCHER, Outcome.FAILED, text, "Remove the sidecar, or use only that:", command)
    if namespace and not selector and "operator.selectorLabels" in (values := make_selector_values(operator)):
        fix = "It finds the operator by itself, but the chart's monitors and network policies need these values:"
        return Check(Link.WATCHER, Outcome.OK, f"{watcher.title} is ready.", fix, installation.upgrade(values))
    return Check(Link.WATCHER, Outcome.OK, f"{watcher.title} is ready.")


def check_login(installation: Installation) -> Iterator[Check]:
    """Warn of a watcher or sidecar without a login. Its Pod shows that, also if it is of an earlier release."""
    part, commands = installation.read_collector(), installation.commands
    if part is None:
        return
    containers = (container for pod in part.pods for container in pod.all_containers)
    if all(_has_login(container) for container in containers if container.name in ("watcher", SIDECAR_NAME)):
        return
    release = installation.release
    readers = () if release.service is None else (release.service.metadata.namespace,)
    namespaces = dict.fromkeys((part.pods[0].metadata.namespace, *readers))
    text = (
        f"The {part.name} has no login. Every Pod that reaches it can read the names and failure messages of all "
        "teams' Ray objects."
    )
    injection = f" Then inject the sidecar with --login-secret={LOGIN_SECRET}." if release.watcher is None else ""
    fix = f"Create a token, and name its Secret in the chart.{injection}"
    command = f"{commands.create_login_secret(*namespaces)}\n{installation.upgrade(LOGIN_VALUES)}"
    yield Check(Link.WATCHER, Outcome.OFF, text, fix, command, is_warning=True)


def _has_login(container: Container) -> bool:
    has_variable = any(variable.name == _LOGIN_VARIABLE for variable in container.env or ())
    return has_variable or any(word.partition("=")[0] == "--login-token-file" for word in container.args or ())


def check_inputs(installation: Installation) -> Iterator[Check]:
    """Yield what the watcher reports about its inputs; of several sidecars, the first failure of each link."""
    part = installation.read_collector()
    if part is None:
        return
    # A sidecar without a log file keeps its Pod unready, and then has most to report.
    running = [pod for pod in part.pods if pod.status.phase == "Running"]
    if not running:
        raise NotReadError(f"It needs a running {part.name}.")
    answers = (installation.reader.ask(pod, part.port, CHECKS, list[Check]) for pod in part.ready_pods or running)
    # A link may have several checks, which all sidecars report in the same order.
    alike: dict[tuple[Link, int], list[Check]] = {}
    for answer, link in product(answers, (Link.WATCHER, *INPUT_LINKS)):
        for place, check in enumerate(check for check in answer if check.link is link):
            alike.setdefault((link, place), []).append(check)
    for checks in alike.values():
        yield min(checks, key=lambda check: check.outcome is not Outcome.FAILED)


class _PageData(msgspec.Struct):
    checks: dict[str, list[Check]]


class _DataPage(msgspec.Struct):
    data: _PageData


def check_service(installation: Installation) -> Iterator[Check]:
    """Check that the service is ready, and yield what its page /data reports about its analyses."""
    part, deployment = installation.read_service(), installation.release.service
    if part is None or deployment is None:
        yield Check(Link.SERVICE, Outcome.OFF, "The service is not enabled.")
        return
    if not part.ready_pods:
        metadata = deployment.metadata
        yield _explain_unready(Link.SERVICE, part, installation.commands, metadata.namespace, metadata.name)
        return
    try:
        page = installation.reader.ask(part.ready_pods[0], part.port, "/data", _DataPage, export="json")
    except NotReadError as error:
        text = f"{deployment.title} is ready, but whether its analyses succeed is not known. {error.message}"
        raise NotReadError(text, hint=error.hint or "With a login, open its page /data yourself.") from error
    checks = [check for listed in page.data.checks.values() for check in listed if check.link is Link.SERVICE]
    if not checks:
        raise NotReadError(f"{deployment.title} is ready, but has found no operator yet.")
    # A fleet has a check for each of many operators.
    yield from [check for check in checks if check.outcome is not Outcome.OK] or checks[:1]
