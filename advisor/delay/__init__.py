"""The operator delay: what the operator owes, who is to blame for a wait, and when waits are an incident."""
