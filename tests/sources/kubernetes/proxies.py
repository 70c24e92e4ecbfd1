"""HTTP and SOCKS5 proxies on loopback; each reaches one port of loopback only."""

import contextlib
import select
import socket
import socketserver
import threading

from fakes.http.servers import serve_in_thread


def _accept_connect(handler):
    lines = iter(handler.rfile.readline, b"\r\n")
    handler.server.requests.append(b"".join(lines))
    is_accepted = handler.server.required in handler.server.requests[-1]
    handler.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n" if is_accepted else b"HTTP/1.1 407 No\r\n\r\n")
    return is_accepted


def _accept_socks(handler):
    read = handler.rfile.read
    read(read(2)[1])
    required = handler.server.required
    handler.wfile.write(b"\x05\x02" if required else b"\x05\x00")
    if required:
        is_accepted = read(1 + len(required))[1:] == required
        handler.wfile.write(bytes([1, not is_accepted]))
        if not is_accepted:
            return False
    is_name = read(4)[3] == 3
    handler.server.requests.append(read(read(1)[0] if is_name else 4))
    read(2)
    handler.wfile.write(b"\x05\x00\x00\x01" + bytes(6))
    return True


class _Handler(socketserver.StreamRequestHandler):
    def handle(self):
        if not self.server.accept(self):
            return
        with socket.create_connection(("127.0.0.1", self.server.target_port)) as target, contextlib.suppress(OSError):
            peers = {self.connection: target, target: self.connection}
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    peers[source].sendall(data)


@contextlib.contextmanager
def proxying(scheme, target_port, tls_context=None, required=b""):
    """Yield a proxy's URL, and the list of its requests; ``required`` is the user as the protocol sends it."""
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), _Handler)
    server.daemon_threads = True
    server.requests, server.target_port, server.required = [], target_port, required
    server.accept = _accept_socks if scheme == "socks5" else _accept_connect
    if scheme == "https":
        server.socket = tls_context.wrap_socket(server.socket, server_side=True)
    with serve_in_thread(server, threading.Event()):
        yield f"{scheme}://127.0.0.1:{server.server_address[1]}", server.requests
