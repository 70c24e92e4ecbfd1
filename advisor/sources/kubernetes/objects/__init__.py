"""What is read of objects and Events."""
