"""Writes advised settings into the YAML files that install a KubeRay operator."""
