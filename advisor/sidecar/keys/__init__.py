"""What is known of each key: readiness, load and reasons."""
