"""Asks the hosts about their firewalls before a change gives the proxy a port, and marks the ports that they guard."""

from collections.abc import Collection, Mapping
from functools import partial

import msgspec

from ...errors import Unavailable
from ...leader.answers.services import SERVICE
from ...messages.host import FindGuards
from ...problems.networking.firewall_rules import PortNumbers
from ...problems.networking.new_ports import CHOOSE_PUBLISHER, Firewalls, list_new_ports, mark_guarded_ports
from ...replicas.engine_messages import engine_actor
from ...responses import ServiceDetail
from ...state.rules import Rules
from ...state.specs.kept_settings import keep_settings, keep_stack_settings
from ...state.specs.networking import KnownStack
from ...state.specs.port_publishers import StackDefaults
from ...state.specs.service import ServiceSpec
from ...system import Promise
from ..base.command_sender import CHANGE_S
from ..base.part import Part, PartContext, kept
from ..base.questions import Answers
from .kept_settings import KeptSettings

READ_S = 8.0
"""How long a host may take to read its firewall, for which it starts a container. REST waits only a little longer."""

Specs = Mapping[str, ServiceSpec]


class FirewallChecks(Part):
    """Marks guarded ports for deployments, changes of single services, and their plans. The promises fail with Conflict
    if the user has to choose a port's publisher, and with Unavailable if no firewall can be read."""

    def __init__(self, shared: PartContext, settings: KeptSettings) -> None:
        super().__init__(shared)
        self._settings = settings

    def mark_stack(self, specs: Specs, known: KnownStack, keeps_replicas: Collection[str]) -> Promise[Specs]:
        """Return the specs of a deployment, with their guarded ports marked."""
        if not any(map(self._may_be_guarded, specs.values())):
            return kept(specs)
        return self._mark(specs, keep_stack_settings(known, specs, keeps_replicas), known)

    def mark_service(self, name: str, spec: ServiceSpec, *, keeps_replicas: bool) -> Promise[ServiceSpec]:
        """Return the next spec of a service, with its guarded ports marked."""
        if not self._may_be_guarded(spec):
            return kept(spec)

        def recall(service: ServiceDetail | None) -> Promise[KnownStack]:
            if service is None:
                return kept(KnownStack())
            if stack := service.get("stack"):
                return self._settings.recall_stack(stack, CHANGE_S)
            return kept(KnownStack(services={name: msgspec.convert(service["spec"], ServiceSpec)}))

        def mark(known: KnownStack) -> Promise[Specs]:
            defaults = StackDefaults(port_nodes=known.networking.nodes if known.networking else ())
            stored = keep_settings(spec, known.services.get(name), keeps_replicas=keeps_replicas, stack=defaults)
            return self._mark({name: spec}, {name: stored}, known)

        known = self._questions.ask_any_leader(SERVICE(name), CHANGE_S).then(recall)
        return known.then(mark).then(lambda specs: specs[name])

    def _may_be_guarded(self, spec: ServiceSpec) -> bool:
        return self._offer.has_firewall and bool(spec.ports) and spec.direct_ports is not False

    def _mark(self, specs: Specs, stored: Specs, known: KnownStack) -> Promise[Specs]:
        """Mark the guarded ports in `specs`. `stored` is what the state would make of these specs without marks."""
        new_ports = {
            name: list_new_ports(name, stored[name], known, self._offer.published_at)
            for name, spec in specs.items()
            if self._may_be_guarded(spec)
        }
        numbers = tuple(dict.fromkeys([new.numbers for ports in new_ports.values() for new in ports]))
        if not numbers:
            return kept(specs)

        def mark(firewalls: Firewalls) -> Specs:
            marked = {
                name: mark_guarded_ports(name, specs[name], ports, firewalls) for name, ports in new_ports.items()
            }
            return {**specs, **marked}

        return self._read_firewalls(numbers).then(mark)

    def _read_firewalls(self, ports: tuple[PortNumbers, ...]) -> Promise[Firewalls]:
        """Ask the hosts what protects these ports. A host that fails does not hold the change up if another answers."""
        engine = engine_actor("container")
        me, nodes = self._directory.hosts.me, self._list_nodes_by_host()

        def read(answers: Answers) -> Firewalls:
            values = {host: answers[host].value for host in nodes if host in answers}
            guards = {host: value for host, value in values.items() if isinstance(value, list | tuple)}
            if not guards:
                why = values.get(me) or "the container engine does not answer"
                hint = f"try again, or {CHOOSE_PUBLISHER}"
                raise Unavailable(f"the firewall cannot be checked for the new ports: {why}", hint=hint)
            return {tuple(nodes[host]): dict(zip(ports, found, strict=True)) for host, found in guards.items()}

        engines = {host: engine if host == me else f"{engine}@{host}" for host in nodes}
        question = partial(FindGuards, ports=ports)
        return self._questions.ask_by_name(engines, question, READ_S).then(read) if engines else kept({})

    def _list_nodes_by_host(self) -> dict[str, list[str]]:
        """List the nodes of this host, and of the other hosts that can be asked."""
        table = self._directory.hosts
        current = [host.id for host in table.hosts.all if host.rules >= Rules.PORTS_CAN_BE_GUARDED]
        others = [] if table.is_worker else [host for host in table.connected if host in current]
        nodes: dict[str, list[str]] = {}
        for node in self._directory.nodes.values():
            host = table.host_of(node)
            if host == table.me or host in others:
                nodes.setdefault(host, []).append(node.name)
        return nodes
