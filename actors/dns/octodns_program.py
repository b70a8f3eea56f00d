"""Reads a DNS zone with octoDNS, and writes some of its A and AAAA sets. The order and the answer are JSON.

It runs as a program of its own, so the server never loads octoDNS. Plans are built by hand, because `provider.plan()`
would delete every record that it is not told about.
"""

import faulthandler
import json
import sys
from pkgutil import resolve_name
from typing import Any

lazy from octodns.provider.plan import Plan
lazy from octodns.record import Create, Record, Update
lazy from octodns.zone import Zone

PROXIED_TTL_S = 60
"""The TTL that is assumed for records behind Cloudflare's proxy. Their TTL cannot be set, and the proxy follows changes
regardless of it."""


def exchange_records(order: dict[str, Any]) -> dict[str, Any]:
    provider = resolve_name(order["provider"])("raftyard", **order["arguments"])
    zone = Zone(f"{order['zone']}.", [])
    provider.populate(zone, target=True, lenient=True)
    # Writing would create a missing zone, and Hetzner's provider turns errors into an empty list. Only Cloudflare
    # lists no NS records, so that a zone can really be empty.
    if not zone.records and zone.name not in getattr(provider, "zones", ()):
        return {"problem": "the provider has no such zone, or does not show its records"}
    written = []
    problem = ""
    if _list_sets(zone) == order["expected"]:
        for change in order["changes"]:
            try:
                zone = _write_set(provider, zone, change)
                written.append(change)
            except Exception as error:  # Providers share no class of errors.
                problem = problem or f"{change['name']} cannot be written: {_describe_error(error)}"
    return {"records": _list_sets(zone), "written": written, "problem": problem}


def _list_sets(zone: Any) -> list[dict[str, Any]]:
    return [_describe_set(record) for record in sorted(zone.records)]


def _describe_set(record: Any) -> dict[str, Any]:
    is_computed = record._type.endswith(("/ALIAS", "/LUA")) or getattr(record, "dynamic", None)
    kind = "ALIAS" if is_computed else record._type
    return {
        "name": record.fqdn.removesuffix("."),
        "type": kind,
        "addresses": sorted(record.values) if kind in ("A", "AAAA") else [],
        "ttl_s": PROXIED_TTL_S if record.octodns.get("cloudflare", {}).get("proxied") else record.ttl,
        "target": record.value.removesuffix(".") if kind == "CNAME" else "",
    }


def _write_set(provider: Any, zone: Any, change: dict[str, Any]) -> Any:
    """Write one record set, and return the updated zone. Sets are written separately, so that one failure does not
    affect the others."""
    name = zone.hostname_from_fqdn(change["name"])
    kind = change["type"]
    addresses = change["addresses"]
    old = next((record for record in zone.records if (record.name, record._type) == (name, kind)), None)
    if old is None:
        step = Create(Record.new(zone, name, {"type": kind, "ttl": change["ttl_s"], "values": addresses}, lenient=True))
    else:
        step = Update(old, old.copy(values=addresses))  # The copy keeps the TTL and the provider's own settings.
    desired = zone.copy()
    desired.add_record(step.new, replace=True, lenient=True)
    provider.apply(Plan(zone, desired, [step], True))
    return desired


def _describe_error(error: BaseException) -> str:
    """Describe an error. For a failed connection, only the first cause is readable."""
    while isinstance(error, OSError) or type(error).__module__.startswith("urllib3"):
        if error.__context__ is None:
            break
        error = error.__context__
    return str(getattr(error, "strerror", None) or error) or type(error).__name__


def main() -> None:
    order = json.load(sys.stdin)
    # If the server is killed, its changes must not arrive much later.
    faulthandler.dump_traceback_later(order["limit_s"], exit=True)
    sys.path[:0] = order["paths"]
    try:
        answer = exchange_records(order)
    except Exception as error:
        answer = {"problem": _describe_error(error)}
    json.dump(answer, sys.stdout)


if __name__ == "__main__":
    main()
