"""A real node, on which real Ray runs."""
