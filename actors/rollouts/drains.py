"""Decides whether the drain of nodes is in progress, has succeeded, or has failed, and what a reboot would stop."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ..problems.hostnames import labelled
from ..problems.words import counted, some
from ..responses import DrainReason, DrainView, NodeDrain
from .drain_facts import DrainProgress
from .visitors import Visitors

_STOPPED_BY_REBOOT = ("data", "takeover", "primary", "neighbours")


class Drain(NamedTuple):
    """What is known about the drain of one node. It has no `facts` if the node does not exist."""

    node: str
    facts: DrainProgress | None
    host: str = ""
    hostname: str = ""
    visitors: Visitors = Visitors()

    @property
    def label(self) -> str:
        return labelled(self.node, self.hostname)


class Voter(NamedTuple):
    """A node whose host may be needed for the majority."""

    host: str
    is_up: bool


def judge_drains(drains: Sequence[Drain], voters: Sequence[Voter]) -> DrainView:
    """Return the verdict on these drains. A single host needs no `voters`: it obviously has the majority."""
    alone = [_judge_drain(drain, ignored=drain.facts["neighbours"] if drain.facts else ()) for drain in drains]
    harmless = {verdict["id"] for verdict in alone if verdict["can_reboot"]}
    nodes = [_judge_drain(drain, ignored=harmless) for drain in drains]
    view = DrainView(state="succeeded", is_final=True, message="", nodes=nodes, warnings=[])
    if failures := [node["progress"] for node in nodes if node["state"] == "failed"]:
        return view | {"state": "failed", "message": "; ".join(failures)}
    late = [(drain, node) for drain, node in zip(drains, nodes, strict=True) if node["state"] == "in-progress"]
    if late:
        message = ", ".join([f"{drain.label} ({node['progress']})" for drain, node in late])
        return view | {"state": "in-progress", "is_final": False, "message": message}
    return view | {"warnings": [*_warn_about_databases(nodes), *_warn_about_majority(drains, voters)]}


def _judge_drain(drain: Drain, *, ignored: Collection[str]) -> NodeDrain:
    """Return the verdict on one drain. Replicas on the `ignored` nodes do not prevent a reboot."""
    facts = drain.facts
    verdict = NodeDrain(
        id=drain.node, state="succeeded", progress="drained", waiting=[], remaining=[], can_reboot=False
    )
    if drain.hostname:
        verdict["hostname"] = drain.hostname
    if facts is None:
        return verdict | {"state": "failed", "cause": "removed", "progress": f"{drain.label} is not in the cluster"}
    if (failure := _find_failure(facts, drain.label)) is not None:
        return verdict | {"state": "failed", "cause": failure[0], "progress": failure[1]}
    if waiting := [*_list_unfinished(facts), *drain.visitors.waiting]:
        progress = "; ".join([reason["sentence"] for reason in waiting])
        return verdict | {"state": "in-progress", "progress": progress, "waiting": waiting}
    remaining = [*_list_remaining(drain, facts, ignored)]
    can_reboot = all(reason["kind"] not in _STOPPED_BY_REBOOT for reason in remaining)
    return verdict | {"remaining": remaining, "can_reboot": can_reboot}


def _find_failure(facts: DrainProgress, label: str) -> tuple[str, str] | None:
    """Find a failure that waiting cannot end. Returns its cause and its description."""
    if not facts["is_draining"]:
        return "cancelled", f"{label} is not being drained, or its drain was cancelled"
    if facts["is_down"] and not facts["is_broken"]:
        return "down", f"{label} is down, so it is unknown what runs there; it stays drained when it returns"
    if facts["moves_volumes"] and facts["failed_moves"] and _services_with_data(facts):
        volume, problem = facts["failed_moves"][0]
        return "move-failed", f"{volume} was not moved from {label}: {problem}"
    return None


def _services_with_data(facts: DrainProgress) -> list[str]:
    """List the services that can only leave with their volumes. Databases with standbys are handled separately."""
    databases = [member["service"] for member in facts["members"]]
    return [service for service in facts["stays"] if service not in (*databases, *facts.get("taken_over", ()))]


def _staying_services(facts: DrainProgress) -> list[str]:
    return [*facts.get("taken_over", ()), *([] if facts["moves_volumes"] else _services_with_data(facts))]


def _list_unfinished(facts: DrainProgress) -> Iterator[DrainReason]:
    """Yield what the drain still waits for: primaries to be handed over, replicas to leave the node, and their
    successors to run."""
    databases = [member["service"] for member in facts["members"]]
    for member in facts["members"]:
        if member["waiting"]:
            yield {"kind": "database", "names": [member["service"]], "sentence": member["waiting"]}
    if copied := [name for name, why in facts.get("copied", {}).items() if not why]:
        yield {"kind": "copies", "names": copied, "sentence": f"sending a last copy of {some(copied, 'service')}"}
    if left := _count_leaving(facts, [*databases, *copied]):
        sentence = f"{counted(sum(left.values()), 'replica')} of {some([*left], 'service')} left"
        yield {"kind": "replicas", "names": [*left], "sentence": sentence}
    for service in facts["displaced"]:
        name, running, wanted = service["name"], service["running"], service["replicas"]
        if name not in databases and running < service["ran_before"] and running + service["completed"] < wanted:
            why = f" ({service['reason']})" if service["reason"] else ""
            sentence = f"{running} of {counted(wanted, 'replica')} of {name} running{why}"
            yield {"kind": "successors", "names": [name], "sentence": sentence}


def _count_leaving(facts: DrainProgress, databases: Collection[str]) -> dict[str, int]:
    """Count the replicas that have yet to leave, by service. A broken node cannot stop its replicas, so it is enough
    that they were replaced. Global services are the last to leave, so they stay as long as anything else does."""
    staying, is_broken = _staying_services(facts), facts["is_broken"]
    counts = {
        service["name"]: service["desired"] if is_broken else service["tasks"]
        for service in facts["services"]
        if not (service["is_global"] and (staying or is_broken))
    }
    return {name: count for name, count in counts.items() if count and name not in (*staying, *databases)}


def _list_remaining(drain: Drain, facts: DrainProgress, ignored: Collection[str]) -> Iterator[DrainReason]:
    """Say what is still on the machine of a drained node, or is sent there."""
    for name in _staying_services(facts):
        if reason := facts.get("taken_over", {}).get(name):
            yield {"kind": "takeover", "names": [name], "sentence": f"{name} stays on this host: {reason}"}
        elif reason := facts.get("copied", {}).get(name):
            sentence = f"{name} stays with its data until a copy can take over ({reason})"
            yield {"kind": "data", "names": [name], "sentence": sentence, "reason": reason}
        else:
            yield {"kind": "data", "names": [name], "sentence": f"{name} stays with its data"}
    for member in facts["members"]:
        name = member["service"]
        if member["role"] == "primary":
            sentence = f"the primary of {name} stays, because the hosts of its standbys are drained, too"
        else:
            why = "; no other host can take it" if facts["moves_volumes"] else ""
            sentence = f"a standby of {name} stays on {drain.label} with its data{why}"
        yield {"kind": member["role"], "names": [name], "sentence": sentence}
    if neighbours := [node for node in facts["neighbours"] if node not in ignored]:
        sentence = f"the replicas of {some(neighbours)} run on the same machine"
        yield {"kind": "neighbours", "names": neighbours, "sentence": sentence}
    if domains := list(drain.visitors.staying):
        sentence = f"DNS still sends visitors of {some(domains, 'domain')} there; they would fail while it is off"
        yield {"kind": "visitors", "names": domains, "sentence": sentence}


def _warn_about_databases(nodes: Sequence[NodeDrain]) -> Iterator[DrainReason]:
    standbys = [reason["names"][0] for node in nodes for reason in node["remaining"] if reason["kind"] == "standby"]
    for name, count in Counter(standbys).items():
        if count > 1:
            sentence = f"reboot them one after the other: {name} needs two of its three hosts"
            yield {"kind": "standbys", "names": [name], "sentence": sentence}


def _warn_about_majority(drains: Sequence[Drain], voters: Sequence[Voter]) -> Iterator[DrainReason]:
    hosts = {drain.host for drain in drains}
    left = sum(voter.is_up and voter.host not in hosts for voter in voters)
    if drains and voters and left * 2 <= len(voters):
        off = "it is" if len(hosts) == 1 else "they are all"
        sentence = (
            f"while {off} off, only {left} of {counted(len(voters), 'voter')} would remain. Replicas keep running, but "
            "nothing can be changed or replaced"
        )
        yield {"kind": "majority", "names": [drain.node for drain in drains], "sentence": sentence}
