"""Loads: what the advice keeps of each, and how it goes with other settings."""
