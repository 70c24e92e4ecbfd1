"""The closed loop: the service runs during a backlog, and an engineer applies what it recommends."""
