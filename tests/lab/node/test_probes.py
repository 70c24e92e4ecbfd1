"""How the trial of the operator's probe judges its runs and reports."""

from dataclasses import replace

import pytest

from lab.node.probes.analysis import has_probe_warning, names_cause
from lab.node.probes.observed import Run, list_faults
from lab.node.probes.operator import Reading

HARMLESS = Run(idle_share=0.3, observed_share=0.4, seconds=30.0, restarts=0, has_warning=True)
COSTLY = replace(HARMLESS, observed_share=0.6)


def test_cpu_use_is_a_share_of_the_charts_limit():
    before = Reading(at=100.0, cpu_seconds=4.0, restarts=0)
    after = Reading(at=120.0, cpu_seconds=5.0, restarts=0)
    assert after.share_of_limit_since(before) == pytest.approx(0.5)


def test_added_cpu_is_judged_in_the_mean_of_the_runs():
    assert list_faults([*4 * [HARMLESS], COSTLY]) == []
    assert len(list_faults([*3 * [HARMLESS], COSTLY, COSTLY])) == 1


@pytest.mark.parametrize("bad_run", [replace(HARMLESS, restarts=1), replace(HARMLESS, has_warning=False)])
def test_one_restart_or_one_missing_warning_is_a_fault(bad_run):
    assert len(list_faults([*4 * [HARMLESS], bad_run])) == 1


def test_a_warning_needs_the_probe_and_a_patch_for_the_cpu():
    warning = "WARNING  The answer takes most of the liveness\n         probe's timeout.\n"
    patch = "Patch    resources:\n           limits:\n             cpu: 500m\n"
    assert [has_probe_warning(report) for report in (warning + patch, warning, patch)] == [True, False, False]


def test_the_cause_needs_the_true_number_of_jobs():
    text = "Its probe times out: 3,000 finished\n   RayJobs are too many for its CPU limit."
    assert names_cause(text, job_count=3000)
    assert not names_cause(text, job_count=300)
    assert not names_cause(text.replace("CPU", "memory"), job_count=3000)
