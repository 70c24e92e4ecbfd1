"""Decoding of objects and Events."""
