"""Shifts with a load that comes again."""
