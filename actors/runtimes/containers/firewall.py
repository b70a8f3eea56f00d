"""Reads the firewall of the engine's machine. The server may not do that, but a helper container may."""

from __future__ import annotations

from ...problems.networking.firewall_rules import Guard, PortNumbers, find_guard
from ..interface import EngineRefused
from .client.api import EngineApi, refusing
from .helper_containers import HelperContainers, machine_program

_LABEL = "raftyard.firewall"
_SAVE = """
    for variant in nft legacy; do
        "xtables-$variant-multi" iptables-save 2>/dev/null
    done | sed -E '/^-A DOCKER-USER /!{/^-A [^ ]+ -s /d}'
"""
"""`iptables` itself is a link through /etc, which helpers lack. Rules for single sources are left out, because block
lists can be longer than a helper's log."""


def find_guards(api: EngineApi, home: str, ports: tuple[PortNumbers, ...]) -> tuple[Guard, ...]:
    """See `Runtime.find_guards`."""
    body = machine_program(["sh", "-c", _SAVE], capabilities=("NET_ADMIN", "NET_RAW"), network="host")
    with refusing(api):
        # The ports of other engines never pass this machine's chain DOCKER-USER.
        if not api.has_user_chain or api.is_remote or api.publishes_at:
            return tuple(["none" for _ in ports])
        ended = HelperContainers(api, _LABEL, home).run(body)
    if ended.code:
        raise EngineRefused(ended.output.strip()[-300:])
    return tuple([find_guard(ended.output, port) for port in ports])
