"""Knocker: makes one connection attempt to find out whether the machine of a silent host answers."""

from ...messages import Message
from ...other_hosts.host_table import HostTable
from ...programs.fence.knocking import Knock
from ...system import Actor
from ...units import NS_PER_MS


class Knocked(Message, frozen=True, kw_only=True, gc=False):
    """To the Engine: the result of a connection that was attempted after `asked_ms`."""

    host: str
    asked_ms: int
    result: Knock


class Knocker(Actor):
    """Probes the host, sends the result to the actor `engine`, and stops."""

    dedicated_thread = True
    may_be_abandoned = True

    def __init__(self, engine: str, hosts: HostTable, host: str) -> None:
        super().__init__()
        self._engine = engine
        self._hosts = hosts
        self._host = host

    def on_start(self) -> None:
        self.context.after(0.0, Message())

    def on_receive(self, message: object) -> None:
        asked_ms = self.context.now_ns() // NS_PER_MS
        result = self._hosts.knock(self._host)
        self.context.send(self._engine, Knocked(host=self._host, asked_ms=asked_ms, result=result))
        self.context.stop()
