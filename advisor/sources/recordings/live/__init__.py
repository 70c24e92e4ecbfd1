"""The parts of a live observation, which `live_recording` puts together."""
