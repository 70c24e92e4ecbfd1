"""Notices: what needs one, the outbox, and delivery to webhooks."""
