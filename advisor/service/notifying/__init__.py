"""Delivery of notices from the outbox to webhooks."""
