"""Made-up answers of an operator, and the times at which the pacer would ask for them."""

from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.metrics.pacing import PacingRules, ScrapeAttempt, ScrapePacer

SMALL_PAGE_BYTES = 60_000
# On a real node, an idle operator with 100m answers in about 24 ms. With 1,500 RayJobs it needs 70 ms of CPU for that.
IDLE_SECONDS, SLOW_SECONDS, SLOW_CPU_SECONDS = 0.024, 0.65, 0.07


def make_answer(began, seconds, size_bytes=SMALL_PAGE_BYTES, process_cpu_seconds=None):
    samples = [] if process_cpu_seconds is None else [Sample("process_cpu_seconds_total", (), process_cpu_seconds)]
    exposition = Exposition(samples, {}, 0, ended=True)
    return ScrapeAttempt(began=began, seconds=seconds, exposition=exposition, size_bytes=size_bytes)


def list_scrape_times(plan, durations):
    """Return when an observation scrapes an operator that answers after some durations; the last one repeats."""
    pacer, tick, times = ScrapePacer(PacingRules.starting_at(plan.interval)), 0, []
    while tick is not None:
        seconds = durations[min(len(times), len(durations) - 1)]
        times.append(tick * plan.interval)
        pacer.charge(make_answer(times[-1], seconds))
        tick = plan.find_next_tick(tick, pacer)
    return times
