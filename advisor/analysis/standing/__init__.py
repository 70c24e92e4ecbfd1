"""What stands from one analysis to the next: the hardest loads with their recommendation, and incidents."""
