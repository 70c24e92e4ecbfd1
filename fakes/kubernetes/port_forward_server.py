"""The server side of a port-forward, for request handlers of `http.server`."""

import struct
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler

from wsproto import ConnectionType, WSConnection
from wsproto.events import AcceptConnection, BytesMessage, Event

DATA, ERROR = b"\x00", b"\x01"


def accept_port_forward(handler: BaseHTTPRequestHandler, port: int) -> tuple[Callable[[Event], None], bytes]:
    """Upgrade the connection as a kubelet does; return a function that sends events, and the forwarded request."""
    websocket = WSConnection(ConnectionType.SERVER)
    headers = [(name.encode(), value.encode()) for name, value in handler.headers.items()]
    websocket.initiate_upgrade_connection(headers, handler.path)
    list(websocket.events())
    handler.close_connection = True

    def send(event: Event) -> None:
        handler.wfile.write(websocket.send(event))

    send(AcceptConnection(subprotocol="v4.channel.k8s.io"))
    for channel in (DATA, ERROR):
        send(BytesMessage(channel + struct.pack("<H", port)))
    request = b""
    while not request.endswith(b"\r\n\r\n") and (received := handler.rfile.read1(4096)):
        websocket.receive_data(received)
        request += b"".join(event.data for event in websocket.events() if isinstance(event, BytesMessage))
    return send, request.removeprefix(DATA)
