"""`raftyard certificate`: the certificates of domains."""

from pathlib import Path

import click

from raftyard.actors.storage.text_files import read_pem
from raftyard.api.client import Client

from ..client.declaring import Commands, for_each, shown_as, with_client
from ..errors import Invalid
from ..output.printing import Answer
from ..output.tables import CERTIFICATES
from .server_certificate import server

_file = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.group("certificate", cls=Commands)
def certificate() -> None:
    """Add, list and remove TLS certificates."""


certificate.add_command(server)


@certificate.command("list")
@shown_as(CERTIFICATES)
def _list(client: Client) -> Answer:
    """List certificates and the domains they cover."""
    return client.ask_server("GET", "certificates")


@certificate.command("add")
@click.argument("chain", type=_file, metavar="CERTIFICATE")
@click.argument("key", type=_file)
@with_client
def _add(client: Client, chain: Path, key: Path) -> None:
    """Add your own certificate.

    CERTIFICATE and KEY are PEM files. CERTIFICATE contains the certificate, followed by its chain. It replaces any
    earlier certificate for the same domain.
    """
    try:
        body = {"certificate": read_pem(chain), "key": read_pem(key, "PRIVATE KEY")}
    except OSError as error:
        raise Invalid(f"the certificate cannot be read ({error}); pass two PEM files") from None
    added = client.ask_server("POST", "certificates", body)
    click.echo(f"{', '.join(added['names'])}: valid until {added['expires_at']}")


@certificate.command("remove")
@for_each("certificates")
def _remove(client: Client, name: str) -> str:
    """Remove certificates. Their domains switch to other certificates."""
    client.ask_server("DELETE", f"certificates/{name}")
    return f"{name} removed"


@certificate.command("authority")
@with_client
def _authority(client: Client) -> None:
    """Print the cluster's CA certificate.

    Browsers and other programs that trust it accept the certificates that the cluster has issued itself.
    """
    found = client.ask_server("GET", "certificates")["authority"]
    if not found:
        raise Invalid("the cluster has not issued any certificate yet; create a service with a domain first")
    click.echo(found, nl=False)
