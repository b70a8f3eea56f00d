"""A random story of a database with standbys on the real actors: faults and changes that overlap, and then peace.

Throughout, no acknowledged write is lost, clients see one history, and no standby mixes two. In the end, the database
takes writes, and has both standbys.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from random import Random
from typing import Any

from database_hosts import SERVICE, VOLUME, DatabaseHosts, shop

from raftyard.actors.requests import (
    BackUpVolume,
    ChangeStack,
    RemoveStack,
    RollBackService,
    UpdateNodeRequest,
)
from raftyard.actors.runtimes.simulated.database_data import begins_with


class StandbyStory:
    def __init__(self, seed: int) -> None:
        self.chance = chance = Random(f"standby story/{seed}")
        self.hosts = DatabaseHosts(chance.choice((3, 3, 4, 5)))
        self.file: dict[str, Any] = {"standbys": 2, "backup": chance.choice((None, {}))}
        self.faults: dict[str, tuple[float, ExitStack]] = {}
        """By host: when its fault ends, and how."""
        self.told: list[str] = []
        usual = [
            self.crash,
            self.restart_engine,
            self.break_engine,
            self.power_off,
            self.kill_server,
            self.cut_off,
            self.isolate,
        ]
        usual += [self.drain, self.update, self.roll_back, self.scale, self.back_up]
        # Without standbys, a lost disk is lost data.
        rare = chance.choice(([self.lose_disk], [self.toggle_standbys, self.remove_stack]))
        self.steps: list[Callable[[str], None]] = [
            *chance.sample(usual, chance.randint(2, len(usual))),
            *rare,
        ]

    def tell(self, steps: int) -> None:
        hosts, chance = self.hosts, self.chance
        with hosts:
            hosts.network.copy_s = chance.choice((0.2, 3))
            hosts.repositories.takes_s["backup"] = chance.choice((0, 4))
            hosts.replace_after(chance.choice((1, 30)))
            at_first = chance.choice((0, 2))
            # A rollback would remove standbys that were added later.
            hosts.deploy(**self.file | {"standbys": 2 if self.lose_disk in self.steps else at_first})
            self.pass_time(chance.choice((0.5, 4)))
            hosts.deploy(**self.file)
            try:
                for _ in range(steps):
                    self.pass_time(chance.choice((0.3, 2, 8)) * chance.random())
                    name = chance.choice([*hosts.hosts, *[hosts.primary() or "a"] * 3, hosts.leading_host() or "a"])
                    step = chance.choice(self.steps)
                    self.told.append(f"{hosts.now_s:.1f} {step.__name__} {name}")
                    step(name)
                self.recover()
            except AssertionError as error:
                error.add_note("\n".join(self.told))
                raise

    def pass_time(self, for_s: float) -> None:
        end_s = self.hosts.now_s + for_s
        while self.hosts.now_s < end_s:
            self.hosts.run(0.05)
            for name in [name for name, (until_s, _) in self.faults.items() if until_s <= self.hosts.now_s]:
                self.told.append(f"{self.hosts.now_s:.1f} {name} is back")
                self.faults.pop(name)[1].close()

    def recover(self) -> None:
        hosts = self.hosts
        while self.faults:
            self.pass_time(0.5)
        self.pass_time(3)
        for name in hosts.hosts:
            hosts.update_node(name, availability="active")
        hosts.deploy(**self.file | {"standbys": 2, "deploy": {"replicas": 1}})
        hosts.soon(lambda: hosts.is_complete() and hosts.state().active_update(SERVICE) is None, 120)
        hosts.until_written()
        told = hosts.ledger.told
        hosts.soon(lambda: all(begins_with(one.data.records, told) for one in hosts.members().values()))

    # -- faults

    def crash(self, name: str) -> None:
        self.hosts.crash_member(name)

    def restart_engine(self, name: str) -> None:
        engine = self.hosts.engine(name)
        engine.restart(engine._now_ns, 3 * self.chance.random(), loses_replicas=self.chance.random() < 0.5)

    def break_engine(self, name: str) -> None:
        self.for_a_while(name, self.chance.choice((self.hosts.stopped_engine, self.hosts.frozen_engine))(name))

    def power_off(self, name: str) -> None:
        self.for_a_while(name, self.hosts.dead_host(name))

    def kill_server(self, name: str) -> None:
        self.for_a_while(name, self.hosts.dead_server(name))

    def cut_off(self, name: str) -> None:
        self.for_a_while(name, self.hosts.cut_off(name))

    def isolate(self, name: str) -> None:
        self.for_a_while(name, self.hosts.isolated_containers(name))

    def for_a_while(self, name: str, fault: AbstractContextManager[None]) -> None:
        if name not in self.faults:
            self.faults[name] = (
                self.hosts.now_s + self.chance.choice((1, 5, 15)) * self.chance.random(),
                ExitStack(),
            )
            self.faults[name][1].enter_context(fault)

    def lose_disk(self, name: str) -> None:
        """Only if two other members have data that counts."""
        hosts = self.hosts
        database = hosts.state().database_table().get(SERVICE) if hosts.up() else None
        if database is not None and database.group.founder is None and None not in database.engines:
            others = [hosts.members()[other].data for other in hosts.members() if other != name]
            if len([one for one in others if one.line and one.disk in database.group.disks]) >= 2:
                hosts.lose_disk(name)

    # -- users

    def ask(self, request: Any) -> None:
        """It may be refused, or find no leader."""
        if self.hosts.up():
            self.hosts.later(self.chance.choice(self.hosts.up()), request)

    def deploy(self, **changed: Any) -> None:
        self.file |= changed
        self.ask(ChangeStack(stack="shop", body=shop(**self.file)))

    def drain(self, name: str) -> None:
        drains = [{"availability": "drain", "drain": {"move_volumes": moves}} for moves in (False, True)]
        body = self.chance.choice([*drains, {"availability": "active"}])
        self.told[-1] += f" {body}"
        self.ask(UpdateNodeRequest(node=self.hosts.node_of(name), body=body))

    def update(self, _: str) -> None:
        self.deploy(image=f"postgres:17.{len(self.told)}")

    def roll_back(self, _: str) -> None:
        self.ask(RollBackService(service=SERVICE, confirm=True))

    def scale(self, _: str) -> None:
        self.deploy(deploy={"replicas": 0})
        self.pass_time(2 * self.chance.random())
        self.deploy(deploy={"replicas": 1})

    def back_up(self, _: str) -> None:
        self.ask(BackUpVolume(volume=VOLUME))

    def toggle_standbys(self, _: str) -> None:
        self.deploy(standbys=2 - self.file["standbys"])

    def remove_stack(self, _: str) -> None:
        self.ask(RemoveStack(stack="shop"))
        self.pass_time(2 * self.chance.random())
        self.deploy()
