"""`python -m mirror send|receive DIRECTORY SOCKET [OPTIONS]`. Raftyard listens at the socket; a number is an open file,
and `-` the standard input and output. The options are the arguments of `Receiver`, in JSON."""

from __future__ import annotations

import json
import os
import socket
import sys
from typing import Any, BinaryIO, Literal

from .frames import CHUNK, Frames
from .journal import OtherFiles
from .receiver import NoRoom, Receiver
from .records import SIZE
from .sender import Sender

_OTHER_FILES = (
    b"the directory is not empty there, and a move overwrites nothing; delete or rename it there, "
    b"or, if both hosts see the same network drive, set anywhere: true in x-raftyard of the mount"
)


class Standard:
    """The standard input and output as a socket."""

    def recv(self, count: int) -> bytes:
        return os.read(0, count)

    def makefile(self, mode: Literal["rb"], buffering: int) -> BinaryIO:
        return open(0, mode, buffering)

    def sendall(self, data: bytes | bytearray | memoryview) -> None:
        view = memoryview(data)
        while view:
            view = view[os.write(1, view) :]


def send(folder: str, connection: socket.socket | Standard, frames: Frames) -> None:
    """Send one round for each byte that arrives."""
    sender = Sender(folder, frames.write)
    size = sender.size()
    frames.tell(b"t", str(size).encode())
    frames.write(b"#" + SIZE.pack(size))
    while connection.recv(1):
        sender.send()
        frames.end_round()


def receive(folder: str, connection: socket.socket | Standard, frames: Frames, options: dict[str, Any]) -> None:
    """Receive rounds until the connection ends."""
    data = connection.makefile("rb", buffering=CHUNK)

    def read(count: int) -> bytes:
        found = data.read(count)
        if len(found) < count:
            raise EOFError
        return found

    receiver = Receiver(
        folder,
        read,
        options.get("journal", ""),
        dict(options.get("users", ())),
        dict(options.get("groups", ())),
    )
    receiver.clear()
    while True:
        receiver.receive()
        frames.tell(b".")


def main(role: str, folder: str, address: str, options: str = "{}") -> None:
    """Run until Raftyard closes the connection."""
    os.umask(0)
    connection: socket.socket | Standard
    if address == "-":
        connection = Standard()
    elif address.isdigit():
        connection = socket.socket(fileno=int(address))
    else:
        connection = socket.socket(socket.AF_UNIX)
        connection.connect(address)
    frames = Frames(connection)
    try:
        if role == "send":
            send(folder, connection, frames)
        else:
            receive(folder, connection, frames, json.loads(options))
    except (EOFError, ConnectionError):
        pass
    except OtherFiles:
        frames.tell(b"!", _OTHER_FILES)
    except NoRoom as error:
        frames.tell(b"!", str(error).encode())
    except Exception as error:
        frames.tell(b"!", f"{type(error).__name__}: {error}".encode(errors="replace"))


if __name__ == "__main__":
    main(*sys.argv[1:])
