"""Nodes that share one machine share its data, so a database that outlives its node says nothing about real hosts."""

from ...state.specs.volumes import volumes_of
from ...system import Event
from .base import Checker


class DataStaysOnItsHost(Checker):
    """Runs in every scenario that neither has separate hosts nor sets `one_machine`."""

    name = "data-stays-on-its-host"
    promise = "no replica takes its data along to another node"

    def happened(self, event: Event) -> None:
        if event.kind not in ("tasks-lost", "tasks-stopped") or event.cluster != self.inside.cluster:
            return
        state = self.inside.state()
        service = None if state is None else state.service(event.data["service"])
        if state is None or service is None or not service.replicas or not volumes_of(service.spec, service.owner):
            return
        for name, *_ in event.data["runs"]:
            node = state.node_table().find(name)
            is_drained = node is not None and node.availability == "drain" and not node.moves_volumes
            self.demand(
                event.kind == "tasks-stopped" and not is_drained,
                f"{service.name} has left {name} with its data, which only works because all nodes share one machine; "
                "write `cluster: {hosts: 3}` for separate hosts, or add `one_machine: true` if you mean that",
            )
