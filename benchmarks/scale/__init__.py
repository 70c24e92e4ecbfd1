"""The watcher and the service at the sizes of KubeRay's own benchmarks."""
