"""Decides which networks are internal. This is the only such rule, and hosts apply it whenever a replica starts.

A network is internal as long as the current spec of any service says so. What an older version says does not count, so
its replicas can neither open the network during an update, nor close it again.
"""

from collections.abc import Iterable, Mapping

from ..specs.containers import name_in_stack
from ..specs.network_limits import list_own_networks
from ..specs.service import is_temporary
from ..tables.services import Service
from ..values.records import Template


def decide_internal_networks(services: Iterable[Service]) -> dict[str, bool]:
    """Return whether each network is internal, by its full name. Services that are about to end have no say."""
    decided: dict[str, bool] = {}
    for service in services:
        if service.is_removed or service.departure is not None or is_temporary(service.spec):
            continue
        for name, network in list_own_networks(service.spec).items():
            full_name = name_in_stack(network, name, service.stack)
            decided[full_name] = network.internal or decided.get(full_name, False)
    return decided


def list_overruled_networks(template: Template, decided: Mapping[str, bool]) -> tuple[str, ...]:
    """List the networks whose setting `internal` in this template differs from the decision."""
    overruled = []
    for name, network in list_own_networks(template.spec).items():
        full_name = name_in_stack(network, name, template.stack)
        if decided.get(full_name, network.internal) != network.internal:
            overruled.append(name)
    return tuple(overruled)
