"""Fields and methods that the records of ``knowledge`` have lost.

The constructor of a msgspec struct cannot be wrapped, so subclasses accept the old fields.
"""

import warnings
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

import msgspec
from msgspec.structs import force_setattr

from advisor._legacy.release_details import DETAILS, get_detail
from advisor.knowledge import metric, reconcile_programs, versions
from advisor.knowledge.reconcile_programs import ExternalCall, RequestCost

# By controller: the kind of its key, and the first release that has it.
_PROGRAMS: Final = {
    "raycluster": {"kind": "RayCluster", "since": "1.0"},
    "rayjob": {"kind": "RayJob", "since": "1.0"},
    "rayservice": {"kind": "RayService", "since": "1.0"},
    "raycronjob": {"kind": "RayCronJob", "since": "1.6"},
    "networkpolicy": {"kind": "RayCluster", "since": "1.7"},
    "raycluster-mtls": {"kind": "RayCluster", "since": "1.7"},
    "node-event-forwarder": {"kind": "Event", "since": "1.8"},
}


def _get_program_detail(program: reconcile_programs.ReconcileProgram, name: str) -> str:
    return _PROGRAMS.get(program.controller, {"kind": "", "since": "1.0"})[name]


def _get_metric_detail(series: metric.Metric, name: str) -> object:
    return vars(metric.Metric)[name].fget(series)


class _StandIn(msgspec.StructMeta):
    """Type of a subclass that stands in for its base, and has instances of its own only if old fields are given."""

    def __call__(self, *arguments: object, **fields: object) -> Any:
        if "_old_fields" in vars(self):
            old = [name for name in vars(self)["_old_fields"] if name in fields]
            if not old:
                return self.__mro__[1](*arguments, **fields)
            message = f"these arguments of {self.__name__} are deprecated: {', '.join(old)}"
            warnings.warn(message, DeprecationWarning, stacklevel=2)
        return super().__call__(*arguments, **fields)

    def __instancecheck__(self, instance: object) -> bool:
        return type.__instancecheck__(self.__mro__[1] if "_old_fields" in vars(self) else self, instance)


def _add_fields(base: type[msgspec.Struct], names: Iterable[str], get_default: Callable[[Any, str], object]) -> Any:
    """Return a stand-in for a struct, with more fields."""
    defaults = dict.fromkeys(names, msgspec.UNSET)

    def fill_defaults(record: msgspec.Struct) -> None:
        for name in defaults:
            if getattr(record, name) is msgspec.UNSET:
                force_setattr(record, name, get_default(record, name))

    namespace = {
        "__annotations__": dict.fromkeys(defaults, Any),
        "__doc__": base.__doc__,
        "__module__": __name__,
        "__post_init__": fill_defaults,
        "_old_fields": tuple(defaults),
        **defaults,
    }
    return _StandIn(base.__name__, (base,), namespace, kw_only=True)


KubeRayVersion = _add_fields(versions.KubeRayVersion, DETAILS, get_detail)
Metric = _add_fields(metric.Metric, ["kind"], _get_metric_detail)
ReconcileProgram = _add_fields(reconcile_programs.ReconcileProgram, ["kind", "since"], _get_program_detail)

# What changed_calls.json adds to today's records.
globals().update({name: property(partial(get_detail, name=name)) for name in DETAILS})
program_kind = property(partial(_get_program_detail, name="kind"))
program_since = property(partial(_get_program_detail, name="since"))


def _format_first_release(version: versions.KubeRayVersion) -> str:
    return ".".join(map(str, version.first_release))


def _list_sample_names(series: metric.Metric) -> tuple[str, ...]:
    suffixes = ("_bucket", "_sum", "_count") if series.kind == "histogram" else ("",)
    return tuple(series.name + suffix for suffix in suffixes)


def _list_polling_calls(program: reconcile_programs.ReconcileProgram) -> tuple[ExternalCall, ...]:
    return tuple(call for call in program.external_calls if call.phase == "every-pass")


first_release_text = property(_format_first_release)
sample_names = property(_list_sample_names)
polling_calls = property(_list_polling_calls)


def requests_in(self: reconcile_programs.ReconcileProgram, phase: str) -> tuple[RequestCost, ...]:
    """Return the writes of one phase, conditional ones included."""
    return tuple(request for request in self.requests if request.phase == phase)
