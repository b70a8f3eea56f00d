"""A random story of services with volumes and directories on several hosts."""

import os
import random
from typing import Any

from engine_yard import EngineYard
from volume_history import OneHistory

from raftyard.actors.requests import (
    AddNodeRequest,
    CancelVolumeMove,
    MoveVolume,
    RemoveNodeRequest,
    RemoveService,
    RemoveVolume,
    UpdateNodeRequest,
    UseVolume,
)
from raftyard.actors.runtimes.interface import ReplicaKey
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.specs.volumes import SLOT

NODES = 4
DIRECTORY = "/srv/db"
NAMES = ("data", "logs", f"own-{SLOT}", "", DIRECTORY)
STEP_S = 0.1


class VolumeStory:
    """Services come, change and go, and every now and then a host is drained, cut off, restarted or removed."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(f"volume story/{seed}")
        own = {f"0/node_{i}": SimulatedEngine(random.Random(f"{seed}/{i}"), EngineFaults()) for i in range(1, NODES)}
        self.yard = EngineYard(seed, nodes=NODES, node_engines=own, observe=self.observe, checked=False)
        self.engines = {"": self.yard.engine} | own
        self.history = OneHistory(self.engines)
        self.removed: list[str] = []
        for name in ("data", "logs", DIRECTORY):
            for place in self.chance.sample([*self.engines], self.chance.choice((0, 0, 1, 1, 2))):
                writer = ReplicaKey("compose", place, 0)
                self.engines[place].volumes.named[name] = SimulatedVolume(written_ns={writer: 0})

    def observe(self, *step: Any) -> None:
        self.history.observe(*step)

    def tell(self, steps: int) -> None:
        with self.yard:
            self.yard.begin()
            for _ in range(3):
                self.change_service()
                self.pass_time(self.chance.random())
            self.pass_time(3)
            for _ in range(steps):
                self.step()
                self.pass_time(self.chance.random() * 4)
            self.settle()

    def pass_time(self, for_s: float) -> None:
        until = self.yard.now + for_s
        while self.yard.now < until:
            self.yard.run(STEP_S)
            self.history.check(self.yard.system.now_ns)

    def step(self) -> None:
        yard, chance, now_ns = self.yard, self.chance, self.yard.system.now_ns
        node = f"node_{chance.randrange(NODES)}"
        engine = self.engines["" if node == "node_0" else f"0/{node}"]
        match chance.randrange(24):
            case 0 | 1 | 2 | 3:
                self.change_service()
            case 4:
                yard.later(RemoveService(service=f"db{chance.randrange(3)}"))
            case 5 | 6:
                yard.later(UpdateNodeRequest(node=node, body={"availability": "drain"}))
            case 7 | 8:
                yard.later(UpdateNodeRequest(node=node, body={"availability": "active"}))
            case 9:
                engine.restart(now_ns, chance.random() * 12, loses_replicas=chance.random() < 0.5)
            case 10:
                engine.kill(now_ns)
            case 11:
                yard.kill_program()
                self.pass_time(chance.random() * 5)
                yard.start_program()
            case 12 | 13 if yard.front() is not None and node in yard.names():
                yard.heal()
                yard.cut(*yard.around(node))
                if chance.random() < 0.5:  # Its power fails.
                    engine.restart(now_ns, 5 + chance.random() * 10, loses_replicas=True)
            case 14 if yard.front() is not None:
                yard.heal()
            case 15:
                volume = chance.choice(("data", "logs", "own-1", "db1.1:anonymous", DIRECTORY))
                yard.later(UseVolume(volume=volume, node=node))
            case 16:
                yard.later(RemoveVolume(volume=chance.choice(("data", "logs", "own-1", DIRECTORY)), node=node))
            case 17 | 18 | 19 | 20:
                volume = chance.choice(
                    ("data", "data", "logs", "own-1", "own-2", "db1.1:anonymous", DIRECTORY, DIRECTORY)
                )
                yard.later(MoveVolume(volume=volume, node=node))
            case 21:
                yard.later(CancelVolumeMove(volume=chance.choice(("data", "logs", "own-1", DIRECTORY))))
            case 22:
                body = {"availability": "drain", "drain": {"move_volumes": True}}
                yard.later(UpdateNodeRequest(node=node, body=body))
            case 23:
                if self.removed:
                    yard.later(AddNodeRequest(name=self.removed.pop()))
                else:
                    self.removed.append(node)
                    yard.later(RemoveNodeRequest(address=node))

    def change_service(self) -> None:
        chance, number = self.chance, self.chance.randrange(3)
        volumes = [
            {"type": "bind" if name == DIRECTORY else "volume", "source": name, "target": f"/in/{name[:3] or 'slot'}"}
            for name in chance.sample(NAMES, chance.randrange(3))
        ]
        self.yard.change(
            f"db{number}",
            volumes=volumes,
            replicas=chance.choice((0, 1, 1, 2, 3)),
            env={"VERSION": str(chance.randrange(4))},
            update={
                "parallelism": chance.randrange(3),
                "order": chance.choice(("start-first", "stop-first")),
                "monitor_s": 1,
            },
            stop_grace_period_s=chance.choice((0, 1)),
        )

    def settle(self) -> None:
        """Peace: everything that can run does so."""
        yard = self.yard
        yard.heal()
        yard.until(lambda: yard.front() is not None and yard.front().leader is not None, within_s=60)
        self.pass_time(30)
        waiting = [yard.state().why_waiting(service.name) for service in yard.state().services()]
        for reason in filter(None, waiting):
            assert "not reported" not in reason, reason


def seeds(count: int) -> range:
    base = int(os.environ.get("RAFTYARD_SEED", "0"))
    return range(base, base + count)
