"""What the lab saved of known bugs, checked against the expectations of their cases."""

import pytest

from fakes.paths import ROOT
from lab.bugs.checks import list_faults

SAVED = ROOT / "tests" / "data" / "bugs"


@pytest.mark.parametrize("folder", sorted(path.name for path in SAVED.iterdir()))
@pytest.mark.long_except("submitter-stays-1.4.2")
def test_bug_is_named_only_on_a_release_that_has_it(folder):
    name, _, release = folder.rpartition("-")
    assert list(list_faults(name, release, SAVED, ("cluster", "paste"))) == []
