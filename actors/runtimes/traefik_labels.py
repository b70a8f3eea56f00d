"""Reads from the labels of a container whether the user's own Traefik routes to it, and to which ports. Pure."""

import re
from collections.abc import Iterable, Mapping

from .interface import DesiredReplica

_PORT_LABEL = re.compile(r"traefik\.(http|tcp)\.services\.[^.]+\.loadbalancer\.server\.port", re.IGNORECASE)
_OTHER_TARGET = re.compile(r"traefik\.(udp\.|http\.services\.[^.]+\.loadbalancer\.server\.url)", re.IGNORECASE)


def is_behind_traefik(wanted: DesiredReplica) -> bool:
    """Check whether a replica has labels for Traefik that have not become domains."""
    labels = {name.lower(): value.lower() for name, value in wanted.spec.container_labels.items()}
    is_enabled = labels.get("traefik.enable") not in ("false", "f", "0")
    return wanted.is_kept and is_enabled and not wanted.domain_ports and any(n.startswith("traefik.") for n in labels)


def needs_shown_health(wanted: DesiredReplica) -> bool:
    """Check whether Raftyard has to decide which health the engine reports for a replica."""
    return wanted.like_compose is not None and wanted.like_compose.starts_first and is_behind_traefik(wanted)


def find_traefik_ports(labels: Mapping[str, str], exposed: Iterable[int]) -> tuple[int, ...]:
    """Return the ports that the labels name, or else the lowest exposed one, as Traefik does."""
    if any(value.endswith("@internal") for value in labels.values()):
        return ()  # Traefik's own container often names a dummy port for its dashboard.
    texts = [value for name, value in labels.items() if _PORT_LABEL.fullmatch(name)]
    named = {int(text) for text in texts if re.fullmatch("[0-9]{1,5}", text) and int(text) < 65_536}
    needs_none = any(_OTHER_TARGET.match(name) for name in labels)
    return tuple(sorted(named) or ([] if needs_none else sorted(exposed)[:1]))
