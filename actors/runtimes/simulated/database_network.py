"""Connects the simulated databases of several engines with each other, and with their clients."""

from collections import defaultdict
from collections.abc import Callable
from threading import RLock

from .database_data import Ledger


class DatabaseNetwork:
    """The network between simulated databases. reaches: whether two hosts are connected. copy_s: how long a full copy
    of a database takes."""

    def __init__(self, reaches: Callable[[str, str], bool] = lambda one, other: True) -> None:
        self.reaches = reaches
        self.copy_s = 0.5
        self.lock = RLock()
        self.members: dict[str, object] = {}
        """The running members, by address."""
        self.ledgers: defaultdict[str, Ledger] = defaultdict(Ledger)
        """The ledger of each database, by its volume."""
        self.copies = 0
        """The number of complete copies."""
        self._numbers = 0

    def new_number(self) -> int:
        """Return a unique number for a record, a disk or an address."""
        self._numbers += 1
        return self._numbers

    def new_address(self) -> str:
        return f"fd00::{self.new_number():x}"

    def broken(self) -> list[str]:
        """List the violations in all databases."""
        return [f"{volume}: {violation}" for volume, ledger in self.ledgers.items() for violation in ledger.broken]
