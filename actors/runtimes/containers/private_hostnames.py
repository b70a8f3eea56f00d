"""Gives a container a host name under which other containers do not find it.

Docker adds the host name of every container to the DNS of its networks, so a one-off command would get the clients of
its service. Its container therefore starts with a random name, and a helper container sets the real one.
"""

from ..interface import EngineRefused
from .client.api import EngineApi, refusing
from .helper_containers import HelperContainers, machine_program, machine_python

_HELPER_LABEL = "raftyard.hostname-setter"
_SET_HOSTNAME = """
import os, socket, sys
pid, hostname = sys.argv[1:]
with open("/run/hostname", "w") as file:
    print(hostname, file=file)
os.setns(os.open(f"/proc/{pid}/ns/uts", os.O_RDONLY), os.CLONE_NEWUTS)
socket.sethostname(hostname)
"""
"""This is Python because a machine may lack the programs `nsenter` and `hostname`."""


class PrivateHostnames:
    """Sets these names in one engine."""

    def __init__(self, api: EngineApi, home: str) -> None:
        self._api = api
        self._helpers = HelperContainers(api, _HELPER_LABEL, home)

    def set_hostname(self, id: str, hostname: str) -> None:
        """Name a container that has just started. Raises EngineRefused."""
        with refusing(self._api) as client:
            details = client.inspect_container(id)
            if not details["State"]["Running"]:
                return
            body = machine_program(
                [machine_python(), "-S", "-c", _SET_HOSTNAME, str(details["State"]["Pid"]), hostname],
                binds=[f"{details['HostnamePath']}:/run/hostname"],
                capabilities=("SYS_ADMIN", "SYS_PTRACE"),
                network="none",
            )
            body["HostConfig"] |= {"PidMode": "host", "UsernsMode": "host"}
            body["HostConfig"]["SecurityOpt"].append("apparmor=unconfined")
            self._helpers.clear()
            ended = self._helpers.run(body)
        if ended.code:
            raise EngineRefused(f"its host name cannot be set: {ended.output.strip()[-300:]}")
