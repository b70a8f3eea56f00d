"""Checks that the data of each volume has one history: a replica never starts on an engine that does not have the
newest data, unless a user has said so, and no volume is written on two engines at once.

What the engines themselves know counts, not what the cluster has recorded. Only the decisions of users are read from
the log.
"""

from collections.abc import Mapping
from typing import Any

from raftyard.actors.raft import sessions
from raftyard.actors.raft.events import is_application
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands

Copies = dict[str, SimulatedVolume]
"""The data of a volume by engine."""


class OneHistory:
    """`engines` by the names that they have in the log. `observe` has to see all steps of all members."""

    def __init__(self, engines: Mapping[str, SimulatedEngine]) -> None:
        self.engines = engines
        self.state = ClusterState()
        """What was agreed on, applied entry by entry."""
        self._machine = sessions.Sessions(self)
        self._applied = 0
        self._term = 0
        self._ignored: dict[str, dict[str, int]] = {}
        """Where a user has abandoned data of a volume, and the first task that counts there again."""
        self._seen: dict[tuple[str, str, int], None] = {}
        """The starts that were checked: the volume, the engine, and the task. Task 0 is another program."""

    # -- what users have decided

    def observe(self, core: Any, event: Any, ready: Any) -> None:
        """A member is about to apply entries. The first one that does tells what they are."""
        if ready.apply is None:
            return
        first = ready.apply.first_index
        entries = zip(ready.apply.terms, ready.apply.payloads, strict=True)
        for index, (term, payload) in enumerate(entries, first):
            if index == self._applied + 1:
                self._applied, self._term = index, term
                if is_application(payload):
                    self._machine.apply(index, payload)

    def apply(self, index: int, payload: bytes) -> dict[str, Any]:
        table, volumes = self.state.node_table(), self.state.volume_table()
        before, nodes = dict(volumes.places), len(table.present())
        outcome = self.state.apply(index, self._term, commands.decode(payload))
        for name in before.keys() | volumes.places.keys():
            old, new = before.get(name), volumes.places.get(name)
            if new is None and name.endswith(":anonymous"):
                self._ignore(name, *self.engines)  # The slot no longer exists.
            elif new is not None and new.is_chosen and new != old:
                self._ignore(name, *[engine for engine in self.engines if engine not in new.engines])
        if len(table.present()) < nodes:
            self._check_removal()
        return {"ok": outcome.ok, "code": outcome.code, "reason": outcome.reason, "version": outcome.version}

    def snapshot(self) -> bytes:
        return self.state.snapshot()

    def restore(self, data: bytes) -> None:
        raise NotImplementedError("a log is only told from its start")

    def _ignore(self, name: str, *engines: str) -> None:
        self._ignored[name] = dict.fromkeys(engines, self.state._tables.tasks.next_id)

    # -- what the engines have

    def check(self, now_ns: int) -> None:
        """Raises AssertionError if something has been written where it should not."""
        for engine in self.engines.values():
            engine.advance(now_ns)
        for name, copies in self._volumes():
            writing = [place for place, copy in copies.items() if now_ns in copy.written_ns.values()]
            assert len(writing) < 2, f"{name} is written on {writing} at once"
            for place, copy in copies.items():
                for writer in copy.written_ns:
                    has_started = writer in self.engines[place].starts  # Otherwise, the data was copied.
                    if has_started and (name, place, writer.task) not in self._seen:
                        self._seen[name, place, writer.task] = None
                        newer = [other for other, data in copies.items() if not copy.contains(data)]
                        assert not newer, f"task {writer.task} has started on {place!r}, but {name} is newer on {newer}"

    def _volumes(self) -> list[tuple[str, Copies]]:
        """The copies of each volume, without data that was abandoned."""
        found: dict[str, Copies] = {}
        for place, engine in self.engines.items():
            named = {name: (name, data) for name, data in engine.volumes.named.items()}
            slots = {
                one.name: (f"{one.service}.{one.slot}:anonymous", data)
                for one, data in engine.volumes.anonymous.items()
            }
            for id, (name, data) in (named | slots).items():
                from_task = self._ignored.get(name, {}).get(place, 0)
                counted = {writer: ns for writer, ns in data.written_ns.items() if writer.task >= from_task}
                found.setdefault(id, {})[place] = SimulatedVolume(written_ns=counted)
        return list(found.items())

    def _check_removal(self) -> None:
        """A node has left. The newest data of all named volumes is still on an engine of the cluster."""
        table = self.state.node_table()
        left = {table.engine_of(record.number): None for record in table.present()}
        for name, copies in self._volumes():
            if name in self.state.volume_table().places:
                newest = [place for place, copy in copies.items() if all(map(copy.contains, copies.values()))]
                assert any(place in left for place in newest), f"the newest data of {name} has left with {newest}"
