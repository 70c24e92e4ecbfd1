"""Measures advice by its regret: how much longer users wait with it than with the best settings."""
