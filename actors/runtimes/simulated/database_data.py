"""What a simulated database stores in its volume, and what has been acknowledged to its clients."""

import msgspec

from ...state.values.standbys import Line

Records = tuple[int, ...]
"""A history. Each record is unique, and the first one identifies the database. Offsets count records."""


class DatabaseData(msgspec.Struct, frozen=True, kw_only=True):
    """The data of a database. Only members use the fields after `records`. `line` is empty unless the records belong to
    the `group`."""

    records: Records = ()
    group: str = ""
    disk: str = ""
    epoch: int = 0
    line: Line = ()


def begins_with(whole: Records, part: Records) -> bool:
    return whole[: len(part)] == part


class Ledger:
    """What the clients of one database know. `broken` lists the violations of what they were promised."""

    def __init__(self) -> None:
        self.told: Records = ()
        """The records that clients have read, or were told are committed."""
        self.acknowledged = 0
        """The number of successful writes."""
        self.broken: list[str] = []

    def show(self, server: str, records: Records, offset: int) -> None:
        """Record that a server with these records has let clients see them up to an offset."""
        if begins_with(self.told, records) and records != self.told:
            self.broken.append(f"lost: {server} serves without {len(self.told) - len(records)} acknowledged records")
        elif not begins_with(records, self.told):
            self.broken.append(f"two histories: {server} serves other records than those that were acknowledged")
        elif offset > len(self.told):
            self.told = records[:offset]

    def accept_loss(self) -> None:
        """Record that a user has chosen older data, with which the next server may continue."""
        self.told = ()
