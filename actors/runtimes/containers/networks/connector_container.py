"""The connector of one engine as a container: starts it, and gives it a port to each network.

DATA/.runtimes/connector/
  connector/     the program
  wanted.json    what it should connect, and the replicas here
  flows.json     the connections that its predecessor had
  rules-seen     see engine_firewall.py

An engine on another machine has the first three in a volume instead.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from glob import glob
from hashlib import sha256
from pathlib import Path
from posixpath import dirname
from typing import Any

import msgspec

from ....programs.connector.handover import FLOWS_FILE
from ....programs.connector.links import CONTROL
from ....storage.durable_files import PUBLIC, replace_file
from ...interface import EngineConflict, EngineRefused
from ...oom_scores import protection
from ..client.api import EngineApi, EngineFailure
from ..client.detached_call import DetachedCall
from ..client.hanging_calls import CallHangs
from ..helper_containers import HelperContainers, ensure_image
from ..logs.last_line import read_last_line
from ..tar_archives import TarEntry, pack_tar
from . import connector_request
from .connector_checks import ConnectorPulse, run_inside
from .connector_request import ADDRESSES, FOLDER, LABEL, RANKS, SERVICE_RANKS, program_of
from .engine_firewall import EngineFirewall
from .shared_addresses import NetworkPlace, SharedAddresses

PROGRAM = f"{LABEL}.program"
_MACHINE = f"{LABEL}.machine"
_MACHINE_CODE = ("/usr/bin/wireguard-go", *sorted(glob("/usr/lib*/libc.so.6") + glob("/usr/lib/*-linux-*/libc.so.6")))
"""The machine's files that the connector runs, besides Python. Only root could read them from its processes."""
_SOURCE = Path(__file__).parents[3] / "programs" / "connector"
_AT_ONCE = 8
"""VXLANs without encryption are opened before they are needed, because a container takes longer to start."""
_START_S, _TUNNELS_S, _LOOK_S = 60.0, 10.0, 0.05
_REPORT_WAIT_S = 0.25
"""How long to wait for the connector's report. A report that takes longer is used the next time."""


class ConnectorReport(msgspec.Struct, frozen=True, kw_only=True):
    """The connector's status, read from the last line of its log. `silent`: the numbers of hosts that do not respond.
    `no_addresses`: why services have no addresses. `serving`: the numbers of hosts with healthy replicas. `cut_off`:
    the numbers of networks with a service that only other hosts can reach."""

    problem: str = ""
    silent: tuple[str, ...] = ()
    no_addresses: str = ""
    serving: tuple[str, ...] = ()
    cut_off: tuple[str, ...] = ()
    is_resolver_silent: bool = False
    is_forwarding_lost: bool = False


class ConnectorContainer:
    """The container of the connector. It outlives this program, which finds it again by its name."""

    def __init__(self, api: EngineApi, home: str, folder: Path) -> None:
        self.ports: set[str] = set()
        """The networks to which it is connected."""
        self._api = api
        self._home = home
        self._helpers = HelperContainers(api, LABEL, home)
        self._folder = folder / "connector"
        self._name = f"raftyard-connector-{home}"
        self._way_out = f"0--{self._name}"
        """The connector's own network, through which it reaches other hosts. Docker routes through the network whose
        name sorts first."""
        self._dual_way_out = f"{self._way_out}-ipv6"
        """Replaces `_way_out` once the connector is in a network with IPv6, because Docker prefers such networks."""
        self._written = ""
        self._life = ""
        """The connector's start time, which identifies its current run."""
        self._tunnels: set[int] = set()
        """The networks for which the connector has a VXLAN. It never closes a VXLAN."""
        self._machine_code = ""
        self._has_ipv6_port = False
        self._pulse: ConnectorPulse | None = None
        self._is_given_up = False
        self._gateway = ""
        """The address of this machine in the connector's own network. Empty if the connector is on another machine."""
        self.firewall = EngineFirewall(self._folder / "rules-seen")
        self._reading = DetachedCall("connector-report", _REPORT_WAIT_S)
        self._last_lines: dict[str, str] = {}
        """The last line found in the connector's log, keyed by `_life`. Empty if the log was cleared before it was
        read."""

    @property
    def is_report_late(self) -> bool:
        """Whether the last `report` returned an older report, because reading the log is slow."""
        return self._reading.is_behind

    @property
    def is_report_lost(self) -> bool:
        """Whether the connector's log was cleared before it was read. The connector only repeats its report after a
        change."""
        return self._last_lines.get(self._life) == ""

    @property
    def is_silent(self) -> bool:
        """Whether it has not answered the last `check`."""
        return self._pulse is not None and self._pulse.is_silent

    @property
    def needs_successor(self) -> bool:
        """Whether the next `reach` replaces it."""
        return self._is_given_up or (self._pulse is not None and self._pulse.is_frozen)

    def give_up(self) -> None:
        """Mark the connector for replacement, even though it answers."""
        self._is_given_up = True

    def check(self) -> None:
        """Probe the connector and the firewall rules of the engine. The connector only answers once it has received its
        first configuration."""
        if self._pulse is not None and self._written:
            self._pulse.check()
        if self._gateway:
            self.firewall.check(self._gateway, self._life)
        if self._life and self._identify_machine_code() not in ("", self._machine_code):
            self.give_up()

    def _identify_machine_code(self) -> str:
        """Return a fingerprint of the machine's files that the connector runs, which changes with security updates.
        Empty for a remote engine, or while Python is missing."""
        if self._api.is_remote:
            return ""
        try:
            files = [sys.executable, *filter(os.path.exists, _MACHINE_CODE)]
            return " ".join(str(os.stat(file).st_ctime_ns) for file in files)
        except OSError:
            return ""

    def _begin_life(self, life: str) -> None:
        """Reset the state for a connector that has just started, or was found running."""
        with self._api.client() as client:
            found = client.inspect_container(self._name)
        self._machine_code = found["Config"]["Labels"].get(_MACHINE, "")
        way_out = {} if self._api.publishes_at else found["NetworkSettings"]["Networks"].get(self._way_out, {})
        self._pulse = ConnectorPulse(self._api, self._name, found["Config"]["Cmd"][0], way_out.get("IPAddress", ""))
        self._gateway = way_out.get("Gateway", "")
        self._life, self.ports, self._tunnels, self._has_ipv6_port = life, set(), set(), False

    def reach(self, addresses: SharedAddresses, networks: Mapping[str, NetworkPlace]) -> None:
        """Make sure that a connector runs, is connected to each of these networks, and has their VXLANs."""
        life = (not self.needs_successor and self._started(addresses)) or self._start(addresses)
        if life != self._life:
            self._begin_life(life)
        for name in sorted(networks.keys() - self.ports):
            self._connect(name, networks[name])
        if addresses.mode == "unencrypted":
            most = max((place.network for place in networks.values()), default=0)
            missing = set(range(CONTROL, most - most % _AT_ONCE + _AT_ONCE)) - self._tunnels
            if missing:
                self._run_opener(connector_request.tunnel_opener(self._home, self._name, sorted(missing)))
                self._tunnels |= missing
        if addresses.needs_ipv6() and not self._has_ipv6_port:
            is_remote = self._api.is_remote
            self._run_opener(connector_request.ipv6_opener(self._home, self._name, addresses.port, is_remote=is_remote))
            self._has_ipv6_port = True

    def tell(self, wanted: Mapping[str, Any]) -> None:
        """Tell the connector what has changed."""
        text = json.dumps(wanted)
        if text != self._written and self._life:
            self._write(self._name, {"wanted.json": text.encode()})
            self._written = text

    def _write(self, connector: str, files: Mapping[str, bytes]) -> None:
        """Put these files into the folder of the connector with this name or ID."""
        if self._api.is_remote:
            with self._api.client() as client:
                client.put_archive(connector, FOLDER, pack_tar(TarEntry(name, data) for name, data in files.items()))
            return
        for name, data in files.items():
            replace_file(self._folder / name, data, mode=PUBLIC)

    def report(self) -> ConnectorReport:
        """Return the connector's latest report about itself."""
        self._reading.run(self._read_log)
        line = self._last_lines.get(self._life)
        try:
            return msgspec.json.decode(line, type=ConnectorReport) if line else ConnectorReport()
        except msgspec.DecodeError:
            return ConnectorReport(problem="its connector has failed, and starts again")

    def _read_log(self) -> None:
        life = self._life
        with suppress(EngineRefused), self._api.client() as client:  # A log that hangs says nothing new.
            self._last_lines = {life: read_last_line(client, self._name) or self._last_lines.get(life, "")}

    def leave(self, network: str) -> None:
        """Disconnect from a network, so that the engine can remove it."""
        self.ports.discard(network)
        self._try("disconnect_container_from_network", self._name, network, force=True)

    def end(self) -> None:
        """Remove the connector, and what a killed program left."""
        self._remove_containers()
        for network in (self._way_out, self._dual_way_out):
            self._try("remove_network", network)

    def _remove_containers(self, but: str = "") -> None:
        self._life, self._written, self._pulse, self._gateway = "", "", None, ""
        self._is_given_up = False
        with self._api.client() as client:
            rows = client.containers(all=True, filters={"label": [f"{LABEL}={self._home}"]})
        for row in rows:
            if row["Id"] != but:
                self._try("remove_container", row["Id"], v=True, force=True)

    def _try(self, call: str, *arguments: str, **options: bool) -> None:
        """Call a method of the client that removes something, and ignore the error if there is nothing to remove."""
        try:
            with self._api.client() as client:
                getattr(client, call)(*arguments, **options)
        except EngineFailure as failure:
            if failure.status not in (403, 404) and "is not connected" not in str(failure):
                raise

    def _connect(self, name: str, place: NetworkPlace) -> None:
        try:
            if self._takes_the_default_route(name):
                self._connect_dual_way_out()
            with self._api.client() as client:
                client.connect_container_to_network(self._name, name, ipv4_address=place.connector)
        except EngineFailure as failure:
            if "conflicts with existing route" in str(failure):
                # It has been there before, and is told only now that it has left.
                raise EngineConflict(f"the connector is still about to leave {name}") from failure
            if "error renaming interface" in str(failure):
                # After a restart with `live-restore`, Docker 20.10 can name the new interface like an existing one.
                self.give_up()
            if "already" not in str(failure):
                raise
        self.ports.add(name)

    def _takes_the_default_route(self, network: str) -> bool:
        """Check whether joining this network would move the connector's default route, and with it the published ports.
        See `Endpoint.Less` in moby's libnetwork."""
        if self._api.is_podman:
            return False
        with self._api.client() as client:
            found = client.inspect_network(network)
        return bool(found["EnableIPv6"]) and not found["Internal"]

    def _connect_dual_way_out(self) -> None:
        """Connect the connector to its own IPv6 network. This is only done when needed, because Docker turns the
        machine into an IPv6 router when it creates its first such network."""
        unique = sha256(self._home.encode()).hexdigest()  # as in RFC 4193
        ipam = {"Driver": "default", "Config": [{"Subnet": f"fd{unique[:2]}:{unique[2:6]}:{unique[6:10]}::/64"}]}
        with self._api.client() as client:
            if self._dual_way_out in client.inspect_container(self._name)["NetworkSettings"]["Networks"]:
                return
            if not client.networks(names=[self._dual_way_out]):
                labels = {LABEL: self._home}
                client.create_network(self._dual_way_out, driver="bridge", ipam=ipam, enable_ipv6=True, labels=labels)
            client.connect_container_to_network(self._name, self._dual_way_out)

    def _stored(self, file: str) -> bytes:
        """An archive with this file of the previous connector. Empty if there is none."""
        try:
            with self._api.client() as client:
                return b"".join(client.get_archive(self._name, file)[0])
        except EngineFailure:
            return b""

    def _started(self, addresses: SharedAddresses) -> str:
        """Return the connector's start time, or an empty string if it is not running or has another program."""
        try:
            with self._api.client() as client:
                # One that is known to run is not worth a long wait, during which no replica could start.
                inspect = client.inspect_briefly if self._life else client.inspect_container
                found = inspect(self._name)
                state, program = found["State"], found["Config"]["Labels"].get(PROGRAM)
                runs = state["Running"] and not state["Restarting"]
                return str(state["StartedAt"]) if runs and program == _program(addresses) else ""
        except CallHangs:
            return self._life
        except EngineFailure:
            return ""

    def _prepare_successor(self, addresses: SharedAddresses) -> str:
        """Create a connector that only has to be started, and return its ID. The previous one keeps working."""
        folder = None if self._api.is_remote else self._folder
        if folder is not None:
            # The folder itself stays, because the previous connector has mounted it, see `_hand_over`.
            shutil.rmtree(folder / "connector", ignore_errors=True)
            for name in ("wanted.json", FLOWS_FILE):
                (folder / name).unlink(missing_ok=True)
            self._written = ""
            (folder / "connector").mkdir(parents=True, exist_ok=True)
            folder.chmod(0o755)
        body = connector_request.connector(self._home, folder, addresses)
        body["Labels"][PROGRAM] = _program(addresses)
        body["Labels"][_MACHINE] = self._identify_machine_code()
        body["HostConfig"]["NetworkMode"] = self._way_out
        if protection() and not self._api.publishes_at:  # Rootless and remote engines may be unable to.
            body["HostConfig"]["OomScoreAdj"] = protection()
        self._try("remove_container", f"{self._name}-next", v=True, force=True)
        with self._api.client() as client:
            ensure_image(client)
            if not any(found["Name"] == self._way_out for found in client.networks(names=[self._way_out])):
                client.create_network(self._way_out, driver="bridge", labels={LABEL: self._home})
            id = str(client.create_container_from_config(body, f"{self._name}-next")["Id"])
            self._write(id, _read_program())
            if folder is not None:
                _compile(folder / "connector")
            for kept in (ADDRESSES, RANKS, SERVICE_RANKS):
                if stored := self._stored(kept):
                    client.put_archive(id, dirname(kept), stored)
        return id

    def _hand_over(self, successor: str) -> None:
        """Give the successor the open connections of the previous connector, if that is still running. The new
        version's program does this, because the connector of an old release, which may still run, lacks it."""
        with suppress(EngineFailure, OSError):
            with self._api.client() as client:
                found = client.inspect_container(self._name)
                if found["State"]["Paused"]:
                    client.unpause(self._name)
            if self._api.is_remote:
                self._write(self._name, _read_program())
            if flows := run_inside(self._api, self._name, found["Config"]["Cmd"][0], "handover"):
                self._write(successor, {FLOWS_FILE: flows})

    def _start(self, addresses: SharedAddresses) -> str:
        """Start a new connector in place of the previous one, and return its start time. Packets are delayed from the
        removal of the previous connector until the new one has joined their networks."""
        successor = self._prepare_successor(addresses)
        self._hand_over(successor)
        self._remove_containers(but=successor)
        with self._api.client() as client:
            client.rename(successor, self._name)
            client.start(successor)
            # Until it answers, replicas that ask it would find no names at all.
            until_s = time.monotonic() + _START_S
            while not (output := client.logs(self._name).decode(errors="replace")).startswith("{"):
                if not self._started(addresses) or time.monotonic() > until_s:
                    raise EngineRefused(output.strip().rpartition("\n")[2] or "it does not respond")
                time.sleep(_LOOK_S)
        return self._started(addresses)

    def _run_opener(self, body: dict[str, Any]) -> None:
        until_s = time.monotonic() + _TUNNELS_S
        while True:
            with self._helpers.start(body) as id, self._api.client() as client:
                client.wait(id)
                output = client.logs(id).decode().splitlines()
            if not output:
                return
            # The kernel needs a moment to remove the tunnels of a connector that has ended.
            if time.monotonic() > until_s:
                raise EngineRefused("; ".join(dict.fromkeys(output)))


def _program(addresses: SharedAddresses) -> str:
    """Identifies the program, and how it is started."""
    key = sha256(addresses.private_key.encode()).hexdigest()[:8]
    mode = "standalone" if addresses.is_standalone else addresses.mode
    return f"{program_of(_SOURCE)} {mode} {addresses.port} {key}{' ipv6' if addresses.needs_ipv6() else ''}"


def _read_program() -> dict[str, bytes]:
    """Read its files, by their names in the connector's folder."""
    return {f"connector/{file.name}": file.read_bytes() for file in _SOURCE.glob("*.py")}


def _compile(folder: Path) -> None:
    """Compile the connector's program in advance. The connector cannot store bytecode, and compiling would leave it
    using an extra megabyte. It also works without bytecode."""
    with suppress(OSError):
        subprocess.run([sys.executable, "-I", "-S", "-m", "compileall", str(folder)], capture_output=True, check=False)
