"""A reader of docs/laptop.md whose cluster has three hosts."""

from pathlib import Path

from reader import Block
from walker import Walker, part

from benchmarks._hosts import Host

RESTARTS = "### Restart Raftyard or the engine"
"""From there on, the page is about a single machine."""


def blocks_for_hosts() -> list[Block]:
    """The part of the page about containers that applies to several hosts."""
    blocks = part("docs/laptop.md", "Containers")
    end = next(number for number, block in enumerate(blocks) if RESTARTS in block.prose)
    return blocks[:end]


class HostWalker(Walker):
    """Types on the first host, asks the second one for pages, and sees the containers of all."""

    def __init__(self, folder: Path, hosts: list[Host]) -> None:
        super().__init__(folder, "")
        self.base = 8000
        self._address = hosts[1].address
        docker = folder / "bin" / "docker"
        docker.parent.mkdir()
        engines = " ".join(host.engine_url for host in hosts)
        # A container is on one of them, so one success is enough.
        docker.write_text(
            f"#!/bin/sh\ncode=1\nfor url in {engines}; do "
            f'PATH=${{PATH#*:}} docker --host "$url" "$@" && code=0; done\nexit $code\n'
        )
        docker.chmod(0o755)
        self._environment |= {
            "PATH": f"{docker.parent}:{self._environment['PATH']}",
            "PORT": "8000",
            "DEFAULT_HOST": hosts[0].address,
            "TOKEN": "benchmark",
        }

    def _here(self, command: str) -> str:
        return command.replace("localhost:", f"{self._address}:")

    def _there(self, printed: str) -> str:
        return printed

    def _serve(self, command: str) -> None:
        """The cluster runs already."""
        self.code, self.printed = 0, ""
