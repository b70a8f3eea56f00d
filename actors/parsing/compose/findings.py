"""Reads what the client has found out about a project, and has noted in its document. Users do not write this key."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

FINDINGS = "x-client-findings"


class Findings(msgspec.Struct, frozen=True, kw_only=True):
    """Services have the names that they have in the file."""

    proxies: frozenset[str] = frozenset()
    """The services whose `direct_ports` were chosen by `up`, and are not in the file."""
    ranges: tuple[tuple[str, str, str], ...] = ()
    """(service, path, range) for the private address ranges in mounted files, which the server does not read."""


def read_findings(document: Mapping[str, object]) -> Findings:
    """Like any extension, a value that means nothing to us is ignored."""
    try:
        return msgspec.convert(document[FINDINGS], Findings) if FINDINGS in document else Findings()
    except msgspec.ValidationError:
        return Findings()
