"""Compares reports with each other, with predictions and with allowed ranges."""
