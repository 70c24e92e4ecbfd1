"""Readers of text: streams, encodings, times and strict YAML."""
