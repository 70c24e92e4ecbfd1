"""Together, the shards of `make unit` run each test once."""

import subprocess
import sys
from itertools import chain

import pytest

from fakes import ports
from fakes.paths import ROOT
from tests import shards


def read_lines(*arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


def list_tests():
    return [line for line in read_lines("-m", "pytest", "--collect-only", "--quiet") if "::" in line]


def test_shards_name_existing_entries_once():
    named = sorted(chain(*shards.ENTRIES))
    assert named == sorted({name for name in named if (ROOT / "tests" / name).exists()})


def test_each_shard_has_ports_of_its_own():
    assert shards.LAST_SHARD <= ports.SHARES


@pytest.mark.long
def test_exactly_one_shard_reaches_each_test_file():
    """The collection only enters a folder if the shard has tests in it."""
    for file in shards.TESTS.rglob("test_*.py"):
        way = [path for path in (file, *file.parents) if path.is_relative_to(shards.TESTS)]
        numbers = range(1, shards.LAST_SHARD + 1)
        reaching = [shard for shard in numbers if all(shards.has_tests_of_shard(path, shard) for path in way)]
        assert reaching == [shards.get_shard(file)], file


@pytest.mark.release
def test_each_test_is_collected_by_one_shard(monkeypatch):
    sharded = []
    for shard in read_lines(shards.__file__):
        monkeypatch.setenv("ADVISOR_TEST_SHARD", shard)
        sharded += list_tests()
    monkeypatch.delenv("ADVISOR_TEST_SHARD")
    assert sorted(sharded) == sorted(list_tests()) != []
