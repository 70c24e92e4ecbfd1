"""Requests as the metrics show them, and the delay of single loads."""
