"""Runs all checks of an installation, in the order of its links."""

import threading
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Final

from advisor.analysis.installation import delivery_checks, pod_checks
from advisor.analysis.installation.commands import Commands, Values
from advisor.analysis.installation.installation import Installation, make_operator_values
from advisor.analysis.installation.monitoring import make_monitoring_values
from advisor.analysis.installation.release import find_release
from advisor.analysis.installation.scrape_checks import check_scrapes
from advisor.errors import AdvisorError, NothingToAnalyseError
from advisor.model.results.checks import Check, CheckReport, Link, Outcome
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.installation.objects import STORAGE_CLASSES, NamedObject
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError
from advisor.sources.kubernetes.operators import InstalledOperator, find_operator

_DEFAULT_CLASS: Final = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
)
_RELEASE_CHECKS: Final = (
    ((Link.WATCHER,), pod_checks.check_collector),
    (pod_checks.INPUT_LINKS, pod_checks.check_inputs),
    ((Link.SERVICE,), pod_checks.check_service),
    ((Link.SCRAPE,), check_scrapes),
    ((Link.RULES,), delivery_checks.check_rules),
    ((Link.ALERTMANAGER,), delivery_checks.check_alertmanager),
    ((Link.DASHBOARDS,), delivery_checks.check_dashboards),
)


@dataclass(frozen=True, slots=True)
class CheckRequest:
    """The cluster to check, and the names that the user has given; "" for those to be found."""

    client: ClientSettings
    namespace: str = ""  # the operator's
    operator: str = ""
    release: str = ""
    image_registry: str = ""


def check_installation(request: CheckRequest) -> CheckReport:
    """Check an installation with GET requests. The checks end early without an operator or a release.

    Raises a KubeError if the API server cannot be used, and an UnknownNameError if the request is ambiguous.
    """
    with closing(connect(request.client, threading.Event())) as client:
        return CheckReport(checks=tuple(_run_checks(InstallationReader(client), request)))


def _run_checks(reader: InstallationReader, request: CheckRequest) -> Iterator[Check]:
    client, commands = reader.client, Commands(request.client)
    try:
        operator = find_operator(
            client, namespace=request.namespace, own_namespace=client.namespace, name=request.operator
        )
    except NothingToAnalyseError as error:
        yield _report_missing_operator(error, Outcome.FAILED)
        return
    except KubeError as error:
        if not is_forbidden(error):
            raise
        yield _report_missing_operator(error, Outcome.NOT_CHECKED)
        return
    yield from _attempt([Link.OPERATOR], pod_checks.check_operator(reader, commands, operator))
    yield from _attempt([Link.LEADER], pod_checks.check_leader(reader, commands, operator))
    yield from _attempt([Link.RELEASE], _check_release(reader, commands, operator, request))


def _attempt(links: Iterable[Link], checks: Iterator[Check]) -> Iterator[Check]:
    """Yield checks until something cannot be read, and then that their links are not checked."""
    try:
        yield from checks
    except NotReadError as error:
        yield from (Check(link, Outcome.NOT_CHECKED, error.message, error.hint) for link in links)


def _report_missing_operator(error: AdvisorError, outcome: Outcome) -> Check:
    return Check(Link.OPERATOR, outcome, f"{error.message} ({error.where}). All other checks need it.", error.hint)


def _check_release(
    reader: InstallationReader, commands: Commands, operator: InstalledOperator, request: CheckRequest
) -> Iterator[Check]:
    release = find_release(reader, request.release, (operator.namespace, reader.client.namespace))
    if release is None:
        yield _suggest_installation(reader, commands, operator, request.image_registry)
        return
    yield Check(Link.RELEASE, Outcome.OK, f"The chart is installed as {release.namespace}/{release.name}.")
    installation = Installation(reader, commands, operator, release)
    for links, check in _RELEASE_CHECKS:
        yield from _attempt(links, check(installation))


def _suggest_installation(
    reader: InstallationReader, commands: Commands, operator: InstalledOperator, registry: str
) -> Check:
    monitoring: Values = {}
    try:
        monitoring = make_monitoring_values(reader, operator)
        note = "" if monitoring else " No Prometheus looks for monitors in this namespace, so it has no alerts."
    except NotReadError as error:
        note = f" It has no alerts, because the cluster's monitoring is not known. {error.message}"
    storage, storage_note = _make_storage_values(reader)
    values = {"image.registry": registry or "REGISTRY", **make_operator_values(operator), **monitoring, **storage}
    if not operator.watched_namespaces:  # otherwise the chart needs no ClusterRole, and its user may have no such right
        values["watcher.apiServerMetrics.enabled"] = True
    placeholder = "" if registry else ", with the registry of your image for REGISTRY"
    fix = f"Run this command in a checkout{placeholder}.{note}{storage_note}"
    command = commands.install(operator.namespace, values)
    return Check(Link.RELEASE, Outcome.FAILED, "kuberay-advisor is not installed.", fix, command)


def _make_storage_values(reader: InstallationReader) -> tuple[Values, str]:
    """Return the values that keep the history, or else a note; without a default class the claim would never bind."""
    loss = "so the history ends with the service's Pod; persistence.enabled=true keeps it on a volume."
    try:
        classes = reader.list_objects(STORAGE_CLASSES, NamedObject)
    except NotReadError:
        return {}, f" The StorageClasses cannot be read, {loss}"
    if any((found.metadata.annotations or {}).get(key) == "true" for found in classes for key in _DEFAULT_CLASS):
        return {"persistence.enabled": True}, ""
    return {}, f" There is no default StorageClass, {loss}"
