"""Finds the watched operators that have had no current data for a while."""

from advisor.service.state.freshness import Outdated, explain_outdated
from advisor.service.state.service_state import Service


class LostOperators:
    """Remembers since when each operator's state is unknown. Not thread-safe."""

    def __init__(self, service: Service) -> None:
        self._service = service
        self._since: dict[str, float] = {}

    def check(self, patience_seconds: float) -> dict[str, Outdated | None]:
        """Return why each lost operator is lost, and None for those with current data.

        Operators that are unknown for less than `patience_seconds` are left out: a rollout or a restart of the service
        leaves such a gap.
        """
        service, now = self._service, self._service.clock()
        failures = {target.name: target.failures for target in service.targets()}
        statuses = [status for status in service.store.statuses() if status.operator in failures]
        unknown = dict(explain_outdated(service, statuses))
        for status in statuses:
            # A search for operators has no reports, and its last failure stays stored after it has recovered.
            never_worked = status.report is None and failures[status.operator] > 0
            if status.failure is not None and (status.operator in unknown or never_worked):
                failure = status.failure.failure
                reason = f"{failure.error} ({failure.where})" if failure.where else failure.error
                unknown[status.operator] = Outdated(reason, failure.hint)
            if status.incident is not None and not service.reading(status.operator).is_blind:
                unknown.pop(status.operator, None)
        self._since = {name: min(now, self._since.get(name, now)) for name in unknown}
        return {
            status.operator: unknown.get(status.operator)
            for status in statuses
            if status.operator not in unknown or now - self._since[status.operator] >= patience_seconds
        }
