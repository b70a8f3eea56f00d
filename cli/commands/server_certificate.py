"""`raftyard certificate server`: the certificate with which a server answers HTTPS, for clients that cannot check it
with the token."""

import ssl
from base64 import b64encode
from hashlib import sha256

import click
lazy from cryptography import x509
lazy from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from raftyard.api.calling.trust import proven_certificate
from raftyard.api.client import Client

from ..client.declaring import with_client
from ..errors import Failed


@click.command("server")
@click.option("--pin", is_flag=True, help="Print the hash of its public key, for curl --pinnedpubkey.")
@with_client
def server(client: Client, pin: bool) -> None:
    """Print the TLS certificate of the REST API and the dashboard.

    The certificate is verified with your token. For curl and other programs on other machines:

    \b
      raftyard certificate server >raftyard.pem
      curl --cacert raftyard.pem -H "Authorization: Bearer $TOKEN" https://10.0.0.1:8000/clusters
    """
    if client.url.startswith("ssh://"):
        raise Failed("SSH needs no certificate; run this command on the server, or with its https:// URL")
    url = f"https://{client.url.partition('://')[2]}"
    try:
        found = proven_certificate(url, client.token, client.timeout_s)
    except OSError as error:
        reason = getattr(error, "strerror", None) or error
        raise Failed(
            f"no server answers HTTPS at {url} ({reason}); servers do so if other machines can reach them, with "
            "DEFAULT_HOST set to an address in their network"
        ) from None
    click.echo(f"sha256//{_pin(found)}" if pin else ssl.DER_cert_to_PEM_cert(found), nl=pin)


def _pin(certificate: bytes) -> str:
    key = x509.load_der_x509_certificate(certificate).public_key()
    return b64encode(sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).digest()).decode()
