"""Writes the nftables table of an installation. Pure."""

from collections.abc import Iterable

import msgspec


class Protection(msgspec.Struct, frozen=True, kw_only=True):
    """What a table protects.

    Only `clients` may reach the `ports` at the address `published_at`. Nobody outside of their networks may reach the
    IPv4 `replicas` behind these ports directly. No connection may leave the `bridges`.
    """

    published_at: str = ""
    ports: tuple[int, ...] = ()
    clients: tuple[str, ...] = ()
    replicas: tuple[str, ...] = ()
    bridges: tuple[str, ...] = ()

    @property
    def is_empty(self) -> bool:
        return not (self.ports or self.bridges)


def write_table(owner: str, protection: Protection) -> str:
    """Write the commands that replace the table in one step, or delete it if there is nothing to protect."""
    table = f"inet raftyard_{owner}"
    lines = [f"table {table}", f"delete table {table}"]
    if not protection.is_empty:
        lines += [f"table {table} {{", *_protect_ports(protection), *_confine_bridges(protection.bridges), "}"]
    return "\n".join(lines)


def _protect_ports(protection: Protection) -> list[str]:
    if not protection.ports:
        return []
    family = "ip6" if ":" in protection.published_at else "ip"
    to_ports = f"{family} daddr {protection.published_at} meta l4proto {{ tcp, udp }} th dport {_set(protection.ports)}"
    lines = [
        "chain arriving {",
        # After connections are tracked, and before the engine translates their addresses.
        "type filter hook prerouting priority -150;",
        'iifname "lo" accept',
        "ct direction reply accept",
        f"{to_ports} {family} saddr != {_set(protection.clients)} drop",
    ]
    if protection.replicas:
        # Before Docker 28, a neighbour with a route to a container reaches its published ports there, too.
        lines.append(f"ip daddr {_set(protection.replicas)} fib daddr . iif oif missing drop")
    return [*lines, "}"]


def _confine_bridges(bridges: tuple[str, ...]) -> list[str]:
    """Reject connections instead of dropping them, so that a page which sends mail fails at once."""
    if not bridges:
        return []
    names = _set([f'"{bridge}"' for bridge in bridges])
    return [
        "chain leaving {",
        "type filter hook forward priority -10;",
        f"iifname {names} oifname != {names} ct state new reject",
        "}",
        # The machine itself may run a mail server. Podman's resolver listens there, too.
        "chain to_machine {",
        "type filter hook input priority -10;",
        "meta l4proto { tcp, udp } th dport 53 accept",
        f"iifname {names} ct state new reject",
        "}",
    ]


def _set(elements: Iterable[object]) -> str:
    return f"{{ {', '.join(map(str, elements))} }}"
