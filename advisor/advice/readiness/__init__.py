"""What an operator can take, and the settings that prepare it for a burst which has not come yet."""
