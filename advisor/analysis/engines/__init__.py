"""Engines run many tasks: in this process, on the cores of this machine, or on Ray."""
