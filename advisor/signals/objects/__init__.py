"""What happened to RayClusters and Pods, and what holds them up."""
