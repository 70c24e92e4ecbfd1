"""Lets the real operator show which steps it owed."""
