"""Made-up inputs and views of the sidecar."""
