"""Compares the answer of quiet minutes with real bursts."""
