"""Gets along with users who type the commands of Docker and Compose, and with proxies that read the engine."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...runtimes.interface import ComposeRival, DesiredReplica, ObservedReplica, Runtime
from ...runtimes.resource_names import compose_name
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..engine_part import EngineCore

MAX_CHECK_WAIT_S = 120.0
"""How long a replica keeps running until the engine's own health check of its successor has passed."""
RENAME_S = 30.0
"""The time between attempts to give a container its name."""


class ComposeHabits:
    """Part of an Engine. It only concerns stacks whose containers are like Compose's."""

    def __init__(self, engine: EngineCore) -> None:
        self._engine = engine
        self._table = engine.table
        self._renamed_ns: dict[tuple[str, str], int] = {}
        """When it last tried to give a container a name, by (ID, name). Another program's container may have it."""
        self._waits_ns: dict[str, int] = {}
        """Since when replicas wait for their stop, by ID."""

    def assigned(self) -> None:
        """Tell the runtime for which stacks it has to look for containers of Compose."""
        wanted = self._table.wanted.values()
        self._engine.runtime.compose_stacks = frozenset([one.stack for one in wanted if compose_name(one)])

    def find_rival(self, wanted: DesiredReplica) -> ComposeRival | None:
        """Return the container with which Docker Compose runs the service of a replica, if it does."""
        return self._engine.runtime.rivals.get(wanted.service) if compose_name(wanted) else None

    def check_start(self, wanted: DesiredReplica, kept: ObservedReplica | None, then: Callable[[bool], None]) -> None:
        """Pass on whether a replica may start. `kept` is the container that it would get."""

        def decide(result: CallResult[bool]) -> None:
            then(result.value is True)

        if kept is not None and kept.state == "running":
            then(True)
        elif self.find_rival(wanted) is not None:
            then(False)
        elif not wanted.is_stopped:
            then(True)
        elif kept is not None and wanted.like_compose is not None and wanted.like_compose.starts_at_boot:
            self._engine.calls.run(Runtime.was_interrupted, kept.id, lane="call", then=decide)
        else:
            then(False)

    def yields_ports(self, wanted: DesiredReplica) -> bool:
        """Check whether the ports of a replica have to be free for Compose. That creates its container before it stops
        ours, and starts it at once afterwards."""
        rival, current = self.find_rival(wanted), self._table.tracked[wanted.key].current
        if current is not None and current.state == "running":
            return rival is not None and not rival.is_running
        return rival is not None or wanted.is_stopped

    def may_stop(self, old: ObservedReplica) -> bool:
        """Check whether the user's Traefik has another replica of the service, or will not get one soon."""
        now_ns, service = self._engine.context.now_ns(), (old.key.cluster, old.service)
        others = [one for one in self._table.running.values() if (one.key.cluster, one.service) == service]
        if old.is_unchecked or not others or not all(one.is_unchecked for one in others):
            return True
        spec = self._table.wanted[others[0].key].spec
        if spec.domains or not any(label.startswith("traefik.") for label in spec.container_labels):
            return True
        return now_ns >= self._waits_ns.setdefault(old.id, now_ns) + ns_from_s(MAX_CHECK_WAIT_S)

    def listed(self, replicas: Sequence[ObservedReplica]) -> None:
        """Give containers the names that have become free, or that earlier versions did not give."""
        if not (self._engine.runtime.compose_stacks or self._waits_ns):
            return
        self._waits_ns = {one.id: self._waits_ns[one.id] for one in replicas if one.id in self._waits_ns}
        taken, now_ns = {one.name for one in replicas}, self._engine.context.now_ns()
        self._renamed_ns = {key: at for key, at in self._renamed_ns.items() if now_ns - at < ns_from_s(RENAME_S)}
        for one in self._table.running.values():
            wanted = self._table.wanted[one.key]
            name = "" if wanted.spec.container_name else compose_name(wanted)
            if one.name and name and name not in taken and (one.id, name) not in self._renamed_ns:
                taken.add(name)
                self._renamed_ns[one.id, name] = now_ns
                self._engine.calls.run(Runtime.rename, one.id, name, lane="call", then=lambda _: None)
