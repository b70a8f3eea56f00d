"""Another machine with a mail server: a network namespace, linked to the namespace of the engines."""

import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Thread

from network_hosts import Namespace, skip_without_namespaces

HOST, OUTSIDE = "10.8.0.1", "10.8.0.2"
MAIL_PORT = 2525
GREETING = "220 ready"


class _Greeter(StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(f"{GREETING}\n".encode())
        self.server.visitors.append(self.client_address[0])


class MailServer(ThreadingTCPServer):
    """Greets everybody who connects in the current namespace, and records their addresses."""

    allow_reuse_address = True

    def __init__(self) -> None:
        super().__init__(("", MAIL_PORT), _Greeter)
        self.visitors: list[str] = []
        Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


@contextmanager
def outside_machine() -> Iterator[tuple[Namespace, MailServer]]:
    skip_without_namespaces()
    with closing(Namespace()) as machine:
        _ip(f"link add outside type veth peer name eth0 netns {machine.pid}")
        try:
            _ip(f"address add {HOST}/24 dev outside")
            _ip("link set outside up")
            machine.run("ip", "address", "add", f"{OUTSIDE}/24", "dev", "eth0")
            machine.run("ip", "link", "set", "eth0", "up")
            with machine.entered():
                server = MailServer()
            with closing(server):
                yield machine, server
        finally:
            _ip("link delete outside")


def _ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


def can_send_mail(engine: str, container: str, address: str = OUTSIDE) -> bool:
    """Check whether a container reaches the mail server at this address."""
    script = f"timeout 5 nc {address} {MAIL_PORT} </dev/null; echo tried"
    command = ["docker", "--host", engine, "exec", container, "sh", "-c", script]
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert "tried" in output
    return GREETING in output
