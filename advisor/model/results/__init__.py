"""Results of the commands other than ``analyze``; each is a JSON contract."""
