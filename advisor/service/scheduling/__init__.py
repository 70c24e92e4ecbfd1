"""Schedule and execution of analyses."""
