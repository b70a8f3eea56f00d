"""The databases on one simulated engine: members of databases with standbys, and plain replicas with a volume."""

from collections.abc import Callable

from msgspec.structs import replace

from ...units import NS_PER_MS
from ..channel_buffers import ChannelBuffers
from ..interface import DesiredReplica
from .database_network import DatabaseNetwork
from .member import SimulatedMember
from .member_channel import MemberChannel
from .volume_store import SimulatedVolumes
from .volumes import SimulatedVolume, named_volumes

STEP_NS = 20 * NS_PER_MS
"""The shortest time between two steps of a member. The engine advances at least every 50 ms."""


class SimulatedDatabases:
    """The databases of one engine. `running` returns the engine's running replicas by ID."""

    def __init__(self, volumes: SimulatedVolumes, running: Callable[[], dict[str, DesiredReplica]]) -> None:
        self._volumes = volumes
        self._running = running
        self.network = DatabaseNetwork()
        self._host = ""
        self.members: dict[str, SimulatedMember] = {}
        """The running members, by the ID of their replica."""
        self._channels: dict[str, MemberChannel] = {}
        self._stepped_ns = 0

    def join(self, network: DatabaseNetwork, host: str) -> None:
        """Connect this engine to a network under the name `host`, so that it reaches the members on other engines. Call
        this before any replica starts."""
        self.network = network
        self._host = host

    def write(self, volume: str) -> None:
        """Let a client commit in each replica that has this volume and accepts writes, regardless of where the
        service's name routes to."""
        with self.network.lock:
            for id, wanted in self._running().items():
                if volume not in named_volumes(wanted, written=True):
                    continue
                if id in self.members:
                    self.members[id].write()
                else:
                    self._write_alone(volume)

    def _write_alone(self, volume: str) -> None:
        stored = self._volumes.named[volume]
        ledger = self.network.ledgers[volume]
        ledger.show(f"the replica on {self._host}", stored.database.records, 0)
        records = (*stored.database.records, self.network.new_number())
        stored.database = replace(stored.database, records=records)
        ledger.show(f"the replica on {self._host}", records, len(records))
        ledger.acknowledged += 1

    def find_served_data(self, volume: str) -> SimulatedVolume | None:
        """Return the data of the primary with this volume, if it runs here."""
        running = self._running()
        serving = [running[id] for id, member in self.members.items() if member.state == "serving"]
        return self._volumes.named[volume] if any(volume in named_volumes(replica) for replica in serving) else None

    # -- for the engine

    def start(self, id: str, wanted: DesiredReplica) -> str:
        """Start a member, and return its address."""
        network = self.network
        name = named_volumes(wanted, written=True)[0]
        with network.lock:
            member = SimulatedMember(network, self._host, self._volumes.named[name], network.ledgers[name])
            self.members[id] = network.members[member.address] = member
        return member.address

    def end(self, id: str, *, is_clean: bool) -> None:
        """Handle the end of a replica, which need not be a member."""
        if (member := self.members.pop(id, None)) is not None:
            with self.network.lock:
                member.stop(is_clean=is_clean)
                del self.network.members[member.address]
            self._close_channel(id)

    def talk(self, id: str, buffers: ChannelBuffers) -> MemberChannel:
        """Open a channel to a member. It replaces any earlier channel."""
        self._close_channel(id)
        self._channels[id] = MemberChannel(self.members[id], buffers)
        return self._channels[id]

    def _close_channel(self, id: str) -> None:
        if id in self._channels:
            self._channels.pop(id).close()

    def close_channels(self) -> None:
        """Close all channels, because the engine has ended."""
        for id in list(self._channels):
            self._close_channel(id)

    def advance(self, now_ns: int) -> None:
        if not self.members or now_ns - self._stepped_ns < STEP_NS:
            return
        self._stepped_ns = now_ns
        with self.network.lock:
            for id, member in self.members.items():
                if member.step(now_ns) and id in self._channels:
                    self._channels[id].report(now_ns)
