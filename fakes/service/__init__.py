"""The service with a made-up history, or in virtual time."""
