"""Reads the objects of an installation, and of the monitoring around it."""
