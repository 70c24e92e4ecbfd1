"""The further controllers of OpenShift AI's build of KubeRay.

They always run, each with one worker whatever the flag says. KubeRay's own `networkpolicy` came only with 1.7, and
follows the flag. So the build is recognised by `authentication`, which KubeRay does not have.
"""

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from advisor.knowledge.profile import ControllerProfile
from advisor.knowledge.recognition import ProfileChoice

_SOURCE: Final = "red-hat-data-services/kuberay, ray-operator/main.go"
_OWN_CONTROLLER: Final = "authentication"


def list_added_controllers(seen: Collection[str]) -> tuple[str, ...]:
    """Return the controllers that the build has added to its release; none unless the ``seen`` ones are of it."""
    return (_OWN_CONTROLLER, "networkpolicy", "raycluster-mtls") if _OWN_CONTROLLER in seen else ()


def adapt_to_build(choice: ProfileChoice, seen: Collection[str]) -> ProfileChoice:
    """Return a choice whose profile has the added controllers, with their fixed worker."""
    names = list_added_controllers(seen)
    if not names or not choice.profile.is_kuberay:
        return choice
    kept = (controller for controller in choice.profile.controllers if controller.name not in names)
    added = (ControllerProfile(name=name, workers=1, external_calls=False, source=_SOURCE) for name in names)
    return replace(choice, profile=replace(choice.profile, controllers=(*kept, *added)))
