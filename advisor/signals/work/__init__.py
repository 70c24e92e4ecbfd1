"""What the workers of each controller spent their time on, by key and purpose."""
