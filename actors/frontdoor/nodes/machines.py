"""The machines of a cluster, from what the leader knows of them and what each host has measured."""

from typing import Any, cast

from ...leader.answers.machines import MACHINES, KnownMachine
from ...requests import DescribeMachines
from ...responses import MachineList, MachineView
from ...state.specs.credentials import hidden_text
from ...system import Promise
from ..base.part import Part, PartContext, handles
from ..replicas.details import ReplicaDetails


class Machines(Part):
    """Lists the machines. It also answers without a leader, because that is when people look for missing hosts."""

    def __init__(self, shared: PartContext, replicas: ReplicaDetails) -> None:
        super().__init__(shared)
        self._replicas = replicas

    @handles(DescribeMachines)
    def describe(self, _: DescribeMachines) -> Promise[MachineList]:
        usage, known = self._replicas.machines(), self._door.context.promise()
        asked = self._questions.ask_leader(MACHINES())
        asked.on_settled(lambda answer: known.keep(answer.value if answer.error is None else self._without_leader()))
        return known.then(lambda machines: usage.then(lambda used: self._listed(machines, used)))

    def _without_leader(self) -> list[KnownMachine]:
        table = self._directory.hosts
        nodes: dict[str, list[str]] = {}
        for spec in self._directory.nodes.values():
            nodes.setdefault(table.host_of(spec), []).append(spec.name)
        there = (table.me, *table.connected)
        return [{"engine": "", "nodes": names, "is_ready": host in there, "facts": {}} for host, names in nodes.items()]

    def _listed(self, machines: list[KnownMachine], usage: dict[str, Any]) -> MachineList:
        # The front door learns of a new node a moment after the leader.
        known = [machine for machine in machines if machine["nodes"][0] in self._directory.nodes]
        # A host that reports its silent engine still votes.
        voting = [
            machine for machine in known if machine["is_ready"] or "engine" in machine["facts"].get("conditions", ())
        ]
        ready = [node for machine in voting for node in machine["nodes"] if node in self._voters()]
        views = [self._view(machine, ready, usage) for machine in known]
        return {"metadata": {"count": len(views)}, "results": views}

    def _view(self, machine: KnownMachine, ready_voters: list[str], usage: dict[str, Any]) -> MachineView:
        table, nodes, is_host = self._directory.hosts, machine["nodes"], not machine["engine"]
        first = self._directory.nodes[nodes[0]]
        host = table.host_of(first)
        record, voters = table.hosts.find(host), self._voters()
        left = [node for node in ready_voters if node not in nodes]
        view: MachineView = {
            "host": host,
            "hostname": self._directory.hostname_of(host) if is_host else "",
            "engine": hidden_text(machine["engine"]),
            "address": self._directory.machine_of(host).get("host", first.host) if is_host else "",
            "version": record.version if record is not None and is_host else "",
            "role": "voter" if any(node in nodes for node in voters) else "worker",
            "nodes": nodes,
            "is_here": is_host and host == table.me,
            "is_reachable": machine["is_ready"],
            # Nodes go on voting without their engine.
            "holds_majority": is_host and len(left) <= len(voters) // 2 and len(left) < len(ready_voters),
        }
        view |= cast("MachineView", machine["facts"])
        if is_host and host in usage:
            view["usage"] = usage[host]
        return view
