"""Follows `wanted.json` forever: `python -m connector WANTED ADDRESSES`. The second file is its own."""

from __future__ import annotations

import json
import os
import sys
import time
from threading import Thread
from typing import Any

from .balancer import Balancer
from .dns import listen_udp, serve_tcp, serve_udp
from .folder_changes import watch
from .links import Links, own_mac
from .names import Names, engine_resolvers
from .others import Heard, Others, addresses_in, replicas_in
from .probes import Probes
from .ranks import Ranks
from .replicas import Replica, members
from .service_addresses import Addresses
from .wireguard import KEY_VARIABLE, WireGuard

_AGAIN_S = 1.0
"""The time between attempts after a failure."""
_FIRST_REPORTS_S = 3.0
"""How long a new connector waits for the other hosts before it says that nobody has a name."""


class Connector:
    """Corrects the kernel and the names whenever the networks or their replicas change."""

    def __init__(self, addresses: str) -> None:
        self.names, self.others = Names(engine_resolvers()), Others()
        self._wireguard = WireGuard(os.environ.get(KEY_VARIABLE, ""), self.others.news.set)
        self._links, self._probes, self._balancer = Links(), Probes(), Balancer(addresses)
        self._here: list[Replica] = []
        self._served: Addresses = {}
        self._problem = self._no_addresses = ""
        self._probed: object = None
        self._connected: object = None
        self._applied: object = None
        self._begin_s = self._probe_s = self._again_s = 0.0

    def report(self) -> dict[str, object]:
        """`silent`: the numbers of hosts that do not respond. `no_addresses`: why services have no addresses.
        `serving`: the numbers of hosts with healthy replicas."""
        hosts = {"silent": self.others.silent(), "serving": self.others.serving()}
        return {"problem": self._problem, **hosts, "no_addresses": self._no_addresses}

    def follow(self, wanted: dict[str, Any]) -> float:
        """Returns when to call it again if there is no news."""
        now_s = time.monotonic()
        self._begin_s = self._begin_s or now_s
        if now_s >= self._probe_s:
            self._probed, self._probe_s = None, self._probes.ask(wanted["networks"].values(), wanted["replicas"], now_s)
        if self._probed is not wanted:
            self._probed, self._here = wanted, self._probes.judge(wanted["replicas"])
        if self._wireguard.has_ended:
            self._connected, self._again_s = None, min(self._again_s, now_s + _AGAIN_S)
        changes_s, heard = self.others.changes_s(), self.others.heard()
        is_complete = heard.keys() >= wanted["hosts"].keys() or now_s - self._begin_s > _FIRST_REPORTS_S
        state = (wanted, self._here, heard, is_complete)
        if state != self._applied or now_s >= self._again_s:
            self._applied, self._again_s = state, float("inf")
            self.names.expect(wanted)
            self.others.expect(wanted["hosts"])
            self._connect(wanted, heard)
            elsewhere = replicas_in(heard.values())
            self._balance(wanted, elsewhere, addresses_in(heard.values()))
            self.others.tell(wanted["me"], [*self._here, _itself(wanted)], self._served)
            self.names.know(self._here, elsewhere, self._served, is_complete=is_complete)
        complete_s = float("inf") if is_complete else self._begin_s + _FIRST_REPORTS_S
        return min(self._probe_s, self._again_s, changes_s, complete_s)

    def _connect(self, wanted: dict[str, Any], heard: dict[str, Heard]) -> None:
        """Open the connections to the networks here, and to the other hosts."""
        # Replicas come and go far more often than the rest changes, which takes longer.
        plan = {key: value for key, value in wanted.items() if key != "replicas"}
        try:
            if plan != self._connected:
                self._links.join(wanted)
                if wanted["mode"] == "encrypted":
                    self._wireguard.connect(wanted)
                    self._links.open_tunnels(wanted)
                if wanted["mode"] != "local":
                    self._links.connect(wanted)
                    self.others.open(wanted["me"])
            if wanted["mode"] != "local":
                self._links.reach(wanted, {host: one.replicas for host, one in heard.items() if not one.is_silent})
            self._problem, self._connected = "", plan
        except OSError as error:
            self._problem, self._again_s = str(error), time.monotonic() + _AGAIN_S

    def _balance(self, wanted: dict[str, Any], elsewhere: list[Replica], others: Addresses) -> None:
        """Services that get no address are found at those of their replicas."""
        found = members(self._here, elsewhere)
        try:
            self._balancer.serve(wanted["networks"].values(), found, others)
        except OSError as error:
            self._no_addresses = str(error).partition("\n")[0]
            self._again_s = time.monotonic() + _AGAIN_S
            return
        self._served, self._again_s = self._balancer.addresses, min(self._again_s, self._balancer.again_s)
        without = {one.service.network for one in found if not one.is_direct and one.service not in self._served}
        full = ", ".join(name for name, one in wanted["networks"].items() if str(one["number"]) in without)
        self._no_addresses = full and f"the subnet of {full} has no room for them. Use a larger one"


def _itself(wanted: dict[str, Any]) -> Replica:
    """Replicas on other hosts answer the connections that this connector forwards, so they have to reach it, too."""
    own = {str(one["number"]): one["address"].partition("/")[0] for one in wanted["networks"].values()}
    return {"at": {network: [address, own_mac(address)] for network, address in own.items()}, "healthy": False}


def main(file: str, addresses: str) -> None:
    """`wanted.json` is missing until Raftyard knows what to connect. Raftyard reads the last line of the log."""
    connector, requests, text = Connector(addresses), listen_udp(), b""
    wanted: dict[str, Any] = {}
    said: object = None
    ranks = Ranks(os.path.dirname(addresses))
    watch(os.path.dirname(os.path.abspath(file)), connector.others.news.set)
    while True:
        if news := _read(file, text):
            if not wanted:
                Thread(target=serve_udp, args=(connector.names, requests), daemon=True).start()
                Thread(target=serve_tcp, args=(connector.names,), daemon=True).start()
            text, wanted = news[0], ranks.fill_in(news[1])
        next_s = connector.follow(wanted) if wanted else time.monotonic() + _AGAIN_S
        if (report := connector.report()) != said:
            said = report
            sys.stderr.write(f"{json.dumps(report)}\n")
        connector.others.news.wait(next_s - time.monotonic())
        connector.others.news.clear()


def _read(file: str, known: bytes) -> tuple[bytes, dict[str, Any]] | None:
    """The text of the file and its meaning, if that is news. An engine on another machine does not write it all at
    once."""
    try:
        with open(file, "rb") as opened:
            text = opened.read()
        return None if text == known else (text, json.loads(text))
    except (OSError, ValueError):
        return None


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
