"""The operators to watch, as the config file lists them."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import msgspec

from advisor.errors import SettingsError, nearest
from advisor.model.inputs.source_data import Setup
from advisor.sources.files.profiles import make_profile_absolute
from advisor.sources.fleet_file import FleetEntry, Name, check_entry, file_stem, resolve_files
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import parse_sidecar_url
from advisor.sources.specs import PrometheusSpec, ScrapeSpec, SidecarSpec, SourceSpec, Text
from advisor.sources.text.log_time import parse_duration
from advisor.sources.text.strict_yaml import add_place, explain_message, reject_invalid_values, report_at
from advisor.sources.text.typed_values import make_value_error

DEFAULTS: Final = "defaults"
_MASK: Final = "***"
_USER: Final = re.compile(r"://[^/]*@")
_QUERY: Final = re.compile(r"\?.*")
_MAX_OPERATORS: Final = 10_000
_PLACEHOLDER_URL: Final = "http://localhost:1"
_MIN_INTERVAL_SECONDS, _MAX_INTERVAL_SECONDS = 1.0, 600.0
"""Bounds of a sidecar's scrape interval."""


_TABLES: Final[dict[str, type[msgspec.Struct]]] = {
    "prometheus": PrometheusSpec,
    "scrape": ScrapeSpec,
    "sidecar": SidecarSpec,
    "fleet": PrometheusSpec,
}
KINDS: Final = tuple(_TABLES)


class OperatorSpec(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One operator or, with ``fleet``, all operators in one Prometheus; exactly one source is set.

    After parsing, defaults are merged, paths are absolute, and ``args`` is split into words.
    """

    name: Name
    prometheus: PrometheusSpec | None = None
    scrape: ScrapeSpec | None = None
    sidecar: SidecarSpec | None = None
    fleet: PrometheusSpec | None = None
    version: Text | None = None
    args: Text | tuple[str, ...] = ()
    profile: Text | None = None

    @property
    def kind(self) -> str:
        """Return the kind of its source, one of `KINDS`."""
        return next(kind for kind in KINDS if getattr(self, kind) is not None)

    def to_source(self) -> SourceSpec:
        """Return the source to read; the operator must be parsed."""
        assert isinstance(self.args, tuple)
        return SourceSpec(
            getattr(self, self.kind), (), Setup(version=self.version, args=self.args, profile=self.profile)
        )

    def entry(self) -> FleetEntry:
        """Return the operator as an entry of a fleet file; not for sidecars."""
        return FleetEntry(
            name=self.name,
            prometheus=self.prometheus or self.fleet,
            scrape=self.scrape,
            version=self.version,
            args=self.args,
            profile=self.profile,
        )


class _Defaults(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Schema of the `defaults` table, for validation only."""

    prometheus: PrometheusSpec = PrometheusSpec()
    scrape: ScrapeSpec = ScrapeSpec()
    sidecar: SidecarSpec = SidecarSpec(url=_PLACEHOLDER_URL)
    profile: Text | None = None


def read_operators(
    given: object, defaults: object, *, where: str, folder: Path, last_seconds: float
) -> tuple[OperatorSpec, ...]:
    """Parse the operators of a config file or of flags.

    `where` names the source in a SettingsError. `folder` is the base of relative paths, `last_seconds` the default time
    range of Prometheus queries.
    """
    place = DEFAULTS
    try:
        shared = _checked_defaults(defaults)
        place, operators = "operators", []
        for index, entry in enumerate(_check_list(given)):
            place = f"operators[{index}]"
            operators.append(_parse_operator(entry, shared, folder, last_seconds))
        _reject_duplicates(operators)
    except msgspec.ValidationError as error:
        message = add_place(str(error), "$").replace("`$`", f"`{place}`").replace("`$.", f"`{place}.")
        raise SettingsError(explain_message(message), where=where, hint=_hint(error, place)) from None
    return tuple(operators)


def _check_list(given: object) -> Sequence[object]:
    if not isinstance(given, list | tuple) or len(given) > _MAX_OPERATORS:
        raise msgspec.ValidationError(f"must be a list of at most {_MAX_OPERATORS} tables: [[operators]]")
    return given


def _checked_defaults(given: object) -> dict[str, dict[str, Any]]:
    if given is None:
        return {}
    if not isinstance(given, dict):
        raise msgspec.ValidationError("must be a table")
    reject_invalid_values(given)
    sidecar = given.get("sidecar")
    stand_in = {"sidecar": {"url": _PLACEHOLDER_URL, **sidecar}} if isinstance(sidecar, dict) else {}
    msgspec.convert({**given, **stand_in}, _Defaults)
    return given


def _parse_operator(
    given: object, defaults: dict[str, dict[str, Any]], folder: Path, last_seconds: float
) -> OperatorSpec:
    if not isinstance(given, dict):
        raise msgspec.ValidationError("must be a table with a name and a source")
    reject_invalid_values(given)
    merged = dict(given)
    for kind in KINDS:
        table = given.get(kind)
        if isinstance(table, dict):
            own = {"last": f"{last_seconds:g}s"} if kind in ("prometheus", "fleet") else {}
            merged[kind] = {**own, **defaults.get("prometheus" if kind == "fleet" else kind, {}), **table}
    if defaults.get("profile") is not None:
        merged.setdefault("profile", defaults["profile"])
    spec = _resolve_paths(msgspec.convert(merged, OperatorSpec), folder)
    kinds = [kind for kind in KINDS if getattr(spec, kind) is not None]
    if len(kinds) != 1:
        has = f"has {' and '.join(kinds)}" if kinds else "has no source"
        raise msgspec.ValidationError(f"{spec.name!r} {has}: give exactly one of {', '.join(KINDS)}")
    return _check(spec)


def _check(spec: OperatorSpec) -> OperatorSpec:
    if spec.sidecar is not None:
        _check_sidecar(spec.sidecar)
        # Fleet files have no sidecars, so name and arguments are checked with a placeholder source.
        stand_in = FleetEntry(
            name=spec.name, recording="none", version=spec.version, args=spec.args, profile=spec.profile
        )
        return msgspec.structs.replace(spec, args=check_entry(stand_in).args)
    try:
        entry = check_entry(spec.entry())
    except msgspec.ValidationError as error:
        if spec.fleet is None:
            raise
        raise msgspec.ValidationError(str(error).replace("$.prometheus", "$.fleet")) from None
    source = spec.prometheus or spec.fleet
    if source is not None and source.until is not None:
        raise make_value_error("the service always reads up to now, so remove until", f"$.{spec.kind}.until")
    return msgspec.structs.replace(spec, args=entry.args)


def _check_sidecar(spec: SidecarSpec) -> None:
    with report_at("$.sidecar.url"):
        parse_sidecar_url(spec.url)
    with report_at("$.sidecar.interval"):
        if not _MIN_INTERVAL_SECONDS <= parse_duration(spec.interval) <= _MAX_INTERVAL_SECONDS:
            raise ValueError(f"must be {_MIN_INTERVAL_SECONDS:g}s to {_MAX_INTERVAL_SECONDS:g}s, not {spec.interval!r}")
    with report_at("$.sidecar.headers"):
        for name, value in spec.headers.items():
            ScrapeAccess.header(f"{name}: {value}")


def _resolve_paths(spec: OperatorSpec, folder: Path) -> OperatorSpec:
    changed: dict[str, Any] = {kind: resolve_files(live, folder) for kind in KINDS if (live := getattr(spec, kind))}
    if spec.profile is not None:
        changed["profile"] = make_profile_absolute(spec.profile, folder)
    return msgspec.structs.replace(spec, **changed)


def _reject_duplicates(operators: list[OperatorSpec]) -> None:
    """Reject names that are equal or would share a URL or file name."""
    seen: dict[str, str] = {}
    for operator in operators:
        stem = file_stem(operator.name).casefold()
        if stem in seen:
            raise msgspec.ValidationError(
                f"the name {operator.name!r} is too similar to {seen[stem]!r}: give each operator its own name"
            )
        seen[stem] = operator.name


def _hint(error: msgspec.ValidationError, place: str) -> str:
    """Suggest the nearest known key for an unknown one."""
    _, marker, rest = str(error).partition("unknown field `")
    if not marker:
        return "`kuberay-advisor docs service operators` lists the keys"
    unknown, _, after = rest.partition("`")
    top_level: type[msgspec.Struct] = _Defaults if place == DEFAULTS else OperatorSpec
    table = next((kind for name, kind in _TABLES.items() if f"`$.{name}`" in after), top_level)
    return nearest(unknown, tuple(field.encode_name for field in msgspec.structs.fields(table)))


def format_operator(spec: OperatorSpec) -> str:
    """Format an operator on one line, with secrets masked."""
    source = getattr(spec, spec.kind)
    parts = [
        f"{field.encode_name}={_mask(field.encode_name, value)}"
        for field in msgspec.structs.fields(source)
        if (value := getattr(source, field.name)) not in (None, (), {}, False)
    ]
    if spec.version is not None:
        parts.append(f"version={spec.version}")
    if spec.profile is not None:
        parts.append(f"profile={spec.profile}")
    if spec.args:
        # Values are shown because KubeRay's arguments hold no secrets.
        parts.append(f"args={' '.join(spec.args)}")
    return f"{spec.name}: {spec.kind} {' '.join(parts)}"


def _mask(name: str, value: object) -> str:
    if name == "token_command":
        return _MASK
    if name == "headers" and isinstance(value, dict):
        return ",".join(f"{header}:{_MASK}" for header in value)
    if isinstance(value, dict):
        return ",".join(f"{header}:{path}" for header, path in value.items())
    if isinstance(value, tuple):
        return ",".join(_without_user(str(entry)) for entry in value)
    return _without_user(str(value)) if name == "url" else str(value)


def _without_user(url: str) -> str:
    # A query string may hold a secret, as user information does.
    return _USER.sub(f"://{_MASK}@", _QUERY.sub(f"?{_MASK}", url), count=1) if "://" in url else url
