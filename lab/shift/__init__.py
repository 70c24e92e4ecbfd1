"""Drawn hours of a platform, and the scores of what the product said in them."""
