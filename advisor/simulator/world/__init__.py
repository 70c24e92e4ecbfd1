"""The simulated operator and its cluster."""
