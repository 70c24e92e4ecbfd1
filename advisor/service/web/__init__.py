"""Pages, API and metrics of the service."""
