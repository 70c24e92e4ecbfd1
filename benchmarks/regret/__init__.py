"""Follows the advice on drawn loads, and measures what it fixes, harms and promises."""
