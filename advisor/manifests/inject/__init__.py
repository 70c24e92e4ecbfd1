"""Adds the sidecar to a KubeRay operator's manifest, and removes it again."""
