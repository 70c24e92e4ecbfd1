"""Input of an analysis: samples, facts, settings and the load to repeat."""
