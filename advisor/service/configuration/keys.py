"""All settings of the service except operators, with their parsers."""

import math
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from ipaddress import ip_network
from pathlib import Path
from typing import Final

import msgspec

from advisor.analysis.options import SHARED_NAMES, Options, list_settings
from advisor.model.finding import Severity
from advisor.model.incident import Objective
from advisor.model.reason import Owner
from advisor.service.store.retention import DAY, HOUR, Retention
from advisor.sources.text.log_time import parse_duration

Parser = Callable[[object], object]
"""Parses a value from TOML, the environment or a flag; its ValueError states what is allowed."""

_HOST: Final = r"[0-9A-Za-z.:_-]+"
_MAX_TEXT_LENGTH: Final = 4096


def text_parser(allowed: str, pattern: str = "(.+)") -> Callable[[object], str]:
    """Return a parser of one line without outer spaces; it returns the pattern's first group."""

    def read(given: object) -> str:
        if not isinstance(given, str) or not given.isprintable() or len(given) > _MAX_TEXT_LENGTH:
            raise ValueError(allowed)
        match = re.fullmatch(pattern, given.strip())
        if match is None:
            raise ValueError(allowed)
        return match[1]

    return read


def list_parser(allowed: str, read_one: Callable[[object], str]) -> Parser:
    """Return a parser of lists, or of comma-separated text."""

    def read(given: object) -> tuple[str, ...]:
        if isinstance(given, str):
            given = [part for part in given.split(",") if part.strip()]
        if not isinstance(given, Sequence):
            raise ValueError(allowed)
        try:
            return tuple(dict.fromkeys(map(read_one, given)))
        except ValueError:
            raise ValueError(allowed) from None

    return read


_parse_text: Final = text_parser("a path")


def parse_path(given: object) -> Path:
    """Parse a path; the caller resolves relative ones."""
    return given if isinstance(given, Path) else Path(_parse_text(given))


def parse_switch(given: object) -> bool:
    """Parse true or false."""
    if isinstance(given, str) and given.strip().lower() in ("true", "false"):
        return given.strip().lower() == "true"
    if not isinstance(given, bool):
        raise ValueError("true or false")
    return given


def count_parser(least: int, most: int) -> Parser:
    """Return a parser of whole numbers within bounds."""
    allowed = f"a whole number from {least} to {most}"

    def read(given: object) -> int:
        if isinstance(given, str) and re.fullmatch(r"\d{1,12}", given.strip()):
            given = int(given)
        if isinstance(given, bool) or not isinstance(given, int) or not least <= given <= most:
            raise ValueError(allowed)
        return given

    return read


def ratio_parser(most: float) -> Parser:
    """Return a parser of numbers from 0 to `most`."""
    allowed = f"a number from 0 to {most:g}"

    def read(given: object) -> float:
        try:
            number = float(given) if isinstance(given, str) else given
        except ValueError:
            raise ValueError(allowed) from None
        if isinstance(number, bool) or not isinstance(number, int | float) or not 0.0 <= number <= most:
            raise ValueError(allowed)
        return float(number)

    return read


def option_parser(kind: object) -> Parser:
    """Return a parser of a setting of the analysis, which checks the bounds in its type as ``--set`` does."""

    def read(given: object) -> float:
        try:
            value: float | None = msgspec.convert(given, kind, strict=not isinstance(given, str))
        except msgspec.ValidationError as error:
            raise ValueError(f"what `kuberay-advisor docs settings` describes ({error})") from None
        if value is None or math.isnan(value):
            raise ValueError("a number")
        return value

    return read


def duration_parser(least_seconds: float, most_seconds: float) -> Parser:
    """Return a parser of durations such as 5m; a number needs a unit."""
    bounds = f"{format_duration(least_seconds)} to {format_duration(most_seconds)}"
    allowed = f"a duration from {bounds}, such as 90s, 5m, 1h30m or 7d"

    def read(given: object) -> float:
        if not isinstance(given, str):
            raise ValueError(allowed)
        try:
            seconds = parse_duration(given.strip())
        except ValueError:
            seconds = math.nan
        if not least_seconds <= seconds <= most_seconds:
            raise ValueError(allowed)
        return seconds

    return read


def format_duration(seconds: float) -> str:
    """Format a duration, such as 5m."""
    for unit, size in (("d", DAY), ("h", HOUR), ("m", 60.0)):
        if seconds >= size and seconds % size == 0.0:
            return f"{seconds / size:g}{unit}"
    return f"{seconds:g}s"


PREFIX: Final = "KUBERAY_ADVISOR_"
"""Prefix of the service's environment variables."""
OPERATORS: Final = "operators"


@dataclass(frozen=True, slots=True)
class SettingKey:
    """One setting; a relative path starts at the config file's folder."""

    name: str
    default: object
    read: Parser
    about: str
    unit: str = ""
    """Suffix of its field name in the section's class, such as ``_seconds``."""
    needs_restart: bool = False
    """Whether a change needs a restart instead of a reload."""
    annotation: object = None
    """The declared type of a setting of the analysis, which its default need not have."""

    @property
    def section(self) -> str:
        """Return its table in the config file."""
        return self.name.partition(".")[0]

    @property
    def field(self) -> str:
        """Return its field in the section's class."""
        return self.name.partition(".")[2].removeprefix("keep_") + self.unit

    @property
    def variable(self) -> str:
        """Return its environment variable."""
        return PREFIX + self.name.upper().replace(".", "_")

    @property
    def flag(self) -> str:
        """Return its command-line flag."""
        return "--" + self.name.replace(".", "-").replace("_", "-")


def _duration(name: str, default: float, least: float, most: float, about: str, **more: bool) -> SettingKey:
    return SettingKey(name, default, duration_parser(least, most), about, "_seconds", **more)


def _file(name: str, about: str) -> SettingKey:
    return SettingKey(name, None, parse_path, f"{about}; changes take effect immediately")


_DEFAULT_OBJECTIVE: Final = Objective()
_DEFAULT_RETENTION: Final = Retention()
_OWNERS: Final = tuple(owner.value for owner in Owner)
_SEVERITIES: Final = tuple(severity.value for severity in Severity)

KEYS: Final = (
    SettingKey(
        "listen.host",
        "127.0.0.1",
        text_parser("a host name or an address, without a port", rf"\[?({_HOST})\]?"),
        "address to listen on; by default only this machine can connect",
        needs_restart=True,
    ),
    SettingKey(
        "listen.port", 8095, count_parser(0, 65535), "port to listen on; 0 chooses a free one", needs_restart=True
    ),
    SettingKey(
        "listen.allowed_hosts",
        (),
        list_parser("a list of host names without ports", text_parser("", rf"((?:\*\.)?\[?{_HOST}\]?)")),
        "host names in URLs of the service, besides localhost and `listen.host`; `*.` matches any subdomain",
    ),
    _file("login.token_file", "file with the token that clients must send"),
    SettingKey(
        "login.proxy_header",
        None,
        text_parser("the name of an HTTP header", r"([!#$%&'*+.^_`|~0-9A-Za-z-]+)"),
        "header in which a reverse proxy names the user",
    ),
    SettingKey(
        "login.proxy_trusted",
        (),
        list_parser(
            "a list of addresses or networks, such as 10.0.0.0/8", lambda text: str(ip_network(_parse_text(text)))
        ),
        "addresses of that proxy; its header, and the path prefix in X-Forwarded-Prefix, are ignored from others",
    ),
    SettingKey(
        "store.path", Path("kuberay-advisor.db"), parse_path, "path of the history database", needs_restart=True
    ),
    _duration(
        "store.keep_each_report",
        _DEFAULT_RETENTION.each_report_seconds,
        HOUR,
        180 * DAY,
        "how long all reports are kept; later only each hour's last, and those with a new finding, state or advice",
    ),
    _duration(
        "store.keep_reports", _DEFAULT_RETENTION.reports_seconds, HOUR, 180 * DAY, "how long reports are kept at all"
    ),
    _duration(
        "store.keep_failures",
        _DEFAULT_RETENTION.failures_seconds,
        HOUR,
        180 * DAY,
        "how long failed analyses are kept",
    ),
    _duration(
        "store.keep_changes",
        _DEFAULT_RETENTION.changes_seconds,
        HOUR,
        3650 * DAY,
        "how long changes of settings are kept",
    ),
    _duration(
        "store.keep_samples", _DEFAULT_RETENTION.samples_seconds, HOUR, 180 * DAY, "how long scraped samples are kept"
    ),
    _duration("schedule.interval", 300.0, 1.0, 7 * DAY, "time between two analyses of an operator"),
    SettingKey(
        "schedule.jitter",
        0.1,
        ratio_parser(0.5),
        "random part of the interval, so that analyses do not all start at the same time",
        "_ratio",
    ),
    _duration("schedule.timeout", 120.0, 1.0, DAY, "time limit of one analysis, without scraping"),
    _duration("schedule.last", HOUR, 60.0, 90 * DAY, "time range of an analysis, unless the operator has its own"),
    _duration(
        "schedule.longest_pause",
        HOUR,
        1.0,
        7 * DAY,
        "longest pause after failures; each pause is twice the one before, but 30 s for a watcher or scrapes",
    ),
    SettingKey("schedule.at_a_time", 4, count_parser(1, 256), "maximum number of analyses at the same time"),
    _duration(
        "schedule.check",
        60.0,
        1.0,
        7 * DAY,
        "time between two checks of the objective in a store; a scraped operator or watcher is checked at each scrape",
    ),
    _duration(
        "objective.delay", _DEFAULT_OBJECTIVE.delay_seconds, 1.0, DAY, "how long a request may wait for the operator"
    ),
    SettingKey(
        "objective.seconds_per_pod",
        _DEFAULT_OBJECTIVE.seconds_per_pod,
        ratio_parser(3600.0),
        "how much longer it may wait for each of its Pods",
    ),
    SettingKey(
        "objective.ratio", _DEFAULT_OBJECTIVE.ratio, ratio_parser(1.0), "share of the requests that have to be in time"
    ),
    SettingKey(
        "whatif.at_a_time",
        1,
        count_parser(0, 64),
        "maximum number of what-if runs at the same time; 0 disables them",
        needs_restart=True,
    ),
    _duration(
        "whatif.timeout",
        30.0,
        1.0,
        600.0,
        "time limit of one what-if run; finished forecasts are shown",
        needs_restart=True,
    ),
    SettingKey(
        "whatif.per_minute",
        6,
        count_parser(1, 1000),
        "what-if runs that each user may start per minute",
        needs_restart=True,
    ),
    _file("notify.webhook_url_file", "file with the URL that receives notices as JSON"),
    _file("notify.slack_url_file", "file with the URL of a Slack-compatible webhook"),
    SettingKey(
        "notify.use_proxy", False, parse_switch, "whether notices go through the proxy in HTTPS_PROXY or HTTP_PROXY"
    ),
    SettingKey(
        "notify.service_url",
        None,
        text_parser("a URL that starts with http:// or https://", r"(https?://[^\s?#]+)"),
        "URL at which readers of notices reach the service; by default the address that it listens on",
    ),
    SettingKey(
        "notify.severities",
        (Severity.CRITICAL.value,),
        list_parser(f"a list of {', '.join(_SEVERITIES)}", text_parser("", f"({'|'.join(_SEVERITIES)})")),
        "severities of findings that need a notice",
    ),
    SettingKey(
        "notify.owners",
        _OWNERS,
        list_parser(f"a list of {', '.join(_OWNERS)}", text_parser("", f"({'|'.join(_OWNERS)})")),
        "whose problems need a notice: the platform's, the workloads', or both",
    ),
    _duration(
        "notify.cooldown",
        6 * HOUR,
        1.0,
        30 * DAY,
        "minimum time between two notices of the same new finding; each incident has its own",
    ),
)
"""The service's own settings, in the order of the documentation."""


def _list_analysis_keys() -> Iterator[SettingKey]:
    """Yield the settings that ``--set`` changes, except the objective, which `KEYS` has with units."""
    for section in msgspec.structs.fields(Options):
        if section.type is Objective:
            continue
        for setting in list_settings(section.type):
            name = f"{section.name}.{setting.name}"
            is_list = isinstance(setting.default, tuple)
            parser = list_parser("a list of names", text_parser("")) if is_list else option_parser(setting.type)
            yield SettingKey(name, setting.default, parser, "see docs/settings.md", annotation=setting.type)


ANALYSIS_KEYS: Final = tuple(_list_analysis_keys())
"""Thresholds, policy and the other settings of each analysis (docs/settings.md)."""
ALIASES: Final = {f"policy.{name}": f"thresholds.{name}" for name in SHARED_NAMES}
"""The setting that each alias stands for."""
ALL_KEYS: Final = (*KEYS, *ANALYSIS_KEYS)
SECTIONS: Final = tuple(dict.fromkeys(key.section for key in ALL_KEYS))
