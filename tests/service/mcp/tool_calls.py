"""Calls an MCP tool of the service with one plain HTTP request, without the SDK's client."""


def call(world, tool, **arguments):
    """Call a tool, and return the text of its answer."""
    body = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}}
    response = world.client().post("/mcp", json=body, headers={"Accept": "application/json"})
    return response.json["result"]["content"][0]["text"]
