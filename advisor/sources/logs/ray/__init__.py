"""What Ray states in its logs and its status, and the resources that its groups offer."""
