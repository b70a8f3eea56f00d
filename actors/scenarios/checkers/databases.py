"""Clients write to each database with standbys a few times per second, and remember what was acknowledged."""

from .base import Checker


class NoWriteLost(Checker):
    """Checks the simulated members, if nodes have their own engines."""

    name = "no-write-lost"
    promise = "a database with standbys keeps every write that it has acknowledged, in a single history"

    def passed(self, t_ns: int) -> None:
        for engine in self.inside.own_engines():
            for volume in list(engine.databases.network.ledgers):
                engine.databases.write(volume)
        self.ended()

    def ended(self) -> None:
        for engine in self.inside.own_engines()[:1]:
            for reason in engine.databases.network.broken():
                raise self.broken(reason)

    def why_impossible(self) -> str | None:
        engines = self.inside.own_engines()
        if not engines:
            return "all nodes share one machine; write `cluster: {hosts: 3}`"
        if not any(ledger.acknowledged for ledger in engines[0].databases.network.ledgers.values()):
            return "no database with standbys has taken a write; for other volumes, use the condition `lost() == 0`"
        return None
