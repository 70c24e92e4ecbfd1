"""What only a sequence of statements shows: loops and their drivers, and causes that are gone."""
