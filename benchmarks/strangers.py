"""What the source address for strangers costs: CPU time of the proxy per new connection, for visitors with a private
and with a public address. It needs root, and only changes a network namespace of its own.
"""

import os
import subprocess
from typing import Any

from . import Options, UsageError, cpu_s_of, number, sample, talk
from ._http import Servers, requests
from .proxy import CLIENTS, REPLICAS, ours

VISITORS = {"neighbour": "192.168.77.2", "stranger": "198.51.100.2"}
SOURCE = "192.88.99.1"
"""Repeated here, because `--beside` also runs this file with releases that lack it."""


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --seconds 1`: both kinds of visitors, in turn."""
    runs, for_s = number(options, "runs", 5), float(number(options, "seconds", 1))
    _enter_own_network()
    taken: dict[str, list[float]] = {name: [] for name in VISITORS}
    with Servers(REPLICAS) as servers, ours(servers.ports, "0.0.0.0") as (port, process):
        for turn in range(runs):
            for name, address in VISITORS.items():
                begin_s = cpu_s_of(process)
                # A connection to one of the machine's addresses also comes from that address.
                count = requests(port, CLIENTS, for_s, anew=True, host=address)
                taken[name].append(1e6 * (cpu_s_of(process) - begin_s) / count)
            talk(f"strangers: run {turn + 1} of {runs}")
    return {"runs": runs} | {f"{name}_cpu_us_per_connection": sample(figures) for name, figures in taken.items()}


def _enter_own_network() -> None:
    try:
        os.unshare(os.CLONE_NEWNET)
    except PermissionError:
        raise UsageError("strangers needs root, for a network namespace of its own") from None
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in (*VISITORS.values(), SOURCE):
        subprocess.run(["ip", "route", "add", "local", address, "dev", "lo"], check=True)
