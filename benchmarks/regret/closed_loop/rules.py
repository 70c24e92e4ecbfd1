"""The policy that needs no advisor."""

from dataclasses import replace

from benchmarks.regret.closed_loop.run import SAMPLE_SECONDS, Run, Trace
from benchmarks.regret.closed_loop.stories import Story


def follow_rule_of_thumb(story: Story, rollout_seconds: float) -> Trace:
    """Roll out ten workers, one core, and at least KubeRay's default QPS and burst. Then change nothing more."""
    start = story.settings
    thumb = replace(start, concurrency=10, cpu_limit_cores=1.0, qps=max(100.0, start.qps), burst=max(200, start.burst))
    run = Run(story, start if rollout_seconds else thumb)
    while not run.is_over:
        if run.now >= rollout_seconds and run.settings != thumb:
            run.roll_out(thumb)
        run.advance(SAMPLE_SECONDS)
    return run.make_trace()
