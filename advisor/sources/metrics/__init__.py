"""Samples: their readers and writers, scraping, and the server of a simulated operator."""
