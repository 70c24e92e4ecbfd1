"""Text as it arrives: streams, encodings, times and strict YAML."""
