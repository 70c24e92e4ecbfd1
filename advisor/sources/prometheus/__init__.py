"""Source for Prometheus, Thanos, Mimir, Cortex and VictoriaMetrics.

This file imports nothing: requests is slow to import, and commands without a store do not need it.
"""
