"""Servers on loopback, each in a process of its own."""

import shlex
from pathlib import Path

from waiting import until
from yard_process import RUN, YardProcess, free_base


class HostProcesses:
    """Processes on loopback, each with its own folder and ports."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.base = free_base()
        self.yards: dict[str, YardProcess] = {}

    def start(self, name: str, *arguments: str, program: Path = RUN, **environment: str) -> YardProcess:
        (self.folder / name).mkdir(exist_ok=True)
        port = self.base + 10 + 20 * "abcd".index(name)
        self.yards[name] = yard = YardProcess(
            self.folder / name, *arguments, program=program, PORT=str(port), **environment
        )
        return yard

    def join_command(self, name: str) -> tuple[str, ...]:
        """As the host prints it."""
        line = self.yards[name].wait_for_line("to add a host, run there: raftyard ")
        return tuple(shlex.split(line.partition(": raftyard ")[2]))

    def begin(self) -> None:
        """Start all three, which vote when this returns."""
        self.start("a", "init")
        command = self.join_command("a")
        for name in "bc":
            self.start(name, *command)
        until(lambda: all(self.votes(name) == 3 for name in "abc"))

    def votes(self, name: str, cluster: str = "0") -> int:
        """How many nodes vote and can be reached, according to this host."""
        nodes = self.yards[name].get(f"/clusters/{cluster}/nodes").body.get("results", ())
        return sum(bool(node["votes"] and node["accessible"]) for node in nodes)
