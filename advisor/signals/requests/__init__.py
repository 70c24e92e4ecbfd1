"""The operator delay: how long requests wait for the operator, and when that misses the objective."""
