"""A random story of two databases with backups in one repository."""

import random

from engine_yard import EngineYard

from raftyard.actors.requests import BackUpVolume, CancelBackupJob, MoveVolume, RestoreVolume, UseVolume
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.machine import ClusterState

NODES = ("node_0", "node_1", "node_2")
MOUNTS = {"data": {"source": "data"}, "/srv/db": {"type": "bind", "source": "/srv/db"}}
REPOSITORY = "/mnt/backups"


class BackupStory:
    def __init__(self, seed: int) -> None:
        self.chance = random.Random(f"backup story/{seed}")
        own = {f"0/{node}": SimulatedEngine(random.Random(f"{seed}/{node}")) for node in NODES[1:]}
        self.yard = EngineYard(seed, nodes=len(NODES), node_engines=own, checked=False)
        self.engines = {"": self.yard.engine} | own
        self.repositories = self.yard.engine.volumes.repositories
        self.repositories.epoch_ns = self.yard.system.wall_ns
        for engine in own.values():
            engine.volumes.repositories = self.repositories
        self.copies: dict[str, list[SimulatedVolume]] = {name: [] for name in MOUNTS}
        """What existed of each volume at the last check."""
        self.discarded: list[tuple[str, str]] = []
        self.may_start_empty = dict.fromkeys(MOUNTS, False)

    def tell(self, steps: int) -> None:
        with self.yard:
            self.yard.begin()
            self.pass_time(2)
            for number, (name, mount) in enumerate(MOUNTS.items(), 1):
                backup = {"volume": name, "to": REPOSITORY, "password": "secret", "schedule": "*/4 * * * * *"}
                backup |= {"keep": {"last": 1}, "before": self.chance.choice(([], ["dump"]))}
                self.yard.serve(f"db{number}", volumes=[mount | {"target": "/data"}], backups=[backup])
            self.pass_time(12)
            for _ in range(steps):
                self.step()
                self.pass_time(self.chance.random() * 6)

    def step(self) -> None:
        yard, chance = self.yard, self.chance
        name, node = chance.choice([*MOUNTS]), chance.choice(NODES)
        match chance.randrange(12):
            case 0 | 1:
                self.lose_machine(name)
            case 2 | 3:
                known = [one.id for one in self.repositories.backups.get((REPOSITORY, name), ())]
                where, which = chance.choice((None, node)), chance.choice(["", *known])
                yard.later(RestoreVolume(volume=name, node=where, snapshot=which))
            case 4:
                yard.later(BackUpVolume(volume=name))
            case 5:
                yard.later(CancelBackupJob(volume=name))
            case 6:
                yard.later(MoveVolume(volume=name, node=node))
            case 7 | 8 if (state := self.state()) and name in state.volume_table().without_data:
                self.may_start_empty[name] = True
                yard.later(UseVolume(volume=name, node=node))
            case 9:
                yard.kill_program()
                self.pass_time(chance.random() * 5)
                yard.start_program()
            case 10:
                self.repositories.problem = chance.choice(("", "", "the connection was lost"))
            case 11:
                self.repositories.takes_s = {kind: chance.random() * 3 for kind in ("prepare", "backup", "restore")}

    def state(self) -> ClusterState | None:
        """That of the leader, if there is one."""
        front = self.yard.front()
        return None if front is None or front.leader is None else self.yard.state()

    def lose_machine(self, name: str) -> None:
        """An engine with this volume comes back with an empty disk. Nobody could have kept what was only there."""
        engine = next((one for one in self.engines.values() if name in one.volumes.named), None)
        if engine is not None:
            engine.restart(self.yard.system.now_ns, self.chance.random() * 3)
            while engine.lose(self.yard.system.now_ns):
                pass
            engine.volumes.named.clear()
            self.copies = {name: self.copies_of(name) for name in MOUNTS}

    def pass_time(self, for_s: float) -> None:
        until = self.yard.now + for_s
        while self.yard.now < until:
            self.yard.run(0.1)
            for engine in self.engines.values():
                engine.advance(self.yard.system.now_ns)
            for name in MOUNTS:
                self.check_copies(name)
                self.check_reported_backups(name)

    def copies_of(self, name: str) -> list[SimulatedVolume]:
        """Without what a move has left behind once a replica was running with the new copy."""
        if state := self.state():
            self.discarded = [key for key, one in state.volume_table().moving.leftovers.items() if not one.is_kept]
        named = [one.volumes.named for place, one in self.engines.items() if (place, name) not in self.discarded]
        backups = self.repositories.backups.get((REPOSITORY, name), {}).values()
        return [one.copy() for one in (*[volumes[name] for volumes in named if name in volumes], *backups)]

    def check_copies(self, name: str) -> None:
        """No step destroys the newest copy of a history, and none begins anew while there are backups, unless a user
        has said so."""
        before, now = self.copies[name], self.copies_of(name)
        for copy in before:
            assert any(one.contains(copy) for one in now), f"the newest copy of a history of {name} was destroyed"
        beginnings = {next(iter(one.written_ns)) for one in before if one.written_ns}
        has_backups = bool(self.repositories.backups.get((REPOSITORY, name)))
        if has_backups and any(next(iter(one.written_ns)) not in beginnings for one in now if one.written_ns):
            assert self.may_start_empty[name], f"a replica has started with an empty {name}, which has backups"
        self.copies[name] = now

    def check_reported_backups(self, name: str) -> None:
        """The newest backup that the cluster has reported can be restored, unless a newer one has replaced it."""
        state = self.state()
        record = None if state is None else state.volumes.backups().get(name)
        if record is not None and record.newest is not None:
            newest, stored = record.newest, self.repositories.backups[REPOSITORY, name]
            is_there = any(one.history == newest.history and one.time_ms >= newest.time_ms for one in stored)
            assert is_there, f"the backup {newest.id} of {name} is gone"
            assert self.repositories.is_intact[REPOSITORY], f"the backup {newest.id} of {name} cannot be read"
