"""Test helpers for raw HTTP requests."""
import socket

from support.cluster import ADMIN_PORT, GUARD_S


def converse(node, *parts):
    """Says the parts one after the other, and yields all that comes back until the other side ends."""
    with socket.create_connection((node.host, ADMIN_PORT), GUARD_S) as connection:
        for part in parts:
            connection.sendall(part)
        answer = b""
        while True:
            try:
                more = connection.recv(65536)
            except ConnectionResetError:
                return answer
            if not more:
                return answer
            answer += more
