"""Signals from figures that are stated instead of measured."""
