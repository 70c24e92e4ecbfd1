"""Readers of kubectl's output: tables, Events, `describe`, YAML and JSON."""
