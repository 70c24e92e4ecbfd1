"""Read-only tools for agents, and their MCP server. Only ``server`` and ``service_client`` need the SDK."""
