"""SQLite history of the advisor service."""
