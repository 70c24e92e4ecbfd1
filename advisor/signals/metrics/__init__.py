"""Signals from the operator's metrics."""
