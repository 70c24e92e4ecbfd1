"""The advice on a platform that changes between its rounds."""
