"""Merging the service's settings, and the origin of each value."""

from pathlib import Path

import pytest

from advisor.analysis import Options, override
from advisor.errors import SettingsError
from advisor.service.configuration.keys import ANALYSIS_KEYS, KEYS
from advisor.service.configuration.operators import format_operator
from advisor.service.configuration.settings import load_config, print_config, reload_config
from tests.messages import Mentions

FILE = """\
[listen]
port = 9000
allowed_hosts = ["advisor.example.com"]

[login]
token_file = "token"

[schedule]
interval = "1m"
at_a_time = 2

[notify]
severities = ["critical", "warning"]
slack_url_file = "/run/slack"

[defaults.prometheus]
url = "https://reader:secret@mimir.example.com/prometheus"
tenant = "platform"
headers = {X-Key = "topsecret"}
ca_file = "ca.pem"

[[operators]]
name = "eu"
version = "1.7.0"
args = "--qps=30 --burst='60'"
prometheus = {cluster = "prod-eu"}

[[operators]]
name = "us"
profile = "own.yaml"
[operators.scrape]
urls = ["http://10.0.0.7:8080/metrics?key=hidden"]
interval = "10s"

[[operators]]
name = "car"
[operators.sidecar]
url = "http://10.0.0.8:8090/metrics"
bearer_token_file = "car-token"

[[operators]]
name = "all"
profile = "flux"
[operators.fleet]
namespace = "ray"
last = "6h"
"""


@pytest.fixture(name="file")
def file_of_example(tmp_path: Path) -> Path:
    """A settings file with many sections."""
    path = tmp_path / "advisor.toml"
    path.write_text(FILE)
    return path


def get_settings_error(text: str, tmp_path: Path) -> SettingsError:
    path = tmp_path / "advisor.toml"
    path.write_text(text)
    with pytest.raises(SettingsError) as error:
        load_config(path, {}, {})
    return error.value


@pytest.mark.parametrize("given", ["yes", "", 1])
def test_switch_is_true_or_false(given: object) -> None:
    assert load_config(None, {}, {"notify.use_proxy": "False"}).notify.use_proxy is False
    with pytest.raises(SettingsError, match="true or false"):
        load_config(None, {}, {"notify.use_proxy": given})


def test_defaults_are_loopback_with_a_no_operator_warning() -> None:
    config = load_config(None, {}, {})
    assert (config.listen.host, config.listen.is_loopback, config.login.is_needed) == ("127.0.0.1", True, False)
    assert config.schedule.interval_seconds == 300.0
    assert config.notify.severities == ("critical",)
    assert set(config.origins.values()) == {"default"}
    assert config.warnings == (Mentions("no operator ... --prometheus ... --scrape ... --sidecar ... [[operators]]"),)


def test_file_values_have_units_relative_paths_and_origins(file: Path) -> None:
    config = load_config(file, {}, {})
    assert (config.listen.port, config.listen.allowed_hosts) == (9000, ("advisor.example.com",))
    assert config.login.token_file == file.parent / "token"
    assert config.notify.slack_url_file == Path("/run/slack")
    assert (config.schedule.interval_seconds, config.schedule.at_a_time) == (60.0, 2)
    assert config.origins["listen.port"] == f"file {file} line 2"
    assert config.origins["schedule.interval"] == f"file {file} line 9"
    assert config.origins["schedule.jitter"] == "default"
    assert config.origins["operators"] == f"file {file} line 22"


def test_operators_get_their_source_with_defaults_merged(file: Path) -> None:
    eu, us, car, every = load_config(file, {}, {}).operators
    assert [operator.kind for operator in (eu, us, car, every)] == ["prometheus", "scrape", "sidecar", "fleet"]
    assert eu.prometheus is not None
    assert (eu.prometheus.cluster, eu.prometheus.tenant, eu.prometheus.last) == ("prod-eu", "platform", "3600s")
    assert eu.prometheus.ca_file == str(file.parent / "ca.pem")
    assert (eu.version, eu.args) == ("1.7.0", ("--qps=30", "--burst=60"))
    profiles = [operator.profile for operator in (eu, us, car, every)]
    assert profiles == [None, str(file.parent / "own.yaml"), None, "flux"]
    assert us.scrape is not None
    assert (us.scrape.urls, us.scrape.interval) == (("http://10.0.0.7:8080/metrics?key=hidden",), "10s")
    assert car.sidecar is not None
    assert car.sidecar.bearer_token_file == str(file.parent / "car-token")
    assert every.fleet is not None
    assert (every.fleet.tenant, every.fleet.namespace, every.fleet.last) == ("platform", "ray", "6h")
    assert eu.entry().prometheus == eu.prometheus


def test_precedence_is_flags_environment_file_defaults(file: Path) -> None:
    environ = {"KUBERAY_ADVISOR_LISTEN_PORT": "9001", "KUBERAY_ADVISOR_SCHEDULE_AT_A_TIME": "3", "HOME": "/"}
    flags = {"listen.port": 9002, "store.path": Path("here.db"), "schedule.jitter": None}
    config = load_config(file, environ, flags)
    assert (config.listen.port, config.schedule.at_a_time, config.schedule.interval_seconds) == (9002, 3, 60.0)
    assert config.store.path == Path("here.db")
    assert config.origins["listen.port"] == "flag --listen-port"
    assert config.origins["schedule.at_a_time"] == "environment KUBERAY_ADVISOR_SCHEDULE_AT_A_TIME"


def test_environment_lists_split_on_commas_and_paths_stay_as_given() -> None:
    environ = {
        "KUBERAY_ADVISOR_NOTIFY_SEVERITIES": "critical, info",
        "KUBERAY_ADVISOR_LOGIN_PROXY_HEADER": "X-Forwarded-User",
        "KUBERAY_ADVISOR_LOGIN_PROXY_TRUSTED": "127.0.0.1,10.0.0.0/8",
        "KUBERAY_ADVISOR_LOGIN_TOKEN_FILE": "token",
        "KUBERAY_ADVISOR_SCHEDULE_JITTER": "0.25",
    }
    config = load_config(None, environ, {})
    assert config.notify.severities == ("critical", "info")
    assert config.login.proxy_trusted == ("127.0.0.1/32", "10.0.0.0/8")
    assert (config.login.token_file, config.schedule.jitter_ratio) == (Path("token"), 0.25)


def test_sidecar_and_kubernetes_service_variables_are_ignored() -> None:
    names = (
        "CONFIG",
        "SIDECAR_LOG_FILE",
        "SERVICE_HOST",
        "SERVICE_PORT",
        "SERVICE_PORT_HTTP",
        "PORT",
        "PORT_8095_TCP",
        "PORT_8095_TCP_ADDR",
        "WEB_SERVICE_HOST",
    )
    environ = {f"KUBERAY_ADVISOR_{name}": "tcp://10.0.0.1:8095" for name in names}
    assert set(load_config(None, environ, {}).origins.values()) == {"default"}


def test_operator_flags_replace_operators_of_the_file(file: Path) -> None:
    flags = {"operators": [{"name": "one", "prometheus": {"namespace": "ray"}}]}
    config = load_config(file, {}, flags)
    (one,) = config.operators
    assert one.prometheus is not None
    assert (one.prometheus.namespace, one.prometheus.tenant) == ("ray", "platform")
    assert config.origins["operators"] == "flags"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[listen]\nprt = 1", "advisor.toml line 2 ... 'listen.prt' ... listen.port?"),
        ("[listn]\nport = 1", "advisor.toml line 1 ... 'listn' ... listen?"),
        ("listen = 1", "'listen' ... table ... [listen]"),
        ("[listen]\nport = 70000", "listen.port ... 70000 ... 0 to 65535"),
        ("[listen]\nport = true", "listen.port ... True ... whole number"),
        ("[listen]\nhost = 'a b'", "listen.host ... 'a b' ... host name"),
        ("[schedule]\ninterval = 60", "schedule.interval ... 60 ... 1s to 7d"),
        ("[schedule]\ninterval = '0s'", "schedule.interval ... '0s' ... 1s to 7d"),
        ("[schedule]\njitter = 0.9", "schedule.jitter ... 0.9 ... 0 to 0.5"),
        ("[schedule]\njitter = 'much'", "schedule.jitter ... 'much' ... 0 to 0.5"),
        ("[notify]\nseverities = ['fatal']", "notify.severities ... critical, warning, info"),
        ("[notify]\nseverities = 3", "notify.severities ... critical, warning, info"),
        ("[login]\nproxy_header = 'a b'", "(allowed: the name of an HTTP header)"),
        ("[login]\nproxy_header = 'X-User'", "line 2: login.proxy_header needs login.proxy_trusted"),
        ("[login]\nproxy_trusted = ['ten']", "login.proxy_trusted ... 10.0.0.0/8"),
        ("[login]\ntoken_file = ''", "login.token_file cannot be '' (allowed: a path)"),
        ("[listen]\nallowed_hosts = ['a:1/']", "listen.allowed_hosts ... without ports"),
        ("[store]\nkeep_reports = '1m'", "store.keep_reports ... '1m' ... 1h to 180d"),
        ("[store]\nkeep_changes = '11000d'", "store.keep_changes ... '11000d' ... 1h"),
        (
            "[store]\nkeep_samples = '1h'\n[schedule]\nlast = '2h'",
            "line 2: store.keep_samples is shorter than",
        ),
        ("[listen", "is not valid TOML: "),
        ("operators = 3", "operators"),
    ],
)
def test_errors_name_key_and_file(text: str, message: str, tmp_path: Path) -> None:
    error = str(get_settings_error(text, tmp_path))
    assert error == Mentions(message)
    assert "advisor.toml" in error


@pytest.mark.parametrize(
    ("operators", "message"),
    [
        ("name = 'a'", "'a' ... no source ... prometheus, scrape, sidecar, fleet"),
        ("name = 'a'\nscrape = {urls = ['http://x']}\nfleet = {url = 'http://x'}", "'a' has scrape and fleet"),
        ("name = 'a'\nprometeus = {}", "`prometeus` ... `operators[0]` ... prometheus?"),
        ("name = 'a'\nprometheus = {ulr = 'x'}", "`operators[0].prometheus` (did you mean url?)"),
        ("name = 'a'\nprometheus = {url = 'ftp://x'}", "URL"),
        ("name = 'a'\nfleet = {}", "url ... defaults.prometheus ... `operators[0].fleet`"),
        ("name = 'a'\nfleet = {url = 'http://x', until = 5}", "remove until - at `operators[0].fleet.until`"),
        ("name = 'a'\nscrape = {urls = []}", "at `operators[0].scrape.urls`"),
        ("name = 'a'\nscrape = {urls = ['http://x'], interval = 'soon'}", "'soon' is no duration"),
        ("name = 'a'\nsidecar = {url = 'x'}", "at `operators[0].sidecar.url`"),
        ("name = 'a'\nsidecar = {url = 'http://x', interval = 'soon'}", "at `operators[0].sidecar.interval`"),
        ("name = 'a'\nsidecar = {url = 'http://x', interval = '11m'}", "must be 1s to 600s, not '11m'"),
        ("name = 'a'\nsidecar = {url = 'http://x', headers = {'a b' = 'c'}}", "at `operators[0].sidecar.headers`"),
        ("name = 'a'\nsidecar = {url = 'http://x'}\nargs = \"'\"", "at `operators[0].args`"),
        ("name = ' a'\nsidecar = {url = 'http://x'}", "name ... blanks"),
        ('name = "a\\u202eb"\nsidecar = {url = "http://x"}', "cannot be shown"),
        ("fleet = {url = 'http://x'}", "`name`"),
        (
            "name = 'a'\nfleet = {url = 'http://x'}\n[[operators]]\nname = 'A'\nfleet = {url = 'http://x'}",
            "'A' ... similar ... 'a'",
        ),
    ],
)
def test_operator_errors_name_the_list_position(operators: str, message: str, tmp_path: Path) -> None:
    assert str(get_settings_error(f"[[operators]]\n{operators}", tmp_path)) == Mentions(message)


@pytest.mark.parametrize(
    ("defaults", "message"),
    [
        ("defaults = 3", "table ... `defaults`"),
        ("[defaults.prometheus]\nurll = 'x'", "`defaults.prometheus` (did you mean url?)"),
        ("[defaults.sidecar]\ninsecure = 3", "at `defaults.sidecar.insecure`"),
    ],
)
def test_unused_defaults_are_validated(defaults: str, message: str, tmp_path: Path) -> None:
    assert str(get_settings_error(defaults, tmp_path)) == Mentions(message)


def test_unreadable_config_file_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="No such file"):
        load_config(tmp_path / "none.toml", {}, {})
    path = tmp_path / "advisor.toml"
    path.write_bytes(b"\xff\0")
    with pytest.raises(SettingsError, match=r"is not valid TOML: .*line 1"):
        load_config(path, {}, {})
    path.write_bytes(b"#" * (5 << 20))
    with pytest.raises(SettingsError, match="is longer than 4 MiB"):
        load_config(path, {}, {})


def test_cp1252_no_break_spaces_and_cr_are_accepted(tmp_path: Path) -> None:
    path = tmp_path / "advisor.toml"
    path.write_bytes("# Zürich\r[listen]\rport\xa0= 9000\r".encode("cp1252"))
    assert load_config(path, {}, {}).listen.port == 9000


def test_invalid_variables_and_flags_are_errors() -> None:
    with pytest.raises(SettingsError, match=r"did you mean KUBERAY_ADVISOR_LISTEN_PORT\?"):
        load_config(None, {"KUBERAY_ADVISOR_LISTN_PORT": "1"}, {})
    with pytest.raises(SettingsError, match=r"environment KUBERAY_ADVISOR_LISTEN_PORT: listen.port cannot be 'x'"):
        load_config(None, {"KUBERAY_ADVISOR_LISTEN_PORT": "x"}, {})
    with pytest.raises(SettingsError, match=r"unknown setting 'listen\.prot'"):
        load_config(None, {}, {"listen.prot": 1})
    with pytest.raises(SettingsError, match=r"flag --schedule-timeout: schedule.timeout cannot be 'x'"):
        load_config(None, {}, {"schedule.timeout": "x"})


def test_printed_config_has_value_and_origin_of_each_setting(file: Path) -> None:
    config = load_config(file, {"KUBERAY_ADVISOR_SCHEDULE_AT_A_TIME": "7"}, {})
    text = print_config(config)
    lines = {line.partition(" ")[0]: line for line in text.splitlines()}
    assert set(lines) >= {key.name for key in KEYS}
    assert " = 7 " in lines["schedule.at_a_time"]
    assert lines["schedule.at_a_time"].endswith("# environment KUBERAY_ADVISOR_SCHEDULE_AT_A_TIME")
    assert " = 1m " in lines["schedule.interval"]
    assert lines["schedule.interval"].endswith(f"# file {file} line 9")
    assert " = critical,warning " in lines["notify.severities"]
    assert "  eu: prometheus url=https://***@mimir.example.com/prometheus " in text
    assert "urls=http://10.0.0.7:8080/metrics?***" in text
    for secret in ("secret", "topsecret", "hidden", "reader"):
        assert secret not in text
        assert secret not in repr(config.operators)
    assert "X-Key:***" in text


def test_query_is_masked_in_a_url_without_a_path() -> None:
    operators = [{"name": "a", "scrape": {"urls": ["http://x:8080?token=one@two"]}}]
    assert "urls=http://x:8080?*** " in print_config(load_config(None, {}, {"operators": operators}))


def test_token_commands_are_masked(tmp_path: Path) -> None:
    source = {"url": "http://x", "token_command": "print-token hunter2", "header_files": {"X-A": "a"}}
    config = load_config(None, {}, {"operators": [{"name": "a", "prometheus": source}]})
    text = print_config(config)
    assert "token_command=***" in text
    assert "header_files=X-A:" in text
    assert "hunter2" not in text


def test_public_listener_without_login_warns() -> None:
    config = load_config(None, {}, {"listen.host": "0.0.0.0"})
    assert Mentions("0.0.0.0:8095 ... login.token_file") in config.warnings
    assert load_config(None, {}, {"listen.host": "[::1]"}).listen.is_loopback
    assert load_config(None, {}, {"listen.host": "localhost"}).listen.is_loopback
    assert not load_config(None, {}, {"listen.host": "advisor.example.com"}).listen.is_loopback


def test_reload_lists_changes_and_those_needing_restart(file: Path) -> None:
    before = load_config(file, {}, {})
    file.write_text(FILE.replace("9000", "9005").replace('"1m"', '"2m"').replace('name = "us"', 'name = "usa"'))
    again = reload_config(before, file, {}, {})
    assert again.changed == ("listen.port", "schedule.interval", "operators")
    assert again.after_restart == ("listen.port",)
    assert (again.config.listen.port, before.listen.port) == (9005, 9000)
    file.write_text("[listen")
    with pytest.raises(SettingsError):
        reload_config(before, file, {}, {})
    assert reload_config(before, None, {}, {}).config.operators == ()


def test_each_setting_of_the_analysis_means_the_same_as_with_set() -> None:
    for key in ANALYSIS_KEYS:
        text = "true" if isinstance(key.default, bool) else "7"
        config = load_config(None, {key.variable: text}, {})
        assert config.analysis == override(Options(), (f"{key.name}={text}",)), key.name


def test_settings_of_the_analysis_are_merged_printed_and_reloaded(tmp_path: Path) -> None:
    file = tmp_path / "advisor.toml"
    file.write_text('[thresholds]\nwait_target_seconds = 90\ntarget_utilisation = 0.6\n[objective]\ndelay = "1m"\n')
    environ = {"KUBERAY_ADVISOR_POLICY_TARGET_UTILISATION": "0.5"}
    config = load_config(file, environ, {})
    expected = ("thresholds.wait_target_seconds=90", "thresholds.target_utilisation=0.5", "objective.delay_seconds=60")
    assert config.analysis == override(Options(), expected)
    lines = {line.partition(" ")[0]: line for line in print_config(config).splitlines()}
    assert " = 90.0 " in lines["thresholds.wait_target_seconds"]
    assert lines["thresholds.target_utilisation"].endswith("KUBERAY_ADVISOR_POLICY_TARGET_UTILISATION")
    assert "thresholds.error_ratio" not in lines
    file.write_text(file.read_text().replace("90", "30"))
    assert reload_config(config, file, environ, {}).changed == ("thresholds.wait_target_seconds",)


@pytest.mark.parametrize(
    "line", ["target_utilisation = 0", "error_ratio = nan", "error_ratio = true", "fewest_errors = 1.5", "typo = 1"]
)
def test_invalid_threshold_is_an_error_with_its_line(tmp_path: Path, line: str) -> None:
    file = tmp_path / "advisor.toml"
    file.write_text(f"[thresholds]\n{line}\n")
    with pytest.raises(SettingsError, match=f"line 2.*thresholds.{line.split(maxsplit=1)[0]}"):
        load_config(file, {}, {})


def test_every_setting_is_in_the_documentation() -> None:
    page = (Path(__file__).parents[3] / "docs" / "service.md").read_text()
    assert [key.name for key in KEYS if f"`{key.name}`" not in page] == []


def test_default_profile_applies_and_unknown_profile_is_an_error(tmp_path: Path) -> None:
    path = tmp_path / "advisor.toml"
    text = """
[defaults]
profile = "generic"
[[operators]]
name = "a"
sidecar = {url = "http://10.0.0.8:8090"}
[[operators]]
name = "b"
profile = "kueue"
prometheus = {url = "http://10.0.0.9"}
"""
    path.write_text(text, encoding="utf-8")
    operators = load_config(path, {}, {}).operators
    assert [operator.profile for operator in operators] == ["generic", "kueue"]
    assert "profile=kueue" in format_operator(operators[1])
    path.write_text(text.replace("kueue", "kueu"), encoding="utf-8")
    with pytest.raises(SettingsError, match=r"did you mean kueue\?.* at `operators\[1\]\.profile`"):
        load_config(path, {}, {})
