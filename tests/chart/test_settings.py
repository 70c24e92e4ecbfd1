"""Each setting of the service passes the chart's schema, and arrives with its value."""

import re
from pathlib import Path

import pytest

from advisor.service.configuration.keys import ALL_KEYS, SettingKey, format_duration
from scripts.manual_pages import read_section
from tests.chart.containers import configuration
from tests.chart.helm import Helm

SET_BY_THE_CHART = ("listen.", "store.path")
KEYS = [key for key in ALL_KEYS if not key.name.startswith(SET_BY_THE_CHART)]
WITHOUT_DEFAULT = {
    "login.proxy_header": "X-User",
    "login.proxy_trusted": ("10.0.0.0/8",),
    "notify.service_url": "https://advisor.example.com",
    "policy.exempt_webhooks": ("policy.example.com",),
    "policy.max_write_seconds": 1,
    "policy.planned_burst": 100,
}


def choose_value(key: SettingKey) -> object:
    if key.name.endswith("_file"):
        return "/etc/secret"
    if key.default in (None, ()):
        return WITHOUT_DEFAULT[key.name]
    return format_duration(key.default) if key.unit == "_seconds" else key.default


def format_option(name: str, value: object) -> str:
    text = f"{{{','.join(value)}}}" if isinstance(value, tuple) else str(value)
    return f"--set={name}={text}"


@pytest.mark.parametrize("form", ["typed", "--set"])
@pytest.mark.long
def test_service_reads_each_setting_from_the_chart(helm: Helm, tmp_path: Path, form: str) -> None:
    values = {f"serve.config.{key.name}": choose_value(key) for key in KEYS}
    options = [format_option(name, value) for name, value in values.items()]
    manifests = helm.rendered(values) if form == "typed" else helm.rendered({}, options)
    _, config = configuration(manifests, tmp_path)
    assert {key.name: config.value(key.name) for key in KEYS} == {key.name: key.read(choose_value(key)) for key in KEYS}
    assert [name for name, origin in config.origins.items() if origin == "default"] == []


@pytest.mark.parametrize("section", ["thresholds", "policy", "cut_rules", "comparison"])
def test_those_settings_include_all_of_the_reference(section: str) -> None:
    names = re.findall(r"^\| `(\w+)`", read_section("settings", section), re.MULTILINE)
    assert names
    assert {f"{section}.{name}" for name in names} <= {key.name for key in KEYS}


def test_quoted_numbers_of_an_earlier_release_still_work(helm: Helm, tmp_path: Path) -> None:
    manifests = helm.rendered({"serve.config.policy": {"planned_burst": "100", "max_write_seconds": "0.5"}})
    policy = configuration(manifests, tmp_path)[1].analysis.policy
    assert (policy.planned_burst, policy.max_write_seconds) == (100, 0.5)


@pytest.mark.parametrize("value", ["many", 1.5, True])
@pytest.mark.long_except("many")
def test_chart_refuses_a_burst_that_is_no_count(helm: Helm, value: object) -> None:
    assert "planned_burst" in helm.refused({"serve.config.policy.planned_burst": value})
