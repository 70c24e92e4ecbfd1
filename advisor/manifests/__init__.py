"""Edits the files that install a KubeRay operator: its settings, and the sidecar."""
