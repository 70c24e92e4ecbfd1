"""A real control plane and real KubeRay releases on loopback; see README.md."""
