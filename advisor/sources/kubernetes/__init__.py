"""Reads lists, watches and Pod logs from a Kubernetes cluster, and never writes."""
