"""Finds networks that have replicas on several engines, but do not connect them."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from ..causes.kinds import PacketsBlocked
from ..causes.stored import decode, describe
from ..responses import ProblemView
from .kinds import problem
from .words import sentence


def network_problems(engines: Sequence[tuple[str, Mapping[str, str]]]) -> Iterator[ProblemView]:
    """Report networks that do not work across hosts. Each of the `engines` has its host, and the networks of its
    replicas, each with the reason why it does not reach the other hosts."""
    places: dict[str, list[tuple[str, str]]] = {}
    for host, networks in engines:
        for network, why in networks.items():
            places.setdefault(network, []).append((host, why))
    for network, found in places.items():
        senders = {host for host, why in found if not why or decode(why, PacketsBlocked)}
        quiet = [host.strip("[]") for host, _ in engines if host not in senders]
        divided = {host: describe(why) for host, why in found if why and not _blames_only(quiet, why)}
        if divided and len(found) > 1:
            yield _divided(network, divided)


def _blames_only(quiet: Collection[str], why: str) -> bool:
    """Check whether the reason `why` only says that no packets arrive from `quiet` hosts. Those send nothing anyway,
    because they have no replica in the network, or have a problem of their own."""
    blamed = decode(why, PacketsBlocked)
    return blamed is not None and all(host in quiet for host in blamed.hosts)


def _divided(network: str, reasons: Mapping[str, str]) -> ProblemView:
    hosts = [host for host in reasons if host]
    distinct = dict.fromkeys(reasons.values())
    if len(distinct) == 1:
        reason = sentence(*distinct)
    else:
        reason = " ".join([f"{host}: {sentence(why)}" for host, why in reasons.items()])
    return problem(
        "network-divided",
        network=network,
        where=" and ".join(hosts) or "different container engines",
        others="replicas on other hosts" if hosts else "each other",
        reason=reason,
    )
