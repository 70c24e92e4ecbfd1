"""Profiles: how one kind of operator is recognised and configured.

The built-in ones are in ``advisor.knowledge.profiles``; a user's own is a file with the same keys (docs/formats.md).
What a profile does not contain is unknown.
"""

from typing import Annotated, Final

import msgspec
from msgspec import Meta

from advisor.knowledge.reconcile_programs import ReconcileProgram, find_program
from advisor.model.setting_table import FLAG_SETTINGS

SCHEMA: Final = "kuberay-advisor/profile/v1"
KUBERAY_NAME: Final = "kuberay"

Text = Annotated[str, Meta(min_length=1, max_length=1000)]
Name = Annotated[str, Meta(min_length=1, max_length=100, pattern=r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$")]
Flag = Annotated[str, Meta(pattern=r"^--[A-Za-z0-9][A-Za-z0-9._-]*$")]


class _Part(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """A part of a profile: an unknown key is an error."""


class Default(_Part, frozen=True, kw_only=True):
    """The default of a setting; ``controller`` is "" for all, ``since`` is "" if unknown."""

    value: Annotated[float, Meta(ge=-1.0)]  # a QPS below zero means that there is no client limit
    source: Text
    since: str = ""
    controller: str = ""


class Knob(_Part, frozen=True, kw_only=True):
    """All known ways to change one setting."""

    flag: Flag | None = None
    flags: dict[Text, Flag] = {}  # by controller; they take precedence over ``flag``
    variable: Text | None = None  # environment variable
    field: Text | None = None  # of the configuration file
    helm_value: Text | None = None
    words: str = ""  # how to set it if none of these is known, or a remark
    defaults: tuple[Default, ...] = ()

    def flag_for(self, controller: str) -> str | None:
        """Return the flag for a controller."""
        return self.flags.get(controller, self.flag)

    @property
    def default(self) -> Default | None:
        """The default for all controllers; None if unknown or different between releases."""
        general = [default for default in self.defaults if not default.controller]
        return general[0] if len(general) == 1 else None


class Recognition(_Part, frozen=True, kw_only=True):
    """Signs of this kind of operator; a label's value or a series may end with the wildcard ``*``."""

    operators: tuple[Text, ...] = ()
    controllers: tuple[Text, ...] = ()
    series: tuple[Text, ...] = ()
    labels: dict[Text, tuple[Text, ...]] = {}


class ControllerProfile(_Part, frozen=True, kw_only=True):
    """One controller of an operator, by its label ``controller``."""

    name: Text
    workers: Annotated[int, Meta(ge=1)] | None = None  # their fixed number; None if the setting changes it
    # Whether its workers wait for services other than the API server; None if unknown.
    external_calls: bool | None = None
    source: Text


class Profile(_Part, frozen=True, kw_only=True):
    """One kind of operator.

    Patches need ``deployment`` and ``container`` (the Deployment's first). ``docs`` are pages about tuning.
    """

    schema: Annotated[str, Meta(pattern=f"^{SCHEMA}$")] = SCHEMA
    name: Name
    title: Text
    summary: Text
    recognised_by: Recognition = Recognition()
    concurrency: Knob = Knob()
    qps: Knob = Knob()
    burst: Knob = Knob()
    controllers: tuple[ControllerProfile, ...] = ()
    lease: Text | None = None
    deployment: Text | None = None
    container: Text | None = None
    docs: tuple[Text, ...] = ()
    notes: tuple[Text, ...] = ()

    @property
    def is_kuberay(self) -> bool:
        """Whether KubeRay's releases, chart and reconcile programs apply."""
        return self.name == KUBERAY_NAME

    @property
    def fixed_workers(self) -> dict[str, int]:
        """Controllers with a fixed number of workers, and that number."""
        return {
            controller.name: controller.workers for controller in self.controllers if controller.workers is not None
        }

    @property
    def external_callers(self) -> frozenset[str]:
        """Controllers whose workers may wait for services other than the API server."""
        return frozenset(controller.name for controller in self.controllers if controller.external_calls)

    @property
    def known_callers(self) -> frozenset[str]:
        """Controllers whose external calls are known, also if they have none."""
        return frozenset(controller.name for controller in self.controllers if controller.external_calls is not None)

    def stays_inside(self, controller: str) -> bool:
        """Whether a controller is known to call only the API server."""
        return any(known.name == controller and known.external_calls is False for known in self.controllers)

    def program(self, controller: str) -> ReconcileProgram | None:
        """Return the requests of a controller's reconciles; None if unknown."""
        return find_program(controller) if self.is_kuberay else None

    def get_poll_seconds(self, controller: str) -> float | None:
        """Return the pause after which a controller polls an object again; None if it polls nothing."""
        program = self.program(controller)
        return program.requeue_seconds if program is not None and program.makes_external_calls else None

    def knob(self, name: str) -> Knob:
        """Return the setting ``concurrency``, ``qps`` or ``burst``."""
        return dict(self.knobs())[name]

    def knobs(self) -> tuple[tuple[str, Knob], ...]:
        """Return names and settings in display order."""
        return tuple((name, getattr(self, name)) for name in FLAG_SETTINGS)


def matches_pattern(pattern: str, text: str) -> bool:
    """Whether a text matches a pattern, which may end with the wildcard ``*``."""
    return text.startswith(pattern[:-1]) if pattern.endswith("*") else text == pattern
