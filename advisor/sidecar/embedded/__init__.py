"""The sidecar's own read-only operator."""
