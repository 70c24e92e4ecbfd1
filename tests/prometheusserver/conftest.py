"""The Prometheus fixtures, for this folder's own tests."""

from tests.prometheusserver.fixtures import prometheus_of, prometheus_tool, system_prometheus_of

__all__ = ["prometheus_of", "prometheus_tool", "system_prometheus_of"]
