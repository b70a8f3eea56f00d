"""Reads the firewall of the engine's machine. The server may not do that, but a helper container may."""

from ....problems.networking.firewall_rules import Guard, PortNumbers, find_guard
from ...interface import EngineRefused
from ..client.api import EngineApi, refusing
from ..helper_containers import HelperContainers, machine_program

_LABEL = "raftyard.firewall-reader"
_SAVE = """
    for variant in nft legacy; do
        "xtables-$variant-multi" iptables-save 2>/dev/null
    done | sed -E '/^-A DOCKER-USER /!{/^-A [^ ]+ -s /d}'
"""
"""`iptables` itself is a link through /etc, which helpers lack. Rules for single sources are left out, because block
lists can be longer than a helper's log."""


class FirewallReader:
    """Reads the firewall of one engine's machine. `home` is the ID of the installation."""

    def __init__(self, api: EngineApi, home: str) -> None:
        self._api = api
        self._helpers = HelperContainers(api, _LABEL, home)

    def find_guards(self, ports: tuple[PortNumbers, ...]) -> tuple[Guard, ...]:
        """See `Runtime.find_guards`."""
        with refusing(self._api):
            # The ports of other engines never pass this machine's chain DOCKER-USER.
            is_guardable = self._api.has_user_chain and not (self._api.is_remote or self._api.publishes_at)
            saved = self._save_rules() if is_guardable else ""
        return tuple([find_guard(saved, port) for port in ports])

    def _save_rules(self) -> str:
        self._helpers.clear()
        body = machine_program(["sh", "-c", _SAVE], capabilities=("NET_ADMIN", "NET_RAW"), network="host")
        ended = self._helpers.run(body)
        if ended.code:
            raise EngineRefused(ended.output.strip()[-300:])
        return ended.output
