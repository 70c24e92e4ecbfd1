"""Shifts that provoke KubeRay's loops."""
