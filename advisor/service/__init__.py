"""The advisor service: its history, schedule, pages, tools for agents and demo."""
