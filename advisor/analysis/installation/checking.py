"""Runs all checks of an installation, in the order of its links."""

import threading
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Final

from advisor.analysis.installation import delivery_checks, pod_checks
from advisor.analysis.installation.commands import Commands, Values
from advisor.analysis.installation.installation import Installation, make_operator_values
from advisor.analysis.installation.monitoring import make_monitoring_values
from advisor.analysis.installation.probe_check import check_probe
from advisor.analysis.installation.release import Release, find_release
from advisor.analysis.installation.scrape_checks import check_scrapes
from advisor.analysis.installation.storage import check_volume, make_storage_values
from advisor.errors import AdvisorError, NothingToAnalyseError, UnknownNameError
from advisor.model.results.checks import Check, CheckReport, Link, Outcome
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError
from advisor.sources.kubernetes.operators import InstalledOperator, find_operator

_RELEASE_CHECKS: Final = (
    ((Link.WATCHER,), pod_checks.check_collector),
    ((), pod_checks.check_login),
    (pod_checks.INPUT_LINKS, pod_checks.check_inputs),
    ((Link.SERVICE,), pod_checks.check_service),
    ((), check_volume),
    ((Link.SCRAPE,), check_scrapes),
    ((Link.RULES,), delivery_checks.check_rules),
    ((Link.ALERTMANAGER,), delivery_checks.check_alertmanager),
    ((Link.DASHBOARDS,), delivery_checks.check_dashboards),
)
"""Each check with the links that are not checked if it cannot read; one that only warns has none."""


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
    yield from pod_checks.check_settings(operator)
    yield from _attempt((), check_probe(reader, commands, operator))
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
    is_foreign = partial(_watches_other_operator, reader, operator)
    release = find_release(reader, request.release, (operator.namespace, reader.client.namespace), is_foreign)
    if release is None:
        yield _suggest_installation(reader, commands, operator, request.image_registry)
        return
    yield Check(Link.RELEASE, Outcome.OK, f"The chart is installed as {release.title}.")
    installation = Installation(reader, commands, operator, release)
    for links, check in _RELEASE_CHECKS:
        yield from _attempt(links, check(installation))


def _watches_other_operator(reader: InstallationReader, operator: InstalledOperator, release: Release) -> bool:
    """Return whether a release looks into another namespace that has an operator; if none is there, it is misplaced."""
    namespace, _ = release.get_watched_pods()
    if namespace in ("", operator.namespace):
        return False
    try:
        find_operator(reader.client, namespace=namespace)
    except UnknownNameError:  # it has several
        return True
    except (NothingToAnalyseError, KubeError):
        return False
    return True


def _suggest_installation(
    reader: InstallationReader, commands: Commands, operator: InstalledOperator, registry: str
) -> Check:
    monitoring: Values = {}
    try:
        monitoring = make_monitoring_values(reader, operator)
        note = "" if monitoring else " No Prometheus looks for monitors in this namespace, so it has no alerts."
    except NotReadError as error:
        note = f" It has no alerts, because the cluster's monitoring is not known. {error.message}"
    storage, storage_note = make_storage_values(reader)
    values = {"image.registry": registry or "REGISTRY", **make_operator_values(operator), **monitoring, **storage}
    if operator.watched_namespaces:  # the chart then needs no ClusterRole, and its user may have no such right
        values["watcher.apiServerMetrics.enabled"] = False
        values["watcher.webhookConfigurations.enabled"] = False
    placeholder = "" if registry else ", with the registry of your image for REGISTRY"
    fix = f"Run these commands in a checkout{placeholder}.{note} {storage_note}"
    command = f"{commands.create_login_secret(operator.namespace)}\n{commands.install(operator.namespace, values)}"
    return Check(Link.RELEASE, Outcome.FAILED, "kuberay-advisor is not installed for this operator.", fix, command)
