"""Provokes known bugs of KubeRay."""
