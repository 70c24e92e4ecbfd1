"""The service's configuration, merged from defaults, a TOML file, environment and flags."""

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from pathlib import Path
from typing import Any, Final

from advisor.analysis.options import Options, with_setting
from advisor.errors import SettingsError, nearest
from advisor.model.incident import Objective
from advisor.service.configuration.keys import (
    ALIASES,
    ALL_KEYS,
    ANALYSIS_KEYS,
    KEYS,
    OPERATORS,
    PREFIX,
    SECTIONS,
    SettingKey,
    format_duration,
    parse_path,
)
from advisor.service.configuration.operators import DEFAULTS, OperatorSpec, format_operator, read_operators
from advisor.service.state.notices import NotifyRules
from advisor.service.store.retention import Retention
from advisor.sources.text.user_text import clean_text

_DEFAULT: Final = "default"
_BY_NAME: Final = {key.name: key for key in ALL_KEYS}
# Variables of the sidecar, and those that Kubernetes sets in Pods for a Service called kuberay-advisor.
_FOREIGN: Final = re.compile(
    r"CONFIG|SIDECAR_.*|(?:\w+_)?(?:SERVICE_(?:HOST|PORT(?:_\w+)?)|PORT_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?)"
)
_SERVICE_PORT: Final = re.compile(r"(?:tcp|udp|sctp)://\S+")
_MAX_FILE_BYTES: Final = 4 << 20
_HINT: Final = "`kuberay-advisor docs service configuration` lists the keys"
_TABLE: Final = re.compile(r"\s*\[\s*([A-Za-z0-9_.-]+)\s*\]")
_LIST: Final = re.compile(r"\s*\[\[\s*([A-Za-z0-9_.-]+)\s*\]\]")
_KEY: Final = re.compile(r"\s*([A-Za-z0-9_.-]+)\s*=")


@dataclass(frozen=True, slots=True, kw_only=True)
class ListenSettings:
    """Address to listen on, and additional host names."""

    host: str
    port: int
    allowed_hosts: tuple[str, ...]

    @property
    def is_loopback(self) -> bool:
        """Whether only this machine can connect."""
        try:
            return ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost"


@dataclass(frozen=True, slots=True, kw_only=True)
class LoginSettings:
    """Authentication by token or proxy; without either, everybody may read."""

    token_file: Path | None
    proxy_header: str | None
    proxy_trusted: tuple[str, ...]

    @property
    def is_needed(self) -> bool:
        """Whether clients must authenticate."""
        return self.token_file is not None or self.proxy_header is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreSettings(Retention):
    """Path and retention of the history (docs/service.md); without a path it is in memory."""

    path: Path | None


@dataclass(frozen=True, slots=True, kw_only=True)
class ScheduleSettings:
    """Schedule of analyses (docs/service.md)."""

    interval_seconds: float
    jitter_ratio: float = 0.1
    timeout_seconds: float = 120.0
    last_seconds: float = 3600.0
    longest_pause_seconds: float = 3600.0
    at_a_time: int = 4
    check_seconds: float = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class WhatIfSettings:
    """Limits of what-if runs."""

    at_a_time: int
    timeout_seconds: float
    per_minute: int


@dataclass(frozen=True, slots=True, kw_only=True)
class NotificationSettings(NotifyRules):
    """Webhooks, and which findings to send."""

    webhook_url_file: Path | None
    slack_url_file: Path | None
    service_url: str | None = None
    use_proxy: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The whole configuration.

    `origins` has for each setting ``default``, ``file PATH line N``, ``environment NAME`` or ``flag NAME``; `warnings`
    are sentences about valid but probably unintended settings.
    """

    listen: ListenSettings
    login: LoginSettings
    store: StoreSettings
    schedule: ScheduleSettings
    whatif: WhatIfSettings
    notify: NotificationSettings
    operators: tuple[OperatorSpec, ...]
    origins: Mapping[str, str] = field(compare=False)
    warnings: tuple[str, ...] = field(compare=False, default=())
    objective: Objective = Objective()  # noqa: RUF009 - it is frozen
    analysis: Options = Options()  # noqa: RUF009 - it is frozen
    """The options of each analysis, with that objective."""

    def value(self, name: str) -> object:
        """Return the value of a setting by name, such as ``listen.port``."""
        if name == OPERATORS:
            return self.operators
        key = _BY_NAME[name]
        owner = self.analysis if key in ANALYSIS_KEYS else self
        value: object = getattr(getattr(owner, key.section), key.field)
        return value


@dataclass(frozen=True, slots=True)
class ConfigFile:
    """Contents of a config file: unparsed values by setting, and known line numbers."""

    path: Path
    values: dict[str, object]
    operators: object = None
    defaults: object = None
    lines: Mapping[str, int] = field(default_factory=dict)

    def where(self, name: str) -> str:
        """Return path and line of a key, or of its table."""
        line = self.lines.get(name) or self.lines.get(name.partition(".")[0])
        return f"{self.path} line {line}" if line else str(self.path)


def read_file(path: Path) -> ConfigFile:
    """Read a config file and check its keys, but not yet their values."""
    path = path.absolute()
    text = _read_text(path)
    try:
        document = tomllib.loads(text)
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        raise SettingsError(f"is not valid TOML: {error}", where=str(path), hint=_HINT) from None
    file = ConfigFile(path, {}, document.pop(OPERATORS, None), document.pop(DEFAULTS, None), _find_line_numbers(text))
    for section, table in document.items():
        if section not in SECTIONS:
            hint = nearest(section, (*SECTIONS, OPERATORS, DEFAULTS))
            raise SettingsError(f"there is no table {section!r}", where=file.where(section), hint=hint)
        if not isinstance(table, dict):
            message, hint = f"{section!r} must be a table, not a value", f"write [{section}]"
            raise SettingsError(message, where=file.where(section), hint=hint)
        for key, value in table.items():
            name = f"{section}.{key}"
            if name not in _BY_NAME:
                # Suggests keys of all tables: a key in the wrong table is as common as a typing error.
                hint = nearest(name, tuple(_BY_NAME))
                raise SettingsError(f"there is no key {name!r}", where=file.where(name), hint=hint)
            file.values[name] = value
    return file


def _read_text(path: Path) -> str:
    try:
        with path.open("rb") as file:
            data = file.read(_MAX_FILE_BYTES + 1)
    except OSError as error:
        raise SettingsError(
            f"cannot be read: {error.strerror}", where=str(path), hint="check the path and its permissions"
        ) from error
    if len(data) > _MAX_FILE_BYTES:
        raise SettingsError(f"is longer than {_MAX_FILE_BYTES >> 20} MiB", where=str(path), hint=_HINT)
    return clean_text(data)


def _find_line_numbers(text: str) -> dict[str, int]:
    """Return the line of the first occurrence of each table and key.

    ``tomllib`` gives no line numbers. Keys in inline tables and multi-line strings may be wrong, so use them for
    messages only.
    """
    lines: dict[str, int] = {}
    table, tables = "", 0
    for number, line in enumerate(text.splitlines(), start=1):
        if match := _LIST.match(line):
            table, tables = f"{match[1]}[{tables}]", tables + 1
            lines.setdefault(match[1], number)
            lines.setdefault(table, number)
        elif match := _TABLE.match(line):
            table = match[1]
            lines.setdefault(table, number)
        elif match := _KEY.match(line):
            lines.setdefault(f"{table}.{match[1]}" if table else match[1], number)
    return lines


@dataclass(frozen=True, slots=True)
class ReloadResult:
    """Result of a reload: the names of changed settings, and those that need a restart."""

    config: Config
    changed: tuple[str, ...]
    after_restart: tuple[str, ...]


def load_config(file: Path | None, environ: Mapping[str, str], flags: Mapping[str, object]) -> Config:
    """Merge all settings; flags override environment, file and defaults.

    Flags are values by name of the setting, such as ``listen.port``; None counts as not given. A setting that is
    unknown, invalid or contradicts another raises a SettingsError, which names it and its origin.
    """
    config_file = ConfigFile(Path(), {}) if file is None else read_file(file)
    given = {key.name: (key.default, _DEFAULT) for key in ALL_KEYS if key.name not in ALIASES}
    for settings in (_from_file(config_file), _from_environment(environ), _from_flags(flags)):
        given.update({ALIASES.get(name, name): setting for name, setting in settings.items()})
    values: dict[str, Any] = {name: value for name, (value, _) in given.items()}
    origins = {name: origin for name, (_, origin) in given.items()}
    _reject_contradictions(values, origins)
    operators, origins[OPERATORS] = _operators(config_file, flags, values["schedule.last"])
    objective = Objective(**_section(values, "objective"))
    config = Config(
        listen=ListenSettings(**_section(values, "listen")),
        login=LoginSettings(**_section(values, "login")),
        store=StoreSettings(**_section(values, "store")),
        schedule=ScheduleSettings(**_section(values, "schedule")),
        whatif=WhatIfSettings(**_section(values, "whatif")),
        notify=NotificationSettings(**_section(values, "notify")),
        objective=objective,
        analysis=_make_options(values, origins, objective),
        operators=operators,
        origins=origins,
    )
    return _with_warnings(config)


def _section(values: Mapping[str, Any], section: str) -> dict[str, Any]:
    return {key.field: values[key.name] for key in KEYS if key.section == section}


def _make_options(values: Mapping[str, Any], origins: Mapping[str, str], objective: Objective) -> Options:
    options = Options(objective=objective)
    for key in ANALYSIS_KEYS:
        if origins.get(key.name, _DEFAULT) != _DEFAULT:
            options = with_setting(options, key.section, key.field, values[key.name])
    return options


def _read(key: SettingKey, given: object, origin: str) -> tuple[Any, str]:
    """Parse a value and return it with its origin."""
    try:
        return key.read(given), origin
    except ValueError as error:
        raise SettingsError(f"{key.name} cannot be {given!r:.80}", where=origin, hint=f"allowed: {error}") from None


def _from_file(file: ConfigFile) -> dict[str, tuple[Any, str]]:
    settings = {}
    for name, given in file.values.items():
        key = _BY_NAME[name]
        value, origin = _read(key, given, f"file {file.where(name)}")
        settings[name] = (file.path.parent / value if key.read is parse_path else value, origin)
    return settings


def _from_environment(environ: Mapping[str, str]) -> dict[str, tuple[Any, str]]:
    known = {key.variable: key for key in ALL_KEYS}
    settings = {}
    for name, given in sorted(environ.items()):
        if not name.startswith(PREFIX):
            continue
        if name in known:
            settings[known[name].name] = _read(known[name], given, f"environment {name}")
        elif not _FOREIGN.fullmatch(name.removeprefix(PREFIX)) and not _SERVICE_PORT.fullmatch(given):
            raise SettingsError(
                f"unknown variable {name}", where=f"environment {name}", hint=nearest(name, tuple(known))
            )
    return settings


def _from_flags(flags: Mapping[str, object]) -> dict[str, tuple[Any, str]]:
    settings = {}
    for name, given in flags.items():
        if given is None or name == OPERATORS:
            continue
        key = _BY_NAME.get(name)
        if key is None:
            raise SettingsError(f"unknown setting {name!r}", where="flags", hint=nearest(name, tuple(_BY_NAME)))
        settings[name] = _read(key, given, f"flag {key.flag}")
    return settings


def _operators(
    file: ConfigFile, flags: Mapping[str, object], last_seconds: float
) -> tuple[tuple[OperatorSpec, ...], str]:
    given, origin, where, folder = flags.get(OPERATORS), "flags", "flags", Path.cwd()
    if given is None:
        if file.operators is None and file.defaults is None:
            return (), _DEFAULT
        given, origin = file.operators or [], f"file {file.where(OPERATORS)}"
        where, folder = str(file.path), file.path.parent
    operators = read_operators(given, file.defaults, where=where, folder=folder, last_seconds=last_seconds)
    return operators, origin


def _reject_contradictions(values: Mapping[str, Any], origins: Mapping[str, str]) -> None:
    if values["login.proxy_header"] is not None and not values["login.proxy_trusted"]:
        raise SettingsError(
            "login.proxy_header needs login.proxy_trusted: otherwise any client could send the header",
            where=origins["login.proxy_header"],
            hint="give the proxy's address, such as 127.0.0.1",
        )
    if values["store.keep_samples"] < values["schedule.last"]:
        raise SettingsError(
            "store.keep_samples is shorter than schedule.last, so analyses would miss older samples",
            where=origins["store.keep_samples"],
            hint=f"keep at least {format_duration(values['schedule.last'])}",
        )


def _with_warnings(config: Config) -> Config:
    warnings = []
    listen = config.listen
    if config.login.proxy_trusted and not config.login.is_needed:
        warnings.append("login.proxy_trusted keeps nobody out without login.proxy_header: it only allows a path prefix")
    if not listen.is_loopback and not config.login.is_needed:
        warnings.append(
            f"everybody who can connect to {listen.host}:{listen.port} can read all data: set login.token_file"
        )
    if not config.operators:
        warnings.append(
            "no operator is configured: give --prometheus, --scrape or --sidecar, or [[operators]] in the config file"
        )
    return replace(config, warnings=tuple(warnings))


def reload_config(
    before: Config, file: Path | None, environ: Mapping[str, str], flags: Mapping[str, object]
) -> ReloadResult:
    """Load the configuration again and compare it with the current one."""
    config = load_config(file, environ, flags)
    changed = tuple(name for name in config.origins if config.value(name) != before.value(name))
    after_restart = tuple(name for name in changed if name in _BY_NAME and _BY_NAME[name].needs_restart)
    return ReloadResult(config, changed, after_restart)


def print_config(config: Config) -> str:
    """Format the settings with their origin for ``--print-config``; secrets are masked.

    Of the many settings of the analysis, only those that were set are shown.
    """
    keys = (*KEYS, *(key for key in ANALYSIS_KEYS if config.origins.get(key.name, _DEFAULT) != _DEFAULT))
    rows = [(key.name, _format_value(key, config.value(key.name)), config.origins[key.name]) for key in keys]
    widths = [max(len(row[column]) for row in rows) for column in (0, 1)]
    lines = [f"{name:<{widths[0]}} = {value:<{widths[1]}}  # {origin}" for name, value, origin in rows]
    lines.append(f"{OPERATORS} = {len(config.operators)}  # {config.origins[OPERATORS]}")
    lines += [f"  {format_operator(operator)}" for operator in config.operators]
    return "\n".join(lines) + "\n"


def _format_value(key: SettingKey, value: object) -> str:
    if value is None:
        return "none"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float) and key.unit == "_seconds":
        return format_duration(value)
    if isinstance(value, tuple):
        return ",".join(map(str, value)) or "none"
    return str(value)
