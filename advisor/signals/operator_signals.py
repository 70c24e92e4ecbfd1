"""All signals of an operator, with the profile that explains them."""

from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import KUBERAY
from advisor.model.signals import (
    ApiServerSignals,
    ControllerSignals,
    ExternalSignals,
    Figures,
    KeyLoad,
    LogSignals,
    NamespaceLoad,
    TimeBudget,
)


class OperatorSignals(Figures, frozen=True, kw_only=True, omit_defaults=True):
    """All signals of one operator in one window."""

    log: LogSignals
    external: ExternalSignals
    budget: TimeBudget
    keys: tuple[KeyLoad, ...]
    namespaces: tuple[NamespaceLoad, ...]
    queue: str  # ``priority``, ``classic`` or ``unknown``
    absent_series: tuple[str, ...]  # missing series that this operator should expose
    api_server: ApiServerSignals | None = None  # None if the input has no series of the API server
    profile: Profile = KUBERAY
    restart_times: tuple[float, ...] = ()  # without rollouts

    def controller(self, name: str) -> ControllerSignals | None:
        """Return the controller with this label, or None."""
        return next((controller for controller in self.controllers if controller.controller == name), None)
