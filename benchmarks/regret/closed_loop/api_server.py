"""The API server of a story: its admission, and the series by which a watcher learns about that.

A write first needs a seat of the priority level, if the story has one. It keeps that seat while the webhook judges it.
Names and labels are those of kubernetes/apiserver, in pkg/admission/metrics and pkg/util/flowcontrol/metrics.
"""

from collections import defaultdict
from heapq import heappop, heappush
from http import HTTPStatus
from typing import Final

from advisor.model.webhooks import PodWebhook
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND, to_ns
from advisor.simulator.world.api_client import Request, Status
from advisor.sources.metrics.exposition_parser import Sample
from advisor.sources.metrics.webhook_samples import list_webhook_samples
from benchmarks.regret.admission import WEBHOOK_NAME, AdmissionQueue
from benchmarks.regret.closed_loop.stories import Story

LEVEL_NAME: Final = "third-party"
_OWN_LEVEL: Final = f'flow_schema="{LEVEL_NAME}",priority_level="{LEVEL_NAME}"'
_DEFAULT_LEVEL: Final = 'flow_schema="service-accounts",priority_level="workload-low"'
_WEBHOOK: Final = f'name="{WEBHOOK_NAME}",type="validating"'
_LEVEL_WAIT: Final = "apiserver_flowcontrol_request_wait_duration_seconds"


class ApiServer:
    """Admits the operator's writes. It keeps its series only if it `is_scraped`."""

    def __init__(self, story: Story, *, is_scraped: bool) -> None:
        self._story = story
        self._is_scraped = is_scraped
        self._webhooks = {webhook: AdmissionQueue(webhook) for webhook in story.webhooks}
        self._level = None if story.level is None else AdmissionQueue(story.level)
        self._totals = defaultdict[str, float](float)
        # A heap of time, series and increase: a call is counted only when it has ended.
        self._increases: list[tuple[int, str, float]] = []
        self.unchecked_pods = 0
        self.rejections = 0

    @property
    def timeouts(self) -> int:
        """The writes that queued at the webhook until its timeout. Events and random hangs do not count."""
        return sum(queue.failures for queue in self._webhooks.values())

    def admit(self, now_ns: int, request: Request) -> tuple[int, int]:
        """Return the time and the status of a request's response."""

        def execute(seated_ns: int, _request: Request) -> tuple[int, int]:
            level = _DEFAULT_LEVEL if self._level is None else _OWN_LEVEL
            self._observe(_LEVEL_WAIT, f'execute="true",{level}', now_ns, seated_ns)
            return self._call_webhook(seated_ns, request)

        if self._level is None:
            done_ns, status = execute(now_ns, request)
        else:
            done_ns, status = self._level.admit(now_ns, request, execute)
        labels = f'resource="{request.kind.lower()}s",verb="{request.verb}"'
        self._add(f'apiserver_request_total{{code="{status}",{labels}}}', done_ns)
        if status == Status.TOO_MANY_REQUESTS:
            self.rejections += 1
            self._observe(_LEVEL_WAIT, f'execute="false",{_OWN_LEVEL}', now_ns, now_ns)
            self._add(f'apiserver_flowcontrol_rejected_requests_total{{{_OWN_LEVEL},reason="queue-full"}}', now_ns)
        else:
            received_ns = now_ns - to_ns(self._story.write_seconds)  # the simulator lets the write's time pass first
            self._observe("apiserver_request_duration_seconds", labels, received_ns, done_ns)
        return done_ns, status

    def format_metrics(self, seconds: float) -> bytes:
        """Return the text of ``/metrics`` at a time. As on a real server, a series appears with its first increase."""
        now_ns = to_ns(seconds)
        while self._increases and self._increases[0][0] <= now_ns:
            _, series, increase = heappop(self._increases)
            self._totals[series] += increase
        lines = [f"{series} {total}\n" for series, total in sorted(self._totals.items())]
        return "".join([*lines, "process_start_time_seconds 1\n"]).encode()

    def list_configuration_samples(self, seconds: float) -> list[Sample]:
        """Return what a watcher makes of the webhook configurations."""
        if not self._story.can_list_webhooks:
            return []
        webhook = self._story.get_webhook(seconds)
        configured = PodWebhook(
            name=WEBHOOK_NAME,
            is_mutating=False,
            timeout_seconds=webhook.timeout_seconds,
            is_failing_open=webhook.is_failing_open,
            is_called_for_events=webhook.is_for_every_write,
        )
        return list(list_webhook_samples([configured]))

    def _call_webhook(self, now_ns: int, request: Request) -> tuple[int, int]:
        webhook = self._story.get_webhook(now_ns / NANOSECONDS_PER_SECOND)
        if not webhook.is_called_for(request):
            return now_ns, Status.OK
        queue = self._webhooks[webhook]
        earlier_skips = queue.skips
        done_ns, status = queue.admit(now_ns, request)
        is_skipped = queue.skips > earlier_skips
        is_rejected = status != Status.OK

        operation = "CREATE" if request.verb == "POST" else "UPDATE"
        labels = f'{_WEBHOOK},operation="{operation}",rejected="{str(is_rejected).lower()}"'
        code = HTTPStatus.SERVICE_UNAVAILABLE if is_skipped or is_rejected else HTTPStatus.OK
        self._observe("apiserver_admission_webhook_admission_duration_seconds", labels, now_ns, done_ns)
        self._add(f'apiserver_admission_webhook_request_total{{code="{code.value}",{labels}}}', done_ns)
        if is_rejected:
            error = f'error_type="calling_webhook_error",operation="{operation}",rejection_code="{code.value}"'
            self._add(f"apiserver_admission_webhook_rejection_count{{{_WEBHOOK},{error}}}", done_ns)
        if is_skipped:
            self._add(f"apiserver_admission_webhook_fail_open_count{{{_WEBHOOK}}}", done_ns)
            if (request.verb, request.kind) == ("POST", "Pod"):
                self.unchecked_pods += 1
        return done_ns, status

    def _observe(self, histogram: str, labels: str, since_ns: int, until_ns: int) -> None:
        self._add(f"{histogram}_sum{{{labels}}}", until_ns, (until_ns - since_ns) / NANOSECONDS_PER_SECOND)
        self._add(f"{histogram}_count{{{labels}}}", until_ns)

    def _add(self, series: str, time_ns: int, increase: float = 1.0) -> None:
        if self._is_scraped:
            heappush(self._increases, (time_ns, series, increase))
