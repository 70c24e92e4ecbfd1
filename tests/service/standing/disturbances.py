"""API servers for a story of the closed loop that are disturbed for a while, or that several clients share."""

from dataclasses import replace
from http import HTTPStatus
from random import Random

from advisor.simulator.queueing.types import to_ns
from benchmarks.regret.admission import WEBHOOK_NAME
from benchmarks.regret.closed_loop.api_server import ApiServer

SPELL_SECONDS = 90


def make_slow_server(since):
    """For `SPELL_SECONDS`, each write takes 1.8 s longer, however many are under way."""

    class SlowServer(ApiServer):
        def admit(self, now_ns, request):
            done_ns, status = super().admit(now_ns, request)
            if to_ns(since) <= now_ns < to_ns(since + SPELL_SECONDS) and request.kind != "Lease":
                done_ns += to_ns(1.8)
            return done_ns, status

    return SlowServer


def make_failing_server(since):
    """For `SPELL_SECONDS`, every Pod is refused immediately."""

    class FailingServer(ApiServer):
        def admit(self, now_ns, request):
            is_new_pod = (request.verb, request.kind) == ("POST", "Pod")
            if to_ns(since) <= now_ns < to_ns(since + SPELL_SECONDS) and is_new_pod:
                return now_ns, HTTPStatus.INTERNAL_SERVER_ERROR.value
            return super().admit(now_ns, request)

    return FailingServer


def make_refusing_server(since, until):
    """Between two times, 8% of the API requests get a 429, however few are under way."""
    random = Random(1)

    class RefusingServer(ApiServer):
        def admit(self, now_ns, request):
            if to_ns(since) <= now_ns < to_ns(until) and random.random() < 0.08:
                return now_ns, HTTPStatus.TOO_MANY_REQUESTS.value
            return super().admit(now_ns, request)

    return RefusingServer


def add_cold_calls(story, until):
    """Return a story whose webhook needs 2 s for each call until some time."""
    return replace(story, webhook=replace(story.webhook, seconds=2.0), later_webhook=(until, story.webhook))


def make_shared_servers(count, seed, other_calls_per_second):
    """The operator talks to the first of some servers, and each read reaches any of them.

    Other clients call the webhook at all of them, for objects that it judges in 20 ms.
    """
    random = Random(seed)

    class SharedServers(ApiServer):
        def format_metrics(self, seconds):
            index = random.randrange(count)
            own = super().format_metrics(seconds).decode().splitlines() if index == 0 else []
            totals = {series: float(value) for series, value in (line.rsplit(" ", 1) for line in own)}
            totals["process_start_time_seconds"] = 86_400.0 * (index + 1)
            webhook = f'name="{WEBHOOK_NAME}",type="validating",operation="CREATE",rejected="false"'
            for histogram, labels, per_second in (
                ("apiserver_request_duration_seconds", 'resource="leases",verb="PUT"', 2.0),
                ("apiserver_admission_webhook_admission_duration_seconds", webhook, other_calls_per_second / count),
            ):
                for suffix, increase in (("count", 1.0), ("sum", 0.02)):
                    series = f"{histogram}_{suffix}{{{labels}}}"
                    totals[series] = totals.get(series, 0.0) + increase * int(per_second * seconds)
            return "".join(f"{series} {total}\n" for series, total in sorted(totals.items())).encode()

    return SharedServers
