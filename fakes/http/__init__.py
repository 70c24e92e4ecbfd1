"""HTTP servers on loopback, and their certificates."""
