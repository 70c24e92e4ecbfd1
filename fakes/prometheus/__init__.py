"""A real Prometheus with made-up or recorded data."""
