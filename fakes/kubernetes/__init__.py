"""A fake API server, its objects and its metrics."""
