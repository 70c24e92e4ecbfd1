"""Commands that read an operator or its objects."""
