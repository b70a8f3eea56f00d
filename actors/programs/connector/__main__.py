"""Follows `wanted.json` forever: `python -m connector WANTED ADDRESSES`. The connector itself writes the second
file."""

from __future__ import annotations

import json
import os
import sys
import time
from threading import Thread
from typing import Any

from .balancer import Balancer
from .dns import DnsServer, listen_udp, probe_server
from .folder_changes import watch
from .forwarding import Forwarding
from .handover import FLOWS_FILE, import_flows
from .links import Links, own_mac
from .names import Names, engine_resolvers
from .others import GONE_S, Heard, Others, addresses_in, replicas_in
from .probes import Probes
from .ranks import Ranks
from .replicas import Member, Replica, find_cut_off_networks, members
from .resolvers import Resolvers
from .service_addresses import Addresses
from .wireguard import KEY_VARIABLE, WireGuard

_AGAIN_S = 1.0
"""The time between attempts after a failure."""
_FIRST_REPORTS_S = 3.0
"""How long a new connector waits for reports from other hosts before it treats a name as unknown."""
_CHECK_RULES_S = 8.0
"""The time between checks of its own firewall rules, and of the machine's."""
_STUCK_S = 5.0
"""The main loop runs every second or two. If it has not run for this long, the connector counts as not working."""


class Connector:
    """Corrects the kernel and the names whenever the networks or their replicas change."""

    def __init__(self, addresses: str, *, has_flows: bool) -> None:
        servers = engine_resolvers()
        self.names = Names(servers)
        self.others = Others()
        self.resolvers = Resolvers(servers, probe_server)
        self._wireguard = WireGuard(os.environ.get(KEY_VARIABLE, ""), self.others.news.set)
        self._links = Links()
        self._probes = Probes()
        self._balancer = Balancer(addresses, has_flows=has_flows)
        self._forwarding = Forwarding()
        self._here: list[Replica] = []
        self._served: Addresses = {}
        self._cut_off: list[str] = []
        self._problem = self._no_addresses = ""
        self._probed: object = None
        self._connected: object = None
        self._applied: object = None
        self._begin_s = self._probe_s = self._again_s = self._turned_s = self._check_rules_s = 0.0

    def is_working(self) -> bool:
        return time.monotonic() - self._turned_s < _STUCK_S

    def report(self) -> dict[str, object]:
        """Describe its state, as `ConnectorReport` in `runtimes/containers/networks/connector_container.py`."""
        hosts = {"silent": self.others.silent(), "serving": self.others.serving()}
        faults = {"is_resolver_silent": self.resolvers.are_silent, "is_forwarding_lost": self._forwarding.is_lost}
        problems = {"problem": self._problem, "no_addresses": self._no_addresses, "cut_off": self._cut_off}
        return {**problems, **hosts, **faults}

    def follow(self, wanted: dict[str, Any], *, is_inherited: bool) -> float:
        """Apply `wanted`, and return when to call this again if there is no news. `is_inherited` says that `wanted` is
        older than this process."""
        self._turned_s = now_s = time.monotonic()
        self._begin_s = self._begin_s or now_s
        is_new = self._probed is not wanted
        is_due = now_s >= self._probe_s
        if is_new:
            self._probes.expect(wanted["networks"].values(), wanted["replicas"])
        if is_due:
            self._probe_s = self._probes.ask(now_s)
        if is_new or is_due:
            self._here = self._probes.judge(wanted["replicas"])
            self._probed = wanted
        if self._wireguard.has_ended:
            self._connected = None
            self._again_s = min(self._again_s, now_s + _AGAIN_S)
        if now_s >= self._check_rules_s:
            self._check_rules(now_s)
        changes_s = self.others.changes_s()
        heard = self.others.heard()
        missed = self.others.missed()
        self._wireguard.misses_hosts = bool(missed)
        knows_all = heard.keys() >= wanted["hosts"].keys() or now_s - self._begin_s > GONE_S
        is_complete = knows_all or now_s - self._begin_s > _FIRST_REPORTS_S
        out_of_reach = self.others.out_of_reach({*missed, *(host for host, report in heard.items() if report.is_deaf)})
        # An engine also starts the connector on a booted snapshot, which would take the traffic of its original. Only
        # Raftyard writes `wanted` and starts replicas, and it refuses to run on a copy.
        may_call = not is_inherited or self._probes.has_answer
        state = (wanted, self._here, heard, missed, out_of_reach, is_complete, knows_all, may_call)
        if state != self._applied or now_s >= self._again_s:
            self._applied = state
            self._again_s = float("inf")
            self.names.expect(wanted)
            self.others.expect(wanted["hosts"])
            self._connect(wanted, heard, may_call=may_call)
            elsewhere = replicas_in(heard.values())
            self._cut_off = find_cut_off_networks(self._here, elsewhere, out_of_reach) if out_of_reach else []
            here = [
                replica | {"cut_off": True} if replica["at"].keys() & self._cut_off else replica
                for replica in self._here
            ]
            here.append(_itself(wanted))
            self._balance(wanted, members(here, elsewhere), addresses_in(heard.values()), knows_all=knows_all)
            self.others.tell(wanted["me"], here, self._served)
            self.names.know(here, elsewhere, self._served, is_complete=is_complete)
        complete_s = float("inf") if is_complete else self._begin_s + _FIRST_REPORTS_S
        return min(self._probe_s, self._again_s, changes_s, complete_s)

    def _check_rules(self, now_s: float) -> None:
        self._forwarding.send_probe()
        self._check_rules_s = now_s + (_AGAIN_S if self._forwarding.is_doubted else _CHECK_RULES_S)
        if not self._balancer.check_rules():
            self._applied = None

    def _connect(self, wanted: dict[str, Any], heard: dict[str, Heard], *, may_call: bool) -> None:
        """Open the connections to the networks here, and to the other hosts."""
        # Replicas come and go far more often than the rest changes, which takes longer.
        plan = {key: value for key, value in wanted.items() if key not in ("replicas", "ranks")}, may_call
        try:
            if plan != self._connected:
                self._links.join(wanted)
                if wanted["mode"] == "encrypted":
                    self._wireguard.connect(wanted, may_call=may_call)
                    self._links.open_tunnels(wanted)
                if wanted["mode"] != "local":
                    self._links.connect(wanted)
                    self.others.open(wanted["me"])
            if wanted["mode"] != "local":
                self._links.reach(
                    wanted, {host: report.replicas for host, report in heard.items() if not report.is_silent}
                )
            self._problem = ""
            self._connected = plan
        except OSError as error:
            self._problem = str(error)
            self._again_s = time.monotonic() + _AGAIN_S

    def _balance(self, wanted: dict[str, Any], found: list[Member], others: Addresses, *, knows_all: bool) -> None:
        """Give the services their addresses, and forward these to replicas. The name of a service that gets no address
        resolves directly to its replicas."""
        try:
            self._balancer.serve(wanted["networks"].values(), found, others, knows_all=knows_all)
        except OSError as error:
            self._no_addresses = str(error).partition("\n")[0]
            self._again_s = time.monotonic() + _AGAIN_S
            return
        self._served = self._balancer.addresses
        self._again_s = min(self._again_s, self._balancer.again_s)
        without = {
            member.service.network for member in found if not member.is_direct and member.service not in self._served
        }
        full = ", ".join(name for name, network in wanted["networks"].items() if str(network["number"]) in without)
        self._no_addresses = full and f"the subnet of {full} has no room for them. Use a larger one"


def _itself(wanted: dict[str, Any]) -> Replica:
    """Describe this connector as a replica. Replicas on other hosts answer the connections that it forwards, so they
    have to reach it, too."""
    own = {str(network["number"]): network["address"].partition("/")[0] for network in wanted["networks"].values()}
    at = {network: [address, own_mac(address)] for network, address in own.items()}
    ranks = {network: known for network, known in wanted.get("ranks", {}).items() if network in own}
    return {"at": at, "healthy": False, "ranks": ranks}


def main(file: str, addresses: str) -> None:
    """Run the connector. `wanted.json` is missing until Raftyard knows what to connect. Raftyard reads the connector's
    report from the last line of its log."""
    folder = os.path.dirname(os.path.abspath(file))
    connector = Connector(addresses, has_flows=import_flows(os.path.join(folder, FLOWS_FILE)))
    dns = DnsServer(connector.names, connector.resolvers)
    requests = listen_udp()
    text = b""
    wanted: dict[str, Any] = {}
    said: object = None
    inherited, _ = _read(file, b"") or (b"", {})
    ranks = Ranks(os.path.dirname(addresses))
    watch(folder, connector.others.news.set)
    while True:
        if news := _read(file, text):
            if not wanted:
                Thread(target=dns.serve_udp, args=(requests, connector.is_working), daemon=True).start()
                Thread(target=dns.serve_tcp, daemon=True).start()
                Thread(target=connector.resolvers.watch_forever, daemon=True).start()
            text = news[0]
            wanted = ranks.fill_in(news[1])
            inherited = inherited if text == inherited else b""
        next_s = connector.follow(wanted, is_inherited=bool(inherited)) if wanted else time.monotonic() + _AGAIN_S
        if (report := connector.report()) != said:
            said = report
            sys.stderr.write(f"{json.dumps(report)}\n")
        connector.others.news.wait(next_s - time.monotonic())
        connector.others.news.clear()


def _read(file: str, known: bytes) -> tuple[bytes, dict[str, Any]] | None:
    """Return the text of the file and its parsed content, or None if there is no news. The file may be incomplete,
    because an engine on another machine does not write it all at once."""
    try:
        with open(file, "rb") as opened:
            text = opened.read()
        return None if text == known else (text, json.loads(text))
    except (OSError, ValueError):
        return None


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
