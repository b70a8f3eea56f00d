"""The networks of providers: one router between machines in namespaces. Nothing else can be reached from them."""

import subprocess
from itertools import count

from network_hosts import Namespace

GATEWAY, GATEWAY_6 = "198.51.100.1", "fe80::1"
RULES = """
table ip providers {
    chain arriving { type filter hook prerouting priority -300; }
    chain inward { type nat hook prerouting priority -100; }
    chain outward { type nat hook postrouting priority 100; }
}
"""


class Internet(Namespace):
    """Public addresses are in 203.0.113.0/24 or 2001:db8::/32. Machines are called by the ID of a process there."""

    def __init__(self) -> None:
        super().__init__()
        self._numbers = count(1)
        self.run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        self.run("nft", RULES)

    def plug_in(self, pid: int, address: str, route: str = "default", provider: str = "public") -> None:
        """Give a machine an interface. With a `provider`, only its other customers reach this address."""
        link = f"{provider}{next(self._numbers)}"
        gateway, quick = (GATEWAY_6, "nodad") if ":" in address else (GATEWAY, "")
        here = [f"link add {link} up type veth peer name {link} netns {pid}"]
        here += [f"address add {gateway} dev {link} {quick}", f"route add {address} dev {link}"]
        self.run("ip", "-batch", "-", text="\n".join(here))
        there = [f"link set {link} up", f"address add {address} dev {link} {quick}"]
        there.append(f"route add {route} via {gateway} dev {link} {'' if quick else 'onlink'}")
        words = ["nsenter", f"--net=/proc/{pid}/ns/net", "ip", "-batch", "-"]
        subprocess.run(words, input="\n".join(there), text=True, check=True)
        if provider != "public":
            self.run("nft", f'add rule providers arriving ip daddr {address} iifname != "{provider}*" drop')

    def translate(self, private: str, public: str) -> None:
        """1:1 NAT: the public address is on no interface."""
        self.run("nft", f"add rule providers inward ip daddr {public} dnat to {private}")
        leaves = f"ip saddr {private} ct original ip daddr 203.0.113.0/24"
        self.run("nft", f"add rule providers outward {leaves} snat to {public}")
