"""Readers of the YAML files that users write."""
