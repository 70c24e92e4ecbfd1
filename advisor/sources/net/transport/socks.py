"""The SOCKS5 handshake, which kubeconfigs may ask for and urllib3 has only with a further package."""

import ipaddress
import socket
from contextlib import suppress

from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.transport.deadline import Deadline


def open_socks_tunnel(connection: socket.socket, proxy: HttpUrl, host: str, port: int, deadline: Deadline) -> None:
    """Follow RFC 1928, and RFC 1929 for a user; the proxy resolves names."""

    def receive(size: int) -> bytes:
        data = b""
        while len(data) < size:
            connection.settimeout(deadline.patience())
            if not (part := connection.recv(size - len(data))):
                raise ConnectionError
            data += part
        return data

    def pack(text: str) -> bytes:
        data = text.encode()[:255]
        return bytes([len(data)]) + data

    connection.sendall(b"\x05\x01\x00" if proxy.user is None else b"\x05\x02\x00\x02")
    refusal = receive(2)[1]
    if refusal == 2:
        connection.sendall(b"\x01" + pack(proxy.user or "") + pack(proxy.password))
        refusal = receive(2)[1]
    if refusal:
        raise OSError(0, "it needs another user or password")
    address = b"\x03" + pack(host)
    with suppress(ValueError):
        number = ipaddress.ip_address(host)
        address = {4: b"\x01", 6: b"\x04"}[number.version] + number.packed
    connection.sendall(b"\x05\x01\x00" + address + port.to_bytes(2))
    _, refusal, _, address_type = receive(4)
    if refusal:
        raise OSError(0, f"it refuses the tunnel with SOCKS reply {refusal}")
    receive(({1: 4, 4: 16}.get(address_type) or receive(1)[0]) + 2)
