"""Keeps the commands that a host has accepted for a cluster until they are in its log.

Each command is a file of its own, so storing one costs the same however many wait, and a full disk cannot prevent its
removal.
"""

import os
from contextlib import suppress
from errno import ENOSPC
from pathlib import Path

import msgspec

from .base import StorageBroken
from .checked_file import broken, encode_checked, read_checked
from .durable_files import replacing
from .simulated import DiskFaults
from .simulated_disk import SimulatedDisk
lazy from .encryption import Cipher

_PREFIX = "waiting-"


class StoredCommand(msgspec.Struct, frozen=True, kw_only=True):
    """A command with the identity under which the log applies it once (`raft/sessions.py`)."""

    session: str
    sequence: int
    command: bytes
    rules: int
    """The rules that must be in effect before it is sent."""


class WaitingCommands:
    """Keeps commands in memory, where they outlive actors. Only one thread at a time may use it."""

    def __init__(self) -> None:
        self.commands: dict[int, StoredCommand] = {}
        """By their numbers, which give their order."""
        self.unreadable: dict[int, str] = {}
        """Why the commands with these numbers could not be read."""

    def store(self, number: int, command: StoredCommand) -> None:
        """Add or replace a command, which is durable when this returns. Raises StorageBroken."""
        self.commands[number] = command

    def remove(self, number: int) -> None:
        """Remove a command, if it is there. A crash can bring it back, and its session then keeps it from being applied
        again."""
        self.commands.pop(number, None)


class CommandFiles(WaitingCommands):
    """Keeps commands in the folder of a cluster."""

    def __init__(self, folder: Path, cipher: Cipher | None) -> None:
        super().__init__()
        self._folder = folder
        self._cipher = cipher

    def load(self) -> None:
        """Read all commands. A damaged file only costs its own command."""
        for unfinished in self._folder.glob(f".{_PREFIX}*.new"):
            with suppress(OSError):
                unfinished.unlink()
        for file in sorted(self._folder.glob(f"{_PREFIX}*.json")):
            digits = file.stem.removeprefix(_PREFIX)
            if digits.isdecimal():
                self._read(int(digits), file)

    def _read(self, number: int, file: Path) -> None:
        try:
            self.commands[number] = read_checked(
                file,
                "waiting",
                StoredCommand,
                if_newer="start the version that wrote it",
                if_damaged="delete it, and repeat the request if it is missing",
                cipher=self._cipher,
            )
        except (StorageBroken, FileNotFoundError) as error:
            self.unreadable[number] = str(error)

    def store(self, number: int, command: StoredCommand) -> None:
        # Unlike `write_checked`, this leaves the reserve of a full disk to the log. A client can try again.
        with broken(f"{self._folder} cannot be written"), replacing(self._find_file(number)) as file:
            file.write(encode_checked("waiting", command, self._cipher))
        super().store(number, command)

    def remove(self, number: int) -> None:
        with suppress(OSError):
            self._find_file(number).unlink()
        super().remove(number)

    def _find_file(self, number: int) -> Path:
        return self._folder / f"{_PREFIX}{number}.json"


class SimulatedCommands(WaitingCommands):
    """Keeps commands on a simulated disk. The caller lets the time of a sync pass before each write."""

    def __init__(self, faults: DiskFaults, disk: SimulatedDisk | None) -> None:
        super().__init__()
        self.faults = faults
        self.disk = disk or SimulatedDisk()

    def store(self, number: int, command: StoredCommand) -> None:
        with broken("the simulated disk cannot be written"):
            if self.faults.is_full:
                raise OSError(ENOSPC, os.strerror(ENOSPC))
            if error := self.disk.application_error:
                raise error
        super().store(number, command)

    def remove(self, number: int) -> None:
        if self.disk.fault != "read-only":
            super().remove(number)
