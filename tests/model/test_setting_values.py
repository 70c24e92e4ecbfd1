"""Settings that are unknown, unlimited or limited, and their names in stored data."""

import math

import msgspec
import pytest

from advisor.model.advice import Occurrence
from advisor.model.formatting import format_setting_change
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import UNLIMITED, SettingValues, Sizing


@pytest.mark.parametrize(
    ("stored", "is_known", "is_unlimited", "limit"),
    [({}, False, False, math.inf), ({"qps": UNLIMITED}, True, True, math.inf), ({"qps": 0.5}, True, False, 0.5)],
    ids=["unknown", "unlimited", "limited"],
)
def test_only_the_limit_treats_unknown_and_unlimited_alike(stored, is_known, is_unlimited, limit):
    values = SettingValues(stored)
    assert values.is_known(SettingName.QPS) == is_known
    assert values.is_unlimited(SettingName.QPS) == is_unlimited
    assert values.get_limit(SettingName.QPS) == limit


def test_cpu_limit_of_zero_is_no_limit():
    assert SettingValues(concurrency=1.0, qps=5.0, cpu_cores=0.0).sizing == Sizing(1.0, 5.0, math.inf)


def test_settings_keep_an_unlimited_value_apart_from_an_unknown_one():
    values = {"qps": UNLIMITED, "cpu_cores": 0.5}
    settings = Settings.from_values(values, SettingSource.STATED)
    assert settings.limiter_off
    assert settings.cpu_limit_cores == Setting(0.5, SettingSource.STATED)
    assert settings.burst == Setting(None, SettingSource.UNKNOWN)
    assert settings.values == values


def test_setting_of_a_later_release_is_stored_read_and_shown():
    values = SettingValues({SettingName.CPU: 0.5, "shards": 2.0})
    stored = msgspec.json.encode(Occurrence(since=0.0, until=1.0, settings=values, is_late=False))
    assert msgspec.json.decode(stored, type=Occurrence).settings == {"cpu_cores": 0.5, "shards": 2.0}
    assert format_setting_change("shards", 1.0, 2.0) == "shards 1 -> 2"
