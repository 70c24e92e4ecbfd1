"""Opens a source and loads it as an observation."""
