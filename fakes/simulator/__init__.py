"""Independent models to compare the simulator with."""
