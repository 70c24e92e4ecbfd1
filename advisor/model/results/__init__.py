"""Results of the commands beside ``analyze``; each is a JSON contract."""
