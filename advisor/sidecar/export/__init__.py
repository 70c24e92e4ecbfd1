"""What the sidecar serves: metrics, health and a recording."""
