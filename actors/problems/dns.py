"""Finds problems in where DNS sends visitors. Addresses that belong to no host, such as a load balancer's, are fine."""

from collections.abc import Iterator, Mapping, Sequence

from ..causes.stored import split_advice
from ..responses import DnsRecordView, ProblemView
from .kinds import problem
from .words import sentence, some

CHECK_SETTINGS = "check the provider and the settings, which `raftyard dns add` replaces"


def provider_problem(zone: str, why: str, host: str = "") -> ProblemView:
    """Report a fault of a DNS provider. `why` may end with advice, after a semicolon. `host` is the address of the
    affected host, if that is not the leader's."""
    what, advice = split_advice(why)
    where = f" from {host}" if host else ""
    reason = sentence(advice or CHECK_SETTINGS)
    return problem("dns-provider", zone=zone, host=host, where=where, problem=what, reason=reason)


def record_problems(
    records: Sequence[DnsRecordView], owners: Mapping[str, str], dead: Sequence[str], max_ttl_s: int
) -> Iterator[ProblemView]:
    """Report wrong records. `owners` has the host of each address, and `dead` are the addresses of hosts that do not
    answer."""
    for address in dead:
        if names := _names([record for record in records if address in record["addresses"]]):
            yield problem("dns-dead-host", domains=names, address=address)
    managed = [record for record in records if record["is_managed"]]
    if names := _names([record for record in managed if record.get("ttl_s", 0) > max_ttl_s]):
        yield problem("dns-long-ttl", domains=names, ttl=max_ttl_s)
    if names := _names([record for record in records if _is_mixed(record, owners)]):
        yield problem("dns-mixed", domains=names)
    hosts: dict[str, set[str | None]] = {}
    for record in records:
        found = [None] if record["is_managed"] else [owners.get(address) for address in record["addresses"]]
        hosts.setdefault(record["name"], set()).update(found)
    single = [name for name, found in hosts.items() if len(found) == 1 and None not in found]
    if single and len(set(owners.values())) > 1:
        yield problem("dns-one-host", domains=some(single, "domain"))


def _is_mixed(record: DnsRecordView, owners: Mapping[str, str]) -> bool:
    is_left_alone = "ttl_s" in record and not record["is_managed"]
    return is_left_alone and len({address in owners for address in record["addresses"]}) > 1


def _names(records: Sequence[DnsRecordView]) -> str:
    return some(list(dict.fromkeys([record["name"] for record in records])), "domain") if records else ""
