"""Applies commands about the certificates of domains."""

from ..tables.cluster_tables import ClusterTables, Handlers
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused

MOST_CERTIFICATES = 2_000


def store(tables: ClusterTables, change: Change, command: c.StoreCertificate) -> Outcome:
    """Store a certificate. This is refused if the command expects to replace a different certificate than the current
    one, which happens when two hosts obtain one at the same time."""
    new = command.certificate
    key = new.source, new.name
    current = next((stored for stored in tables.certificates if (stored.source, stored.name) == key), None)
    if command.replaces is not None and command.replaces != ("" if current is None else current.digest):
        raise Refused("exists", f"there is another certificate for {new.name}; use that one")
    others = [stored for stored in tables.certificates if stored is not current]
    if len(others) >= MOST_CERTIFICATES:
        raise Refused("exists", f"there are {MOST_CERTIFICATES} certificates, which is the maximum; remove some")
    tables.certificates = tuple(sorted([*others, new], key=lambda stored: (stored.name, stored.source)))
    if new.source != "authority":
        change.emit("certificate-stored", domain=new.name, source=new.source)
    return Outcome()


def remove(tables: ClusterTables, change: Change, command: c.RemoveCertificates) -> Outcome:
    """Remove certificates. Their domains then use another certificate, or get a new one."""
    gone = [stored for stored in tables.certificates if stored.digest in command.digests]
    tables.certificates = tuple([stored for stored in tables.certificates if stored not in gone])
    for certificate in gone:
        change.emit("certificate-removed", domain=certificate.name, source=certificate.source)
    return Outcome()


HANDLERS: Handlers = {c.StoreCertificate: store, c.RemoveCertificates: remove}
