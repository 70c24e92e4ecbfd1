"""Samples as curves: counters without resets, processes and chart intervals."""
