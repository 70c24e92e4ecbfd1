"""The series that the advisor reads, and what each means."""
