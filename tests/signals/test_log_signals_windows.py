from typing import Final

import pytest

from advisor.model.inputs.source_data import Subject
from advisor.model.inputs.work import Key
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.model.signals import KeyLoad, NamespaceLoad
from advisor.signals.objects.log_signals import log_signals
from advisor.signals.work.history import KeyTotals, key_loads, namespace_loads
from tests.messages import Mentions
from tests.signals.builders import digest, reasons, record, values

WINDOW: Final = Window(0, 100)


def key(name: str, namespace: str = "team") -> Key:
    return Key("raycluster", namespace, name)


class TestLogSignals:
    def test_every_signal_has_the_value_computed_by_hand(self) -> None:
        found = log_signals(
            digest(
                record(10, Subject.THROTTLED, delay_seconds=1.5, detail="https://h/api/v1/namespaces/team/pods"),
                record(20, Subject.THROTTLED, delay_seconds=3.5, detail="https://h/api/v1/namespaces/team/pods"),
                record(25, Subject.THROTTLED, delay_seconds=1.1, detail="https://h/apis/ray.io/v1/rayclusters"),
                record(120, Subject.THROTTLED, "z", delay_seconds=9.0, detail="https://h/apis/ray.io/v1/rayjobs"),
                record(30, Subject.EXPECTATION, "b", detail="gpu"),
                record(65, name="b", reconcile_id="2"),
                record(80, Subject.EXPECTATION, "c", detail="gpu"),
                record(90, name="c", reconcile_id="2"),
                record(91, Subject.ERROR, "d", detail="deleted 3 worker Pods based on ScaleStrategy, requeueing"),
                record(92, Subject.ERROR, "e", detail="quota exceeded"),
                record(93, Subject.ERROR, "f", detail="quota exceeded"),
                record(94, Subject.CONFLICT, "g", detail="the object has been modified"),
                record(75, Subject.LEADER_LOST, ""),
                record(95, Subject.LEADER_LOST, ""),
                record(95.01, Subject.LEADER_LOST, ""),
            ),
            WINDOW,
        )
        assert values(found) == {
            "throttle_lines": 3.0,
            "throttle_wait_seconds_peak": 3.5,
            "blocked_groups": 1.0,
            "blocked_seconds_peak": 35.0,
            "control_flow_errors": 1.0,
            "conflicts": 1.0,
            "lease_losses": 2.0,
        }
        assert (found.throttled_kind, found.commonest_error) == ("pods", "quota exceeded")
        assert found.longest_blocked_group == Mentions("gpu of RayCluster ... /b")

    def test_throttling_line_count_is_a_lower_bound(self) -> None:
        """At most one such line is written in ten seconds."""
        found = log_signals(digest(record(10, Subject.THROTTLED, delay_seconds=1.5)), WINDOW)
        assert found.throttle_lines == Signal(
            unit=Unit.COUNT,
            value=1.0,
            quality=Quality.LOWER_BOUND,
            window=WINDOW,
            origin="client-side throttling lines [operator log]",
        )

    def test_without_a_log_all_is_missing(self) -> None:
        found = log_signals(digest(), WINDOW)
        assert list(set(reasons(found).values())) == [Mentions("no operator log")]
        assert [name for name, value in values(found).items() if value is not None] == []
        assert (found.throttled_kind, found.commonest_error) == ("", "")

    def test_window_before_the_log_is_unknown(self) -> None:
        late = digest(record(WINDOW.end + 1.0))
        assert list(set(reasons(log_signals(late, WINDOW)).values())) == [Mentions("log begins after")]
        early = digest(record(WINDOW.start - 1.0))
        assert log_signals(early, WINDOW).throttle_lines.value == 0.0

    def test_quiet_log_gives_zero_counts_and_unknown_peaks(self) -> None:
        found = log_signals(digest(record(10)), WINDOW)
        assert values(found) == {
            "throttle_lines": 0.0,
            "throttle_wait_seconds_peak": None,
            "blocked_groups": 0.0,
            "blocked_seconds_peak": None,
            "control_flow_errors": 0.0,
            "conflicts": 0.0,
            "lease_losses": 0.0,
        }
        assert reasons(found) == {
            "throttle_wait_seconds_peak": Mentions("no throttling line ... 1 s"),
            "blocked_seconds_peak": "no group was skipped",
        }

    @pytest.mark.parametrize(
        ("url", "kind"),
        [
            ("https://h/api/v1/namespaces/team/pods", "pods"),
            ("https://h/api/v1/namespaces/team/pods/a-head", "pods"),
            ("https://h/apis/ray.io/v1/namespaces/team/rayclusters/a/status", "rayclusters"),
            ("https://h/apis/coordination.k8s.io/v1/leases", "leases"),
            ("https://h/version", ""),
            ("", ""),
        ],
    )
    def test_throttled_kind_is_read_from_the_request_url(self, url: str, kind: str) -> None:
        found = log_signals(digest(record(10, Subject.THROTTLED, delay_seconds=1.5, detail=url)), WINDOW)
        assert found.throttled_kind == kind


class TestKeyLoads:
    TOTALS: Final = {
        key("b"): KeyTotals(reconciles=1, busy_seconds=1.0),
        key("a"): KeyTotals(reconciles=2, busy_seconds=1.0),
        key("c"): KeyTotals(reconciles=1, busy_seconds=6.0, errors=1, conflicts=1, pods_created=7),
        key("a", "other"): KeyTotals(reconciles=1, busy_seconds=2.0, errors=1, pods_created=1),
    }

    def test_key_loads_are_sorted_by_busy_time_and_limited(self) -> None:
        assert key_loads(self.TOTALS, 3) == (
            KeyLoad(
                controller="raycluster",
                namespace="team",
                name="c",
                reconciles=1,
                busy_seconds=6.0,
                busy_share=0.6,
                errors=1,
                conflicts=1,
                pods_created=7,
            ),
            KeyLoad(
                controller="raycluster",
                namespace="other",
                name="a",
                reconciles=1,
                busy_seconds=2.0,
                busy_share=0.2,
                errors=1,
                conflicts=0,
                pods_created=1,
            ),
            KeyLoad(
                controller="raycluster",
                namespace="team",
                name="a",
                reconciles=2,
                busy_seconds=1.0,
                busy_share=0.1,
                errors=0,
                conflicts=0,
                pods_created=0,
            ),
        )

    def test_namespace_loads_sum_their_keys(self) -> None:
        assert namespace_loads(self.TOTALS) == (
            NamespaceLoad(namespace="team", reconciles=4, busy_share=0.8, errors=1, pods_created=7),
            NamespaceLoad(namespace="other", reconciles=1, busy_share=0.2, errors=1, pods_created=1),
        )

    def test_without_busy_time_no_key_has_a_share(self) -> None:
        totals = {key("a"): KeyTotals(reconciles=1)}
        assert [load.busy_share for load in key_loads(totals, 5)] == [0.0]
        assert [load.busy_share for load in namespace_loads(totals)] == [0.0]

    def test_no_keys_give_no_loads(self) -> None:
        assert (key_loads({}, 5), namespace_loads({})) == ((), ())
