"""Reconstructs the operator's queues from its log and its objects."""
