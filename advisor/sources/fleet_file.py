"""Reader of fleet files, which list the operators to analyse (docs/formats.md).

All errors in the file itself are reported before any source is read.
"""

import shlex
from hashlib import sha256
from pathlib import Path
from typing import Annotated, Any, Final, Literal
from urllib.parse import quote

import msgspec
from msgspec import Meta

from advisor.model.inputs.source_data import Setup
from advisor.sources.files.profiles import check_profile, make_profile_absolute
from advisor.sources.forms import FileSpec
from advisor.sources.metrics.scraping import ScrapePlan, distinguish_endpoints
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess
from advisor.sources.net.tls import tls_context
from advisor.sources.prometheus.http.authentication import Access, Address
from advisor.sources.prometheus.promql import Matcher
from advisor.sources.specs import LiveSpec, PrometheusSpec, ScrapeSpec, SidecarSpec, SourceSpec, Text
from advisor.sources.text.log_time import parse_duration
from advisor.sources.text.strict_yaml import YamlFormat, report_at
from advisor.sources.text.typed_values import make_value_error
from advisor.sources.text.user_text import is_printable

SCHEMA: Final = "kuberay-advisor/fleet/v1"

Name = Annotated[str, Meta(min_length=1, max_length=200)]


class _Part(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Part of a fleet file, which rejects unknown keys."""


class DefaultsSpec(_Part, frozen=True, kw_only=True):
    """Defaults for all operators."""

    prometheus: PrometheusSpec = PrometheusSpec()
    scrape: ScrapeSpec = ScrapeSpec()
    version: Text | None = None
    args: Text | tuple[str, ...] = ()
    profile: Text | None = None


class FleetEntry(_Part, frozen=True, kw_only=True):
    """One operator: its name, exactly one source, and optional details.

    :func:`read_fleet` returns entries that include defaults, with absolute paths and ``args`` split into words.
    """

    name: Name
    prometheus: PrometheusSpec | None = None
    recording: Text | None = None
    facts: Text | None = None
    scrape: ScrapeSpec | None = None
    version: Text | None = None
    args: Text | tuple[str, ...] = ()
    profile: Text | None = None

    def to_source(self) -> SourceSpec:
        """Return the source of an entry that `check_entry` has accepted."""
        assert isinstance(self.args, tuple)
        files = tuple(FileSpec(Path(path), form) for form in ("recording", "facts") if (path := getattr(self, form)))
        overrides = Setup(version=self.version, args=self.args, profile=self.profile)
        return SourceSpec(self.prometheus or self.scrape, files, overrides)


class FleetSpec(_Part, frozen=True, kw_only=True):
    """A whole fleet file."""

    schema: Literal["kuberay-advisor/fleet/v1"] = SCHEMA
    defaults: DefaultsSpec = DefaultsSpec()
    operators: Annotated[tuple[FleetEntry, ...], Meta(min_length=1, max_length=100_000)]


_FORMAT: Final = YamlFormat(
    "fleet file", FleetSpec, "`kuberay-advisor docs formats fleet-file`", largest_bytes=16 << 20, has_null=True
)
_KINDS: Final = ("prometheus", "recording", "facts", "scrape")
_FILES: Final = ("bearer_token_file", "password_file", "client_cert", "client_key", "ca_file")
_LONGEST_STEM: Final = 180
_DIGEST_LENGTH: Final = 12
_OWN_STEM: Final = "fleet"


def read_fleet(path: Path) -> tuple[FleetEntry, ...]:
    """Read and check a fleet file, whose paths are relative to its folder; errors as for `YamlFormat.read`."""
    return _FORMAT.read(path, lambda document: _entries(document, path.absolute().parent))


def _entries(document: dict[str, Any], folder: Path) -> tuple[FleetEntry, ...]:
    """Return the operators with defaults and absolute paths."""
    # Check the file without its operators first; they are checked one by one, for better errors.
    operators = document.get("operators")
    stand_in = {"operators": [{"name": "any"}]} if isinstance(operators, list) and operators else {}
    msgspec.convert({**document, **stand_in}, FleetSpec)
    assert isinstance(operators, list)
    defaults = document.get("defaults") or {}
    entries = []
    for place, operator in enumerate(operators):
        with report_at(f"$.operators[{place}]"):
            entries.append(check_entry(_resolve_paths(_entry(operator, defaults), folder)))
    seen: dict[str, int] = {}
    for place, entry in enumerate(entries):
        stem = file_stem(entry.name).casefold()
        if stem in seen:
            first = entries[seen[stem]].name
            same = "is used twice" if first == entry.name else f"makes the same file name as {first!r}"
            message = f"the name {entry.name!r} {same}, first in operators[{seen[stem]}]"
            raise make_value_error(message, f"$.operators[{place}].name")
        seen[stem] = place
    return tuple(entries)


def _entry(given: object, defaults: dict[str, Any]) -> FleetEntry:
    """Merge an operator with the defaults."""
    if not isinstance(given, dict):
        raise msgspec.ValidationError("a mapping is needed, with a name and a source")
    merged = dict(given)
    for kind in ("prometheus", "scrape"):
        if isinstance(given.get(kind), dict):
            both = {**(defaults.get(kind) or {}), **given[kind]}
            merged[kind] = {key: value for key, value in both.items() if value is not None}
    if "facts" not in given:
        for key in ("version", "args"):
            if key not in given and defaults.get(key) is not None:
                merged[key] = defaults[key]
    if "profile" not in given:
        merged["profile"] = defaults.get("profile")
    return msgspec.convert({key: value for key, value in merged.items() if value is not None}, FleetEntry)


def _resolve_paths(entry: FleetEntry, folder: Path) -> FleetEntry:
    changed: dict[str, Any] = {
        kind: str(folder / path) for kind in ("recording", "facts") if (path := getattr(entry, kind)) is not None
    }
    if entry.profile is not None:
        changed["profile"] = make_profile_absolute(entry.profile, folder)
    live = entry.prometheus, entry.scrape
    changed |= {spec.kind: resolve_files(spec, folder) for spec in live if spec is not None}
    return msgspec.structs.replace(entry, **changed)


def resolve_files(spec: LiveSpec, folder: Path) -> LiveSpec:
    """Make the paths of a source's credentials absolute."""
    files: dict[str, Any] = {name: str(folder / path) for name in _FILES if (path := getattr(spec, name, None))}
    if isinstance(spec, PrometheusSpec):
        files["header_files"] = {name: str(folder / path) for name, path in spec.header_files.items()}
    return msgspec.structs.replace(spec, **files)


def check_entry(entry: FleetEntry) -> FleetEntry:
    """Return an entry with its arguments split into words; a ValidationError if it is invalid."""
    kinds = [kind for kind in _KINDS if getattr(entry, kind) is not None]
    if len(kinds) != 1:
        has = f"has {' and '.join(kinds)}" if kinds else "has no source"
        raise msgspec.ValidationError(f"{entry.name!r} {has}: exactly one of {', '.join(_KINDS)} is needed")
    if entry.facts is not None and (entry.version is not None or entry.args):
        raise msgspec.ValidationError("version and args belong into the facts file")
    if entry.name != entry.name.strip() or not is_printable(entry.name):
        raise make_value_error("a name has no blanks around it and only printable characters", "$.name")
    if entry.prometheus is not None:
        _check_prometheus(entry.prometheus)
    if entry.scrape is not None:
        with report_at("$.scrape.urls"):
            scrape_plan(entry.scrape)
    if entry.profile is not None:
        with report_at("$.profile"):
            check_profile(entry.profile)
    with report_at("$.args"):
        args = tuple(shlex.split(entry.args)) if isinstance(entry.args, str) else entry.args
    return msgspec.structs.replace(entry, args=args)


def _check_prometheus(spec: PrometheusSpec) -> None:
    if spec.url is None:
        raise make_value_error("a url is needed here, or in defaults.prometheus", "$.prometheus")
    with report_at("$.prometheus.url"):
        address = Address.parse(spec.url)
    with report_at("$.prometheus"):
        make_access(spec).with_url_user(address)
    with report_at("$.prometheus.last"):
        parse_duration(spec.last)
    for place, text in enumerate(spec.matchers):
        with report_at(f"$.prometheus.matchers[{place}]"):
            Matcher.parse(text)


def make_access(spec: PrometheusSpec) -> Access:
    """Build the authentication for a store; a SettingsError or ValueError if an option is invalid."""
    files: dict[str, Any] = {name: Path(path) for name in _FILES if (path := getattr(spec, name)) is not None}
    return Access(
        user=spec.user,
        headers=dict(spec.headers),
        header_files={name: Path(path) for name, path in spec.header_files.items()},
        tenant=spec.tenant,
        token_command=tuple(shlex.split(spec.token_command or "")),
        insecure=spec.insecure,
        sigv4_region=spec.sigv4_region,
        **files,
    )


def make_scrape_access(spec: ScrapeSpec | SidecarSpec) -> ScrapeAccess:
    """Build the authentication for an operator or a sidecar; an InputNotFoundError if the CA file is unusable."""
    token_file, ca_file = (None if path is None else Path(path) for path in (spec.bearer_token_file, spec.ca_file))
    if spec.insecure:
        return ScrapeAccess(spec.headers, token_file, tls_context(ca_file, insecure=True), spec.use_proxy)
    return ScrapeAccess(spec.headers, token_file, use_proxy=spec.use_proxy, ca_file=ca_file)


def scrape_plan(spec: ScrapeSpec) -> tuple[tuple[Endpoint, ...], ScrapePlan]:
    """Return endpoints, duration and interval of scraping; a ValueError if one is invalid."""
    if not spec.urls:
        raise ValueError("a list of at least one URL is needed")
    for name, value in spec.headers.items():
        ScrapeAccess.header(f"{name}: {value}")
    interval = None if spec.interval is None else parse_duration(spec.interval)
    plan = ScrapePlan.from_options(parse_duration(spec.duration), interval)
    return distinguish_endpoints([Endpoint.parse(url) for url in spec.urls]), plan


def file_stem(name: str) -> str:
    """Return an operator's file name without extension, valid on any system.

    Letters, digits and ``._-`` stay, ``/`` becomes ``+``, other characters are percent-encoded. A long name ends with a
    digest. The name of the fleet's own file is never returned.
    """
    stem = quote(name, safe="").replace("%2F", "+").replace("~", "%7E")
    if stem.startswith(".") or stem.casefold() == _OWN_STEM:
        stem = f"%{ord(stem[0]):02X}{stem[1:]}"
    if len(stem) > _LONGEST_STEM:
        stem = f"{stem[: _LONGEST_STEM - _DIGEST_LENGTH - 1]}-{sha256(name.encode()).hexdigest()[:_DIGEST_LENGTH]}"
    return stem
