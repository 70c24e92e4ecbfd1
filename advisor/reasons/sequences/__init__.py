"""What only a sequence of statements shows: Pods that are replaced, and causes that are gone."""
