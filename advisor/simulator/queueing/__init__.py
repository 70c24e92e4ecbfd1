"""Models of controller-runtime's queues, rate limiters and controller loop."""
