"""Requests to a store: authentication, TLS, limits and failures."""
