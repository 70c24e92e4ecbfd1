"""What the service knows of its operators, now and over time."""
