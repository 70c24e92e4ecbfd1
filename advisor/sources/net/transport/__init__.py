"""What `HttpClient` adds to urllib3: a deadline for the whole request, and an abort from any thread."""
