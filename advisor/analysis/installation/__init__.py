"""Checks of an installation, from the operator to alerts and dashboards."""
