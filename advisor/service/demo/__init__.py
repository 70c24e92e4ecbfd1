"""The demo: simulated operators with faults, for the service to watch."""
