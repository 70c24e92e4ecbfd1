"""When loops explain a hot object, or an incident whose middle is at 155 s."""

from msgspec.structs import replace

from advisor.diagnosis.causes.loops import add_loop_to_hot_key, find_delaying_loop
from advisor.model.finding import FindingCode
from advisor.model.reason import ReasonKind
from tests.diagnosis.builders import a_finding
from tests.diagnosis.incident_cases import ONGOING, OVER, stated
from tests.diagnosis.rules.reasons import loop
from tests.diagnosis.rules.tables import table

BUSY = a_finding(FindingCode.WORKERS_SATURATED)


def looping(*loops, **changed):
    return stated(ReasonKind.EVICTED, loops=loops, **changed)


@table(
    "reason, incident, is_cause",
    {
        "half": (looping(loop(busy_share=0.5)), OVER, True),
        "less than half": (looping(loop(busy_share=0.49, request_share=0.9)), OVER, False),
        "share of requests": (looping(loop(busy_share=None, request_share=0.6)), OVER, True),
        "unknown share": (looping(loop(busy_share=None)), OVER, False),
        "two objects": (looping(loop(busy_share=0.3), loop("b", busy_share=0.3)), OVER, True),
        "one object twice": (looping(loop(), loop(busy_share=0.3)), OVER, False),
        "only in the middle": (looping(loop(since=155.0, last=155.0)), OVER, True),
        "ended before": (looping(loop(last=154.0)), OVER, False),
        "began after": (looping(loop(since=156.0)), OVER, False),
        "both ongoing": (looping(loop(since=156.0)), ONGOING, True),
        "failure over": (looping(loop(since=156.0), is_ongoing=False), ONGOING, False),
    },
)
def test_loops_delay_others_from_half_of_the_work_in_the_middle(reason, incident, is_cause):
    assert (find_delaying_loop(incident, BUSY, [reason], 0.5) is reason) is is_cause


@table(
    "cause, index",
    {
        "busy workers": (BUSY, 1),
        "slow server": (a_finding(FindingCode.API_SERVER_SLOW), None),
        "no cause": (None, None),
    },
)
def test_costliest_loop_is_the_cause_only_of_overload(cause, index):
    reasons = [looping(loop(busy_share=0.2)), looping(loop("b", busy_share=0.4))]
    assert find_delaying_loop(OVER, cause, reasons, 0.5) is (index and reasons[index])


@table(
    "code, subject, next_steps",
    {
        "own loop": (FindingCode.HOT_KEY, "team/b", ("fix b", "")),
        "other object": (FindingCode.HOT_KEY, "team/c", ()),
        "other finding": (FindingCode.CACHE_LAG, "team/b", ()),
    },
)
def test_hot_key_gets_the_fix_of_its_own_loop(code, subject, next_steps):
    reasons = [looping(loop(), fix="fix a"), looping(loop("b"), fix="fix b")]
    assert add_loop_to_hot_key(replace(a_finding(code), subject=subject), reasons).next_steps == next_steps
