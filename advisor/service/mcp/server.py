"""The MCP server on the official SDK, over standard streams or streamable HTTP."""

import inspect
from collections.abc import Callable, Iterable, Mapping
from typing import Final

import anyio
import httpx2
import msgspec
from mcp import MCPError, types
from mcp.server import Server
from mcp.server.stdio import stdio_server
from mcp.server.streamable_http_manager import StreamableHTTPSessionManager

from advisor import __version__
from advisor.service.background import run_in_background
from advisor.service.mcp.answer_text import DATA_NOTICE, join_answer
from advisor.service.mcp.operators import ToolCallError
from advisor.service.mcp.resources import RESOURCES
from advisor.service.mcp.tools import TOOLS

CallTool = Callable[[str, Mapping[str, object]], str]
"""Answers a call by the tool's name and arguments, or raises a ToolCallError. It may block."""

_INSTRUCTIONS: Final = (
    "Finds why a KubeRay operator is slow, and what to set. Call diagnose first. Pass figures on with their intervals. "
    "If an answer has candidates, ask the user for the figures under ask; do not guess a cause or a setting. "
    f"The tools only read. Never apply a change unless the user asks for it. {DATA_NOTICE}"
)
_READ_ONLY: Final = types.ToolAnnotations(
    read_only_hint=True, destructive_hint=False, idempotent_hint=True, open_world_hint=False
)
_MARKDOWN: Final = "text/markdown"


def create_server(call: CallTool) -> Server:
    """Create a server with all tools and resources."""

    async def call_tool(_: object, request: types.CallToolRequestParams) -> types.CallToolResult:
        try:
            text = await anyio.to_thread.run_sync(call, request.name, request.arguments or {}, abandon_on_cancel=True)
        except ToolCallError as error:
            return types.CallToolResult(content=[types.TextContent(text=join_answer([[str(error)]]))], is_error=True)
        return types.CallToolResult(content=[types.TextContent(text=text)])

    return Server(
        "kuberay-advisor",
        version=__version__,
        instructions=_INSTRUCTIONS,
        on_list_tools=_list_tools,
        on_call_tool=call_tool,
        on_list_resources=_list_resources,
        on_read_resource=_read_resource,
    )


async def _list_tools(*_: object) -> types.ListToolsResult:
    _references, schemas = msgspec.json.schema_components(TOOLS.values())
    tools = []
    for name, tool in TOOLS.items():
        schema = {key: value for key, value in schemas[tool.__name__].items() if key not in ("title", "description")}
        tools.append(
            types.Tool(name=name, description=inspect.getdoc(tool), input_schema=schema, annotations=_READ_ONLY)
        )
    return types.ListToolsResult(tools=tools)


async def _list_resources(*_: object) -> types.ListResourcesResult:
    return types.ListResourcesResult(
        resources=[
            types.Resource(uri=uri, name=resource.name, title=resource.title, mime_type=_MARKDOWN)
            for uri, resource in RESOURCES.items()
        ]
    )


async def _read_resource(_: object, request: types.ReadResourceRequestParams) -> types.ReadResourceResult:
    if request.uri not in RESOURCES:
        raise MCPError(types.INVALID_PARAMS, "there is no such resource; resources/list has all")
    content = types.TextResourceContents(uri=request.uri, text=RESOURCES[request.uri].text, mime_type=_MARKDOWN)
    return types.ReadResourceResult(contents=[content])


def serve_stdio(call: CallTool) -> None:
    """Serve until standard input ends."""

    async def serve() -> None:
        server = create_server(call)
        async with stdio_server() as (requests, responses):
            await server.run(requests, responses, server.create_initialization_options())

    # The SDK's threads inherit the daemon flag: neither a blocked read nor a waiting call delays the exit.
    run_in_background(lambda: anyio.run(serve)).result()


def answer_post(call: CallTool, headers: Iterable[tuple[str, str]], body: bytes) -> httpx2.Response:
    """Answer one POST of streamable HTTP; the caller has checked host, origin and login.

    The SDK speaks ASGI and the service WSGI. Without sessions and streams nothing outlives a request, so each one runs
    on an event loop of its own.
    """

    async def answer() -> httpx2.Response:
        manager = StreamableHTTPSessionManager(create_server(call), json_response=True, stateless=True)
        request = httpx2.Request("POST", "/", headers=httpx2.Headers(list(headers), "latin-1"), content=body)
        async with manager.run():
            response = await httpx2.ASGITransport(manager.handle_request).handle_async_request(request)
            await response.aread()
        return response

    return anyio.run(answer)
