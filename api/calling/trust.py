"""Whether a client trusts a server with HTTPS whose certificate no authority has confirmed."""

import hmac
import json
import ssl
from http.client import HTTPException, HTTPSConnection
from urllib.parse import urlsplit

from raftyard.actors import errors

from ..certificate_proof import PATH, SCHEME, key_of, proof

HTTPS_PORT = 443
UNAVAILABLE = 503
HANDSHAKE_S = 10.0
"""The timeout for connecting. A server without HTTPS never answers the handshake, because it waits for the end of a
request."""


class Untrusted(errors.RaftyardError):
    """The connection is encrypted, but nobody knows with whom, so nothing secret was sent."""


class Connection(HTTPSConnection):
    """Connects within HANDSHAKE_S, however long the request may take."""

    def connect(self) -> None:
        """Raises Untrusted, OSError."""
        patience_s = self.timeout
        self.timeout = HANDSHAKE_S if patience_s is None else min(patience_s, HANDSHAKE_S)
        try:
            super().connect()
        except (ssl.SSLError, TimeoutError) as error:
            if isinstance(error, ssl.SSLCertVerificationError) or not _is_no_tls(error):
                raise
            address = f"{self.host}:{self.port}"
            hint = f"a server that only its own machine reaches needs http://{address}"
            raise Untrusted(f"{address} does not answer HTTPS", hint=hint) from None
        self.timeout = patience_s
        self.sock.settimeout(patience_s)


def _is_no_tls(error: OSError) -> bool:
    """Whether the connection succeeded, and then the server said something else, or nothing."""
    if isinstance(error, ssl.SSLError):
        return error.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
    return "handshake" in str(error)


def received_certificate(url: str, timeout_s: float) -> tuple[bytes, HTTPSConnection]:
    """The certificate of whoever answers there, in DER, and the open connection. Raises OSError."""
    parts = urlsplit(url)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = Connection(parts.hostname or "", parts.port or HTTPS_PORT, timeout=timeout_s, context=context)
    connection.connect()
    return connection.sock.getpeercert(binary_form=True) or b"", connection


def proven_certificate(url: str, token: str | None, timeout_s: float) -> bytes:
    """The certificate of the server at `url`, in DER, after the server has proved that it knows the token, and has
    that certificate itself. The token is not sent. Raises Untrusted, Unavailable, OSError."""
    if not token:
        raise Untrusted(
            f"the certificate of {url} is not signed by a trusted authority",
            hint="set TOKEN to the token of this server, which also proves its certificate, or SSL_CERT_FILE to a file "
            "with its certificate",
        )
    certificate, connection = received_certificate(url, timeout_s)
    key = key_of(token)
    try:
        headers = {"Authorization": f"{SCHEME} {proof('client', key, certificate)}"}
        connection.request("GET", urlsplit(url).path.rstrip("/") + PATH, headers=headers)
        response = connection.getresponse()
        if response.status == UNAVAILABLE:
            why = f"{url} cannot prove its certificate yet, because it does not know the tokens without a leader"
            raise errors.Unavailable(why, hint="retry in 1 s")
        answer = json.load(response)
        sent = str(answer.get("proof", "")).encode()
    except HTTPException, ValueError, AttributeError:
        sent = b""
    finally:
        connection.close()
    if not hmac.compare_digest(sent, proof("server", key, certificate).encode()):
        raise Untrusted(
            f"{url} has a certificate that does not belong to your token, which was not sent",
            hint="set TOKEN to a token of this server that has not expired or been replaced, or use a host that is not "
            "a worker. For a DASHBOARD_DOMAIN without a trusted certificate, set SSL_CERT_FILE to the output of "
            "`raftyard certificate authority`. Otherwise, somebody may be intercepting the connection",
        )
    return certificate


def only(certificate: bytes) -> ssl.SSLContext:
    """Create a context that only trusts the server with this certificate, whatever name the certificate has."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(cadata=certificate)
    return context
