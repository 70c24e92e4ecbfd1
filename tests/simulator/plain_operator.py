"""An operator defined only by its workers, reconcile time and client limiter."""

from dataclasses import dataclass
from typing import Any

from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.queueing.outcome import SUCCESS, ReconcileOutcome
from advisor.simulator.world.controller import SimulatedController
from fakes.simulator.parts import AGAIN, SECOND_NS, Parts, Steps


@dataclass(frozen=True)
class PlainOperator:
    """One controller with one kind of request.

    Attributes:
        reconcile_seconds: duration of a reconcile, including its calls but not the limiter wait.
        calls: sequential API calls per reconcile.
        call_seconds: duration of a call, without the limiter wait.
        qps: the limiter's rate; negative disables the limiter.
        passes: reconciles needed per item of a burst.
    """

    workers: int
    reconcile_seconds: float
    calls: int = 1
    call_seconds: float = 0.0
    qps: float = -1.0
    burst: int = 1
    passes: float = 1.0

    @classmethod
    def from_facts(cls, facts: dict[str, Any]) -> "PlainOperator":
        """Build an operator from the slowest controller in a facts file."""
        controller = max(
            facts["controllers"].values(), key=lambda controller: controller.get("reconcile_seconds_mean", 0.0)
        )
        client = facts.get("client", {})
        limited = client.get("limiter_wait_seconds_mean", 0.0)
        calls = round(controller.get("api_calls_per_reconcile", 0))
        calls_per_item = facts.get("demand", {}).get("api_calls_per_item")
        return cls(
            workers=controller["max_concurrent_reconciles"],
            reconcile_seconds=max(0.0, controller["reconcile_seconds_mean"] - calls * limited),
            calls=calls,
            call_seconds=max(0.0, client.get("request_seconds_mean", limited) - limited),
            qps=client.get("qps", -1.0),
            burst=client.get("burst", 1),
            passes=calls_per_item / calls if calls_per_item and calls else 1.0,
        )

    def drain_seconds(self, items: int) -> float:
        """Return the time to drain a burst; extra passes count as items."""
        parts, controller = self._build(SUCCESS)
        items = round(items * self.passes)
        for number in range(items):
            controller.wake(str(number))
        pace = self.reconcile_seconds / 2 or 0.01
        while controller.loop.metrics.reconcile_time.count < items:
            parts.run(pace)
        return parts.engine.now_ns / SECOND_NS

    def steady(self, seconds: float, *, keys: int = 0, every_seconds: float = 0.0) -> "Steady":
        """Measure the steady state with keys that requeue forever.

        Args:
            seconds: how long to measure, after a warm-up of half that time.
            keys: the number of keys; by default one per worker, which keeps all workers busy.
            every_seconds: time from the end of a key's reconcile to its next one.
        """
        again = ReconcileOutcome(requeue_after_ns=round(every_seconds * SECOND_NS)) if every_seconds else AGAIN
        parts, controller = self._build(again)
        number = keys or self.workers
        for key in range(number):
            controller.add_after(1 + round(every_seconds * SECOND_NS * key / number), str(key))
        parts.run(seconds / 2)
        before = _totals(parts, controller)
        parts.run(seconds)
        reconciles, calls, limited, busy = (
            after - start for after, start in zip(_totals(parts, controller), before, strict=True)
        )
        return Steady(reconciles / seconds, calls / seconds, limited / max(calls, 1.0), busy / seconds)

    def _build(self, outcome: ReconcileOutcome) -> tuple[Parts, SimulatedController]:
        settings = OperatorSettings(concurrency=self.workers, qps=self.qps, burst=self.burst)
        parts = Parts(settings, WorldParameters(request_seconds={"PUT": self.call_seconds}, server_work_seconds=0.0))
        request = parts.client.request("PUT", "Object")
        rest_ns = round(max(0.0, self.reconcile_seconds - self.calls * self.call_seconds) * SECOND_NS)

        def program(key: str) -> Steps:
            for _ in range(self.calls):
                yield request
            yield rest_ns
            return outcome

        return parts, parts.controller(program)


@dataclass(frozen=True)
class Steady:
    """Steady-state rates of finished reconciles and calls, and means.

    Attributes:
        limiter_wait_seconds: mean wait per call.
        busy_workers: mean number of busy workers.
    """

    reconciles_per_second: float
    calls_per_second: float
    limiter_wait_seconds: float
    busy_workers: float


def _totals(parts: Parts, controller: SimulatedController) -> tuple[float, float, float, float]:
    [request] = parts.client.requests
    metrics = controller.loop.metrics
    return (
        float(metrics.reconcile_time.count),
        float(request.counts.requests),
        request.counts.limiter_ns / SECOND_NS,
        metrics.reconcile_time.sum_ns / SECOND_NS,
    )
