import dataclasses

from advisor.diagnosis.candidates import EVEN, Candidate, Support
from advisor.diagnosis.findings.insufficient_data import describe_unexplained_delay, undecided
from advisor.model.finding import FindingCode
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    case,
    examine,
    must_find,
    process,
    saturated,
    unknown_controller,
)
from tests.diagnosis.findings.asking import (
    CRITICAL,
    INFO,
    WARNING,
    facts,
    table,
)

CODE = FindingCode.INSUFFICIENT_DATA


def _cause(code, support=Support.FIGURE):
    return Candidate(code, EVEN, "it may be", (), support)


CPU = _cause(FindingCode.CPU_LIMITED)
ERRORS = _cause(FindingCode.ERROR_RETRIES)
RESTARTS = _cause(FindingCode.OPERATOR_FAILS)
HEALTHY = _cause(FindingCode.HEALTHY)
SETTING = _cause(FindingCode.CLIENT_THROTTLED, Support.SETTING)


@table(
    "episode, fact",
    facts_file=(facts(NO_CONTROLLERS), "input"),
    samples=(case(NO_CONTROLLERS), "series"),
    three_scrapes=(case(scrapes=3), "3 scrapes"),
)
def test_too_little_data_refuses_advice_with_its_reason(episode, fact):
    finding = must_find(CODE, episode)
    assert finding.refuses
    assert fact in finding.evidence[0].text


def test_hidden_operator_refuses_advice_also_for_a_delay():
    episode = dataclasses.replace(case(), is_operator_hidden=True)
    finding = examine(CODE, episode)
    assert finding.refuses
    assert describe_unexplained_delay(episode, [CPU], [CPU]) == finding


@table(
    "episode, causes, severity, title",
    no_sign=(facts(), [SETTING, HEALTHY], INFO, "No figure"),
    sign_in_facts=(facts(), [CPU], WARNING, "not proven"),
    two_signs=(facts(), [CPU, SETTING], WARNING, "More than one"),
    delay_without_sign=(case(saturated()), [], CRITICAL, "not proven"),
    short_waits_in_samples=(case(), [CPU], INFO, "not proven"),
    short_waits_but_failures=(case(), [ERRORS], WARNING, "not proven"),
    short_waits_but_restarts=(case(process(restarts=3.0)), [RESTARTS], WARNING, "restarts"),
    restarts_and_delay=(case(saturated()), [RESTARTS], CRITICAL, "not proven"),
)
def test_open_causes_are_a_warning_only_if_they_may_do_harm(episode, causes, severity, title):
    finding = undecided(episode, causes, causes)
    assert (finding.severity, finding.refuses) == (severity, True)
    assert title in finding.title


@table(
    "causes, in_summary, in_evidence",
    four_causes=([CPU, ERRORS, SETTING, HEALTHY], [CPU, ERRORS], [CPU, ERRORS, SETTING]),
    only_settings=([HEALTHY, SETTING], [SETTING], [SETTING]),
)
def test_summary_names_two_causes_and_evidence_three(causes, in_summary, in_evidence):
    finding = undecided(facts(), causes, causes)
    labels = [line.text.partition(":")[0] for line in finding.evidence]
    assert [cause for cause in causes if cause.code.value in finding.summary] == in_summary
    assert [cause for cause in causes if cause.code.value in labels] == in_evidence


def test_delay_is_not_explained_by_health_or_by_the_third_cause():
    causes = [HEALTHY, CPU, ERRORS]
    summary = describe_unexplained_delay(case(), causes, causes).summary
    assert [cause for cause in causes if cause.code.value in summary] == [CPU]


def test_evidence_has_only_the_known_figures():
    finding = undecided(facts(unknown_controller(depth_mean=7.0, error_ratio=0.1)), [], [])
    assert [line.value for line in finding.evidence] == [7, 0.1]


def test_evidence_has_no_figure_without_a_controller():
    assert undecided(facts(NO_CONTROLLERS), [], []).evidence == ()


@table(
    "is_supported, figure", supported=(True, "process.cpu_throttled_ratio"), only_possible=(False, "process.oom_kills")
)
def test_questions_are_about_supported_causes_before_possible_ones(is_supported, figure):
    cpu = dataclasses.replace(CPU, figures=("process.cpu_throttled_ratio",))
    restarts = dataclasses.replace(RESTARTS, figures=("process.oom_kills",))
    finding = undecided(facts(), [cpu] if is_supported else [], [restarts])
    (step,) = finding.next_steps
    assert figure in step
    assert "anything else" not in finding.evidence[-1].text
