"""Follows the advice on drawn loads, and measures what it mends, harms and promises."""
