"""What stands from one analysis to the next: the hardest loads, the recommendation for them, and incidents."""
