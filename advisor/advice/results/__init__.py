"""From chosen values to their reasons, predictions and recommendation."""
