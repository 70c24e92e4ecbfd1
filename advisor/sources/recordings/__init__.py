"""Recordings: reading, writing and pseudonyms."""
