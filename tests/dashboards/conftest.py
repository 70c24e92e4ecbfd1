"""The Prometheus fixtures for panel queries."""

from tests.prometheusserver.fixtures import prometheus_tool, system_prometheus_of

__all__ = ["prometheus_tool", "system_prometheus_of"]
