"""Releases of KubeRay's chart, as each tool that installs it describes them."""
