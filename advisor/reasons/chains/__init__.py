"""Follows the start of a Ray object link by link, and finds the link that blocks."""
