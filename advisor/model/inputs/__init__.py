"""What an analysis starts from: samples, facts, settings and the load to repeat."""
