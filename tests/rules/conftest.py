"""The Prometheus fixtures for replaying rules."""

from tests.prometheusserver.fixtures import prometheus_of, prometheus_tool, system_prometheus_of

__all__ = ["prometheus_of", "prometheus_tool", "system_prometheus_of"]
