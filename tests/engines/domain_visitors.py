"""An ACME authority, and visitors of domains on real hosts."""

import json
import socket
import ssl
import subprocess
from collections.abc import Sequence

from network_hosts import PATIENCE_S, NetworkHost
from waiting import until

REPLICA = """
import http.server, os
class Answer(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        if "Upgrade" in self.headers:
            return self.chat()
        self.send_response(200); self.send_header("Content-Length", "3"); self.end_headers(); self.wfile.write(b"web")
    def chat(self):
        self.send_response(101); self.send_header("Connection", "Upgrade"); self.send_header("Upgrade", "websocket")
        self.send_header("Sec-WebSocket-Accept", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="); self.end_headers()
        while data := self.connection.recv(100):
            self.connection.sendall(data)
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Answer).serve_forever()
"""


class Authority:
    """pebble on a host of its own, with a name server that resolves every name to one address. Its certificates are
    valid for `valid_s`."""

    def __init__(self, host: NetworkHost, valid_s: int, resolver: str = "127.0.0.1:8053") -> None:
        self.host = host
        self.root = host.folder / "authority.pem"
        host.shell(
            f"openssl req -x509 -newkey rsa:2048 -nodes -days 9 -subj /CN=pebble -keyout key.pem -out {self.root} "
            f"-addext subjectAltName=IP:{host.address}"
        )
        config = {
            "listenAddress": f"{host.address}:14000",
            "managementListenAddress": f"{host.address}:15000",
            "certificate": str(self.root),
            "privateKey": "key.pem",
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": valid_s,
        }
        (host.folder / "pebble.json").write_text(json.dumps({"pebble": config}))
        names = "pebble-challtestsrv -http01 '' -https01 '' -tlsalpn01 '' -defaultIPv6 '' -dns01 127.0.0.1:8053"
        self._programs = [self._start(names), self._start(f"pebble -config pebble.json -dnsserver {resolver}")]

    def _start(self, command: str) -> subprocess.Popen[bytes]:
        with (self.host.folder / "log").open("ab") as log:
            inside = self.host.inside("sh", "-c", f"exec {command}")
            environment = self.host.environment | {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
            return subprocess.Popen(inside, cwd=self.host.folder, env=environment, stdout=log, stderr=log)

    def ask(self, host: NetworkHost) -> None:
        """From now on, all domains lead there."""
        command = f"""curl -sf localhost:8055/set-default-ipv4 -d '{{"ip": "{host.address}"}}' && echo done"""
        until(lambda: self.host.shell(command, code=None), PATIENCE_S)

    def close(self) -> None:
        for program in self._programs:
            program.kill()
            program.wait()


def connected(outside: NetworkHost, host: NetworkHost, domain: str) -> ssl.SSLSocket:
    """A connection to a domain on this host."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with outside.entered():
        return context.wrap_socket(socket.create_connection((host.address, 443), 5), server_hostname=domain)


def look(outside: NetworkHost, host: NetworkHost, domain: str) -> tuple[str, str] | None:
    """The certificate that a host shows for a domain, and what it answers."""
    try:
        with connected(outside, host, domain) as connection:
            connection.sendall(f"GET / HTTP/1.1\r\nHost: {domain}\r\nConnection: close\r\n\r\n".encode())
            answer = b"".join(iter(lambda: connection.recv(4096), b""))
            shown = connection.getpeercert(binary_form=True)
            assert shown is not None
            return ssl.DER_cert_to_PEM_cert(shown), answer.decode().rpartition("\r\n\r\n")[2]
    except OSError:
        return None


def all_answer(outside: NetworkHost, hosts: Sequence[NetworkHost], domain: str) -> str:
    """Waits until all hosts answer with the same certificate, and returns it."""

    def seen() -> str:
        first, *others = [look(outside, host, domain) for host in hosts]
        return first[0] if first is not None and first[1] == "web" and set(others) <= {first} else ""

    return until(seen, PATIENCE_S)
