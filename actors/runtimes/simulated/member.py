"""A simulated member of a database with standbys: PostgreSQL together with the driver `standbys/postgres/`."""

from typing import Any, NamedTuple

from msgspec.structs import replace

from ...standbys.election import State
from ...state.values.standbys import FIRST, Line
from ...units import NS_PER_MS, ns_from_s
from .database_data import DatabaseData, Ledger, begins_with
from .database_network import DatabaseNetwork
from .volumes import SimulatedVolume

BUSY_NS = 100 * NS_PER_MS
"""How long the server takes to start, to stop, or to replay what it has."""
STREAMS_NS = 1_400 * NS_PER_MS
"""For how long a standby still reports that it streams after its primary has fallen silent."""
ALONE_NS = 5_000 * NS_PER_MS
"""A primary drops a standby that has been silent for this long, and stops once it has had no standby for this long."""


class ReadOrder(NamedTuple):
    """The words of an order, which the driver's header describes."""

    group: str
    disk: str
    slot: int
    epoch: int
    verb: str
    address: str
    line: Line


class _Standby(NamedTuple):
    member: SimulatedMember
    offset: int
    heard_ns: int


class SimulatedMember:
    """A simulated member, which only acts in `step`. Its `data` is stored in the volume; all other state is lost with
    its container."""

    def __init__(self, network: DatabaseNetwork, host: str, volume: SimulatedVolume, ledger: Ledger) -> None:
        self._network = network
        self._host = host
        self._volume = volume
        self._ledger = ledger
        self.address = network.new_address()
        self.data = volume.database if volume.database.disk else replace(volume.database, disk=self._new_disk())
        self.state: State = "busy" if self.data.line else "empty"
        self.new_order: ReadOrder | None = None
        self._order: ReadOrder | None = None
        self._now_ns = self._busy_until_ns = self._accompanied_ns = 0
        self._is_paused = False
        self._standbys: dict[int, _Standby] = {}
        """The standbys of a primary, by slot."""
        self._barrier = 0
        self._waiting: list[int] = []
        """The offsets of the commits that no standby has confirmed yet."""
        self._streams_until_ns = 0
        self._copied_ns: int | None = None
        """When the current copy will be complete."""
        self._is_foreign = False
        self._upgrade = ""
        """Its step in a major upgrade."""

    def _new_disk(self) -> str:
        return f"{self._network.new_number():08x}"

    def _store(self, *, claims: bool = False, **changed: Any) -> None:
        """Change the member's data. Nothing is written to a volume before the member has begun to create or copy data
        there."""
        self.data = replace(self.data, **changed)
        if claims or self._volume.database.disk:
            self._volume.database = self.data

    def _append(self) -> int:
        """Append a record, and return the offset after it."""
        self._store(records=(*self.data.records, self._network.new_number()))
        return len(self.data.records)

    def _become(self, state: State) -> None:
        self.state = state
        self._busy_until_ns = self._now_ns + BUSY_NS
        self._accompanied_ns = self._now_ns
        self._streams_until_ns = 0

    # -- the driver

    def report(self) -> str:
        data = self.data
        is_sealed = self.state == "sealed"
        line = ",".join([f"{epoch}:{start}" for epoch, start in data.line])
        at = f"{len(data.records)} {line}" if is_sealed else "0 -"
        lags = [f"{slot}:{len(data.records) - standby.offset}" for slot, standby in sorted(self._standbys.items())]
        words = {
            "streams=1": self._now_ns < self._streams_until_ns,
            "copies=1": self._copied_ns is not None,
            f"lags={','.join(lags)}": self.state == "serving" and bool(lags),
            "trouble=foreign": self._is_foreign,
            f"upgrade={self._upgrade}": bool(self._upgrade),
        }
        more = [word for word, applies in words.items() if applies]
        return " ".join([data.group or "-", data.disk, str(data.epoch), self.state, at, *more])

    def step(self, now_ns: int) -> bool:
        """Do what is due. Returns False while a backup has paused the container."""
        self._now_ns = now_ns
        self._is_paused = now_ns < self._volume.paused_until_ns
        if self._is_paused:
            self._accompanied_ns = now_ns
            return False
        if self.new_order is not None and self.state != "stopping":
            self._take(self.new_order)
            self.new_order = None
        order = self._order
        match self.state, order and order.verb:
            case "stopping", _ if now_ns >= self._busy_until_ns:
                self._become("busy")
            case "busy", _ if now_ns >= self._busy_until_ns:
                self._start()
            case "empty", "found":
                self._store(claims=True, line=FIRST)
                self._append()
                self._become("busy")
            case "empty", "rehearse":
                self._upgrade = "ready"
            case "empty", "import" if order is not None:
                self._import(order.address)
            case "sealed", "lead" if order is not None:
                self._promote(order)
            case "leading" | "serving", _:
                self._lead()
            case "empty" | "sealed" | "following", "follow" if order is not None and order.address:
                self._follow(order)
        return True

    def _take(self, order: ReadOrder) -> None:
        if order.disk != self.data.disk:
            return
        if order.verb == "rebuild":
            if order.group == self.data.group and order.epoch >= self.data.epoch:
                self._discard_data()
            return
        if order.group != self.data.group:
            self.stop(is_clean=True)
            self._store(group=order.group, disk=self._new_disk() if self.data.group else order.disk, epoch=0, line=())
            self._order = None
            self._is_foreign = False
            self._become("empty")
        if order.disk != self.data.disk or order.epoch < self.data.epoch:
            return
        if order.epoch > self.data.epoch:
            self.stop(is_clean=self.data.epoch == 0 or (bool(self._standbys) and order.verb != "follow"))
            self._store(epoch=order.epoch)
        if order.verb in ("lead", "share", "export"):
            self._upgrade = order.verb.removeprefix("lead")
            order = order._replace(verb="lead")
        self._order = order

    def _import(self, address: str) -> None:
        old = self._network.members.get(address)
        if isinstance(old, SimulatedMember) and self._network.reaches(self._host, old._host):
            self._store(claims=True, line=FIRST, records=old.data.records)
            self._become("busy")

    def _discard_data(self) -> None:
        self.stop(is_clean=False)
        records = () if self.data.line else self.data.records
        self._store(group="", disk=self._new_disk(), epoch=0, line=(), records=records)
        self._order = None
        self._become("empty")

    def stop(self, *, is_clean: bool) -> None:
        """End serving, streaming and copying. A primary that shuts down cleanly sends its standbys all that it has."""
        self._copied_ns = None
        if self.state in ("leading", "serving"):
            if is_clean:
                self._append()
                for standby in [follower.member for follower in self._standbys.values()]:
                    if standby.state == "following" and standby._primary() is self:
                        standby._receive(self)
                        standby._streams_until_ns = 0
            self._standbys = {}
            self._waiting = []
            self._become("stopping")
        elif self.state == "following":
            if is_clean and (primary := self._primary()) is not None:
                primary._standbys = {
                    slot: follower for slot, follower in primary._standbys.items() if follower.member is not self
                }
            self._become("busy")

    def _start(self) -> None:
        """Start the server. In epoch 0, only the order says who the founder is. After that, every start is sealed."""
        if self.data.epoch or (self._order is not None and self._order.verb != "found"):
            offset = len(self.data.records)
            self._store(line=tuple([(epoch, start) for epoch, start in self.data.line if start < offset]))
            self._become("sealed")
        elif self._order is not None:
            self._serve(len(self.data.records))

    # -- the primary

    def _promote(self, order: ReadOrder) -> None:
        """Promote the member, but only from the position for which it was elected. A promotion can therefore only
        happen once."""
        if order.line == (*self.data.line, (order.epoch, len(self.data.records))):
            self._store(line=order.line)
            self._barrier = self._append()
            self._become("leading")

    def _lead(self) -> None:
        self._standbys = {
            slot: standby for slot, standby in self._standbys.items() if self._now_ns - standby.heard_ns < ALONE_NS
        }
        confirmed = max([standby.offset for standby in self._standbys.values()], default=0)
        if self._standbys or self.data.epoch == 0:
            self._accompanied_ns = self._now_ns
        if self._standbys and confirmed >= self._barrier:
            self._serve(confirmed)
        elif self.state == "serving" and self._now_ns - self._accompanied_ns >= ALONE_NS:
            self.stop(is_clean=False)

    def _serve(self, offset: int) -> None:
        """Let clients see the records up to this offset."""
        if self._upgrade == "export":
            self.state = "serving"
        elif self.state != "serving" or (self._waiting and self._waiting[0] <= offset):
            self._ledger.show(f"the member on {self._host}", self.data.records, offset)
            self._ledger.acknowledged += len([commit for commit in self._waiting if commit <= offset])
            self.state = "serving"
            self._waiting = [commit for commit in self._waiting if commit > offset]

    def write(self) -> None:
        """Let a client commit, if the member admits it."""
        if self.state == "serving" and not self._is_paused and self._upgrade != "export":
            self._waiting.append(self._append())
            if self.data.epoch == 0:
                self._serve(len(self.data.records))

    # -- standbys

    def _primary(self) -> SimulatedMember | None:
        """Return the member at the ordered address, if it can be reached and has the replication slots of this
        epoch."""
        other = None if self._order is None else self._network.members.get(self._order.address)
        if not isinstance(other, SimulatedMember) or not self._network.reaches(self._host, other._host):
            return None
        has_slots = (other.data.group, other.data.epoch) == (self.data.group, self.data.epoch)
        return other if has_slots and other.state in ("leading", "serving") and not other._is_paused else None

    def _follow(self, order: ReadOrder) -> None:
        primary = self._primary()
        if self.state == "sealed" and _leads_to(self.data, order.line):
            self._store(line=order.line)
            self._become("following")
        elif primary is None:
            self._copied_ns = None
        elif self.state == "following":
            # What arrives in this step is confirmed in the next one.
            primary._standbys[order.slot] = _Standby(self, len(self.data.records), primary._now_ns)
            self._receive(primary)
        else:
            self._copy(primary, order.line)

    def _receive(self, primary: SimulatedMember) -> None:
        self._streams_until_ns = self._now_ns + STREAMS_NS
        if primary.data.records is not self.data.records:
            if not begins_with(primary.data.records, self.data.records):
                self._ledger.broken.append(f"mixed: the member on {self._host} streams from another history")
            self._store(records=primary.data.records)

    def _copy(self, primary: SimulatedMember, line: Line) -> None:
        """Copy the primary's data. The present data stays until the copy is complete, and another database's data is
        never replaced."""
        self._is_foreign = not begins_with(primary.data.records, self.data.records[:1])
        if self._is_foreign:
            return
        if self._copied_ns is None:
            self._store(claims=True)
            self._copied_ns = self._now_ns + ns_from_s(self._network.copy_s)
        elif self._now_ns >= self._copied_ns:
            self._store(records=primary.data.records, line=line)
            self._copied_ns = None
            self._network.copies += 1
            self._become("busy")


def _leads_to(data: DatabaseData, line: Line) -> bool:
    """Check whether the history of this data is a prefix of `line`."""
    own = len(data.line)
    return line[:own] == data.line and (len(line) == own or len(data.records) <= line[own][1])
