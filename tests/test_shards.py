"""Together, the shards of `make unit` run each test once."""

import subprocess
import sys
from itertools import chain

import pytest

from tests import shards
from tests.support import ROOT


def read_lines(*arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


def list_tests():
    return [line for line in read_lines("-m", "pytest", "--collect-only", "--quiet") if "::" in line]


def test_shards_name_existing_entries_once():
    named = sorted(chain(*shards.ENTRIES))
    assert named == sorted(entry.name for entry in (ROOT / "tests").iterdir() if entry.name in named)


@pytest.mark.release
def test_each_test_is_collected_by_one_shard(monkeypatch):
    sharded = []
    for shard in read_lines(shards.__file__):
        monkeypatch.setenv("ADVISOR_TEST_SHARD", shard)
        sharded += list_tests()
    monkeypatch.delenv("ADVISOR_TEST_SHARD")
    assert sorted(sharded) == sorted(list_tests()) != []
