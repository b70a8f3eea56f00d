"""Mounts all pools, and answers requests. The arguments are the directories of pools and volumes, and a socket."""

import logging
import socket
import sys
import time
from contextlib import suppress
from pathlib import Path
from threading import Thread

from .docker_volumes import restore_mount_points
from .host import HostPools
from .requests import answer_request
from .system import Refused

_RETRY_S = 5.0
_log = logging.getLogger("pool")


def _mount_pool(pools: HostPools, name: str) -> None:
    while True:
        try:
            pools.find(name)
            return
        except (OSError, Refused) as error:
            _log.warning("cannot mount pool=%s reason=%s", name, error)
            time.sleep(_RETRY_S)


def main(folder: Path, ordinary: Path, address: Path) -> None:
    folder.mkdir(0o700, exist_ok=True)
    restore_mount_points(ordinary, folder)
    pools = HostPools(folder, ordinary)
    for name in pools.names():
        Thread(target=_mount_pool, args=(pools, name), daemon=True).start()
    with socket.socket(socket.AF_UNIX) as listener:
        address.unlink(missing_ok=True)
        listener.bind(str(address))
        address.chmod(0o666)  # Only the server's user can enter its directory.
        listener.listen()
        while True:
            with suppress(ConnectionError):
                Thread(target=answer_request, args=(pools, listener.accept()[0]), daemon=True).start()


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
