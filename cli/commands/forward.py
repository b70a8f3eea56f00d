"""`raftyard forward`: forwards a port of this machine to a replica's port."""

import re
import socket
from contextlib import suppress
from threading import Thread

import click

from raftyard.actors.errors import RaftyardError
from raftyard.api.client import Client

from ..client.channels import Channel
from ..client.declaring import names_of, with_client
from ..client.replica_names import running_replica
from ..errors import Failed
from ..output.screen import interruptible
from ..wrapping import echo_wrapped

_PORTS = re.compile(r"(?:(?P<here>\d{1,5}):)?(?P<there>\d{1,5})", re.ASCII)
_CHUNK = 1 << 16


@click.command("forward")
@click.option("--address", default="127.0.0.1", show_default=True, help="Local address to listen on.")
@click.argument("replica", shell_complete=names_of("services"))
@click.argument("ports", metavar="[LOCAL:]PORT")
@with_client
def forward(client: Client, replica: str, ports: str, address: str) -> None:
    """Forward a local port to a replica, even to an unpublished port.

    Listens on the same port number, or on LOCAL, until you press Ctrl-C. REPLICA is a replica, such as db.1, or a
    service, such as db, to use any replica that is running when a client connects.

    \b
    raftyard forward db 5432
    raftyard forward web.2 8080:80
    """
    found = _PORTS.fullmatch(ports)
    if found is None or not 1 <= int(found["there"]) <= 65_535 or int(found["here"] or 0) > 65_535:
        raise click.UsageError(f"{ports}: expected a port, such as 5432 or 15432:5432")
    port = int(found["there"])
    running_replica(client, replica)  # A wrong name is reported at once.
    with _listener(address, int(found["here"] or port)) as listener:
        host, number = listener.getsockname()[:2]
        click.echo(f"{host}:{number} forwards to port {port} of {replica}. Press Ctrl-C to stop.")
        with interruptible():
            while True:
                connection, _ = listener.accept()
                Thread(target=_serve, args=(client, replica, port, connection), daemon=True).start()


def _listener(address: str, port: int) -> socket.socket:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    try:
        return socket.create_server((address, port), family=family)
    except OSError as error:
        reason = error.strerror or str(error)
        hint = "choose another port, as in 15432:5432"
        raise Failed(f"cannot listen on port {port} of {address}: {reason}\n  {hint}") from None


def _serve(client: Client, replica: str, port: int, connection: socket.socket) -> None:
    """Pass on what both sides send until the replica closes the connection."""
    with connection:
        try:
            channel = Channel(client, running_replica(client, replica)["id"], port=port)
        except (RaftyardError, Failed) as error:
            echo_wrapped(f"raftyard: {error}", err=True)
            return
        try:
            Thread(target=_send, args=(channel, connection), daemon=True).start()
            while True:
                shown = channel.receive()
                for part in shown["output"]:
                    connection.sendall(part["data"])
                if shown["exit_code"] is not None:
                    if shown["problem"]:
                        echo_wrapped(f"raftyard: {shown['problem']}", err=True)
                    return
        except OSError:
            pass  # The client has closed the connection.
        except RaftyardError as error:
            echo_wrapped(f"raftyard: {error}", err=True)
        finally:
            channel.close()


def _send(channel: Channel, connection: socket.socket) -> None:
    with suppress(OSError, RaftyardError):  # The other thread notices it, too.
        while data := connection.recv(_CHUNK):
            channel.send(data)
        channel.send(b"", ends=True)
