"""The server side of a port-forward, for request handlers of `http.server`."""

import select
import socket
import struct
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler

from wsproto import ConnectionType, WSConnection
from wsproto.events import AcceptConnection, BytesMessage, Event

DATA, ERROR = b"\x00", b"\x01"


def _upgrade(handler: BaseHTTPRequestHandler, port: int) -> tuple[WSConnection, Callable[[Event], None]]:
    """Upgrade the connection as a kubelet does; return it with a function that sends events."""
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
    return websocket, send


def relay_port_forward(handler: BaseHTTPRequestHandler, port: int, loopback_port: int) -> None:
    """Connect a port-forward to a server on loopback, until either side closes."""
    websocket, send = _upgrade(handler, port)
    with socket.create_connection(("127.0.0.1", loopback_port)) as pod:
        while True:
            readable, _, _ = select.select([pod, handler.connection], [], [])
            received = readable[0].recv(1 << 16)
            if not received:
                return
            if readable[0] is pod:
                send(BytesMessage(DATA + received))
                continue
            websocket.receive_data(received)
            for event in websocket.events():
                if isinstance(event, BytesMessage):
                    pod.sendall(event.data.removeprefix(DATA))


def accept_port_forward(handler: BaseHTTPRequestHandler, port: int) -> tuple[Callable[[Event], None], bytes]:
    """Accept a port-forward; return a function that sends events, and the forwarded request."""
    websocket, send = _upgrade(handler, port)
    request = b""
    while not request.endswith(b"\r\n\r\n") and (received := handler.rfile.read1(4096)):
        websocket.receive_data(received)
        request += b"".join(event.data for event in websocket.events() if isinstance(event, BytesMessage))
    return send, request.removeprefix(DATA)
