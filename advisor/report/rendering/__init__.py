"""Documents as text, Markdown and HTML, and results as JSON."""
