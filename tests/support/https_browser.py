"""A client of a website: one connection with HTTPS, which it keeps. Names need no DNS."""

import socket
import ssl
from http.client import HTTPResponse


class Browser:
    """Trusts only `authority`, which is PEM."""

    def __init__(self, port: int, domain: str, authority: str) -> None:
        trusted = ssl.create_default_context(cadata=authority)
        plain = socket.create_connection(("127.0.0.1", port), 20)
        self._connection = trusted.wrap_socket(plain, server_hostname=domain)
        self._domain = domain

    def get(self, path: str, *headers: str) -> tuple[int, str]:
        """The status and the body."""
        lines = (f"GET {path} HTTP/1.1", f"Host: {self._domain}", *headers, "", "")
        self._connection.sendall("\r\n".join(lines).encode())
        response = HTTPResponse(self._connection)
        response.begin()
        return response.status, response.read().decode()

    def serial(self) -> str:
        """The number of the server's certificate."""
        return str((self._connection.getpeercert() or {})["serialNumber"])
