"""Readers of the operator's log."""
