"""The command `talk` in a simulated member: it reads orders and writes reports, as lines of text."""

from ...units import NS_PER_MS
from ..channel_buffers import ChannelBuffers
from .member import ReadOrder, SimulatedMember

REPEAT_NS = 500 * NS_PER_MS
"""The interval at which an unchanged report is repeated."""


class MemberChannel:
    """Implements `OpenEnd`."""

    def __init__(self, member: SimulatedMember, buffers: ChannelBuffers) -> None:
        self._member = member
        self._buffers = buffers
        self._rest = b""
        self._reported = "", 0
        buffers.on_client = self._read

    def resize(self, rows: int, columns: int) -> None:
        """Do nothing, because nothing depends on the size."""

    def signal(self, name: str) -> None:
        """Close the channel, whatever the signal."""
        self.close()

    def close(self) -> None:
        """End the channel. The member keeps running."""
        self._buffers.end(0)

    def report(self, now_ns: int) -> None:
        text = self._member.report()
        before, at_ns = self._reported
        is_due = text != before or now_ns - at_ns >= REPEAT_NS
        if is_due and self._buffers.exit_code is None and self._buffers.has_room:
            self._reported = text, now_ns
            self._buffers.add(f"{text}\n".encode())

    def _read(self) -> None:
        while data := self._buffers.next_input():
            self._buffers.consume(len(data))
            *lines, self._rest = (self._rest + data).split(b"\n")
            for line in lines:
                self._member.new_order = _order_in(line) or self._member.new_order


def _order_in(text: bytes) -> ReadOrder | None:
    """Parse an order, or return None if it is malformed."""
    try:
        group, disk, slot, epoch, verb, address, line, _ = text.decode().split()
        pairs = [pair.split(":") for pair in line.split(",") if line != "-"]
        history = tuple([(int(line_epoch), int(start)) for line_epoch, start in pairs])
        return ReadOrder(group, disk, int(slot), int(epoch), verb, "" if address == "-" else address, history)
    except ValueError:
        return None
