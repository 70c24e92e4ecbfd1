"""The trial of an operator whose /metrics is too slow for its own liveness probe; lab/trials.md has the method."""
