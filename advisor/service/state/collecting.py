"""Tells the first minutes of a source from its failure.

After an installation, the watcher's Pod may still be starting, and Prometheus has yet to find and scrape the operator.
The service is then *collecting*: it analyses often, and its pages say so. That ends with the first diagnosis, or after
`schedule.MAX_COLLECTING_SECONDS`. For programs and alerts, the state meanwhile is unknown.
"""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from advisor.advice.planning import recommend_for_costs
from advisor.errors import InputError, NothingToAnalyseError
from advisor.model.advice import Recommendation
from advisor.model.readiness import Costs
from advisor.model.results.fleet import FleetFailure, FleetVerdict
from advisor.service.state.freshness import explain_outdated
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus

COLLECTING: Final = "The advisor is collecting its first data"
ASSUMED_SETTINGS: Final = "Until the operator's settings are read, the defaults of KubeRay's chart are assumed."


def lacks_samples(result: FleetVerdict | FleetFailure) -> bool:
    """Whether further scrapes may turn an analysis into a diagnosis. An operator that cannot be seen gets none."""
    if isinstance(result, FleetFailure):
        return result.exit_code == NothingToAnalyseError.exit_code
    return result.is_unknown and result.data_until is not None


def find_collecting(service: Service, statuses: Iterable[OperatorStatus]) -> set[str]:
    """Return the operators whose state is unknown only because their source is new."""
    waiting = [status for status in statuses if _may_be_new(service, status)]
    if not waiting:
        return set()
    new = {target.name for target in service.targets() if target.is_new}
    return new.intersection(status.operator for status in waiting).difference(explain_outdated(service, waiting))


def is_collecting(service: Service, status: OperatorStatus) -> bool:
    """Whether `find_collecting` finds one operator."""
    return bool(find_collecting(service, (status,)))


def assume_recommendation(service: Service) -> Recommendation:
    """Return a first answer for an operator whose settings are not known yet: that for the defaults of its chart.

    It has no preparation, whose values might be lower than those that the operator has.
    """
    options = service.options()
    return recommend_for_costs(Costs(), options.objective, replace(options.policy, planned_burst=0))


def _may_be_new(service: Service, status: OperatorStatus) -> bool:
    if status.incident is not None or (status.report is not None and not lacks_samples(status.report.verdict)):
        return False
    if status.failure is None:
        return True
    failure = status.failure.failure
    # A watcher is installed together with the service. Any other source ran before, and should answer.
    may_be_starting = service.kind(status.operator) == "sidecar" and failure.exit_code == InputError.exit_code
    return may_be_starting or lacks_samples(failure)
