"""Reads the operator's log."""
