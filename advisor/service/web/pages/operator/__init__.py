"""The pages of one operator: overview, incidents, advisory, queues and reports."""
