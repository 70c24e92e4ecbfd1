"""Controllers of `advisor.simulator.queueing` in real time: threads, a clock, and their metrics for Prometheus."""
