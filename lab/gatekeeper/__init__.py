"""Follows the advice from a quiet day through a burst, behind a real Gatekeeper."""
