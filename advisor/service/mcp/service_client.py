"""Passes tool calls on to a running service."""

from collections.abc import Mapping

import anyio
import httpx2
from mcp import Client, MCPError, types
from mcp.client.streamable_http import streamable_http_client

from advisor.service.mcp.answer_text import DATA_NOTICE, MESSAGE_BYTES, quote
from advisor.service.mcp.operators import WAIT_SECONDS, ToolCallError
from advisor.sources.net.endpoint import ScrapeAccess, ScrapeFailedError


def call_service(url: str, access: ScrapeAccess, name: str, arguments: Mapping[str, object]) -> str:
    """Return the answer of the service's MCP endpoint; a ToolCallError if there is none."""
    try:
        result = anyio.run(_call, url, access, name, arguments)
    except* (httpx2.HTTPError, MCPError, ScrapeFailedError) as errors:
        error: Exception = errors
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        raise ToolCallError(
            f"the service gives no answer: {quote(str(error) or type(error).__name__, MESSAGE_BYTES)}",
            hint="ask the user to check --service and --bearer-token-file",
        ) from errors
    text = "".join(block.text for block in result.content if isinstance(block, types.TextContent))
    if result.is_error:
        raise ToolCallError(text.removeprefix(DATA_NOTICE).strip())
    return text


async def _call(url: str, access: ScrapeAccess, name: str, arguments: Mapping[str, object]) -> types.CallToolResult:
    async with (
        httpx2.AsyncClient(
            headers=access.all_headers(),
            verify=access.load_tls() or True,
            timeout=2 * WAIT_SECONDS,
            event_hooks={"response": [_check_status]},
        ) as http,
        Client(streamable_http_client(url, http_client=http)) as client,
    ):
        return await client.call_tool(name, dict(arguments))


async def _check_status(response: httpx2.Response) -> None:
    """Raise with the service's reason, which the SDK would drop."""
    if response.is_error:
        await response.aread()
        is_page = response.headers.get("Content-Type", "").startswith("text/html")
        reason = "a web page answered; give the address of the service without a page" if is_page else response.text
        raise httpx2.HTTPError(f"status {response.status_code}: {reason}")
