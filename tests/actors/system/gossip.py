"""Actors that gossip at random, for tests of determinism."""

from typing import Any

from raftyard.actors.system import Actor, Restart, Virtual


class Gossip(Actor):
    """Sends numbers around at random, on timers, and now and then crashes: much of what a system can do."""

    def __init__(self, peers: tuple[str, ...]) -> None:
        self.peers = peers

    def on_start(self) -> None:
        self.arm()

    def arm(self) -> None:
        self.timer = self.context.after(self.context.random.uniform(0.001, 0.01), "tick")

    def on_receive(self, message: Any) -> None:
        draw = self.context.random.random()
        if message == "tick":
            self.arm()
            self.context.send(self.context.random.choice(self.peers), 3)
        elif draw < 0.02:
            self.context.emit("crash", node=self.context.name, at=message)
            raise RuntimeError("planned")
        elif message > 0:
            self.timer.cancel()
            self.arm()
            if draw > 0.8:
                self.context.emit("heard", node=self.context.name, at=message)
            to = self.context.random.choice(self.peers)
            self.context.deliver(int(draw * 1e6), to, message - 1)
            self.context.send(to, message - 1)


def gossip(seed: int, shuffle_seed: int | None = None, **settings: Any) -> Virtual:
    system = Virtual(seed, shuffle_seed=shuffle_seed, **settings)
    names = tuple(f"node_{i}" for i in range(5))
    for name in names:
        system.spawn(Gossip, name, names, restart=Restart(limit=1_000))
    return system


def digest_of(seed: int, shuffle_seed: int | None = None) -> str:
    with gossip(seed, shuffle_seed) as system:
        system.run(2)
        return system.digest()
