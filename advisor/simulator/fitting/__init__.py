"""Fits the simulator to measurements of a real operator."""
