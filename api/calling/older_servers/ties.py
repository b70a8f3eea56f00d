"""Spells out ties and direct ports for servers that neither know nor keep these fields. Needed up to release 0.3.0."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from raftyard.actors.errors import NotPermitted
from raftyard.actors.projects.host_ties import add_fields
from raftyard.actors.projects.services import read_specs
from raftyard.actors.state.specs.direct_ports import DIRECT_LABEL
from raftyard.actors.state.specs.kept_settings import in_older_notation, keep_settings
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.specs.ties import TIE_LABEL

from ..http_client import HttpClient, TooOld


def adapt_to_server(client: HttpClient, stack: str, document: dict[str, Any], services: Mapping[str, Any]) -> None:
    """Rewrite the document if it needs that, unless the server is known to be newer. `services` are the stack's current
    services, by their names in the document."""
    deployed = {name: service["spec"] for name, service in services.items()}
    if any(map(_has_fields, deployed.values())):
        return
    wanted = {name: service for name, service in document["services"].items() if isinstance(service, dict)}
    stating = [name for name, service in wanted.items() if _has_fields(service.get("x-raftyard"))]
    labelled = [name for name, spec in deployed.items() if spec.get("labels", {}).keys() & {TIE_LABEL, DIRECT_LABEL}]
    if not stating and not labelled:
        return
    try:
        names = [*stating, *labelled] if _is_older(client) else []
    except NotPermitted:  # Tokens for single stacks do not learn the version, and every version reads the labels.
        names = [name for name in labelled if name not in stating]
    if names:
        _write_labels(stack, document, {name: deployed.get(name) for name in names})


def _has_fields(spec: object) -> bool:
    match spec:
        case {"direct_ports": _} | {"placement": {"tied_to": _}}:
            return True
    return False


def _is_older(client: HttpClient) -> bool:
    try:
        machines = client.ask("GET", "machines")["results"]
    except TooOld:
        return True
    return any(re.match(r"0\.[0-3]\.", machine["version"]) for machine in machines)


def _write_labels(stack: str, document: dict[str, Any], deployed: Mapping[str, Any]) -> None:
    """Give these services what a newer server would store. `deployed` has their present specs, or None."""
    for name, spec in read_specs(stack, document).items():
        if name in deployed:
            service = document["services"][name]
            before = None if deployed[name] is None else msgspec.convert(deployed[name], ServiceSpec)
            older = in_older_notation(keep_settings(spec, before, keeps_replicas=spec.replicas == 1))
            ports = [msgspec.to_builtins(port) | {"mode": port.mode} for port in older.ports]
            add_fields(service, {"labels": older.labels, "ports": ports}, constraints=[*older.placement.constraints])
            service["x-raftyard"].pop("direct_ports", None)
            service["x-raftyard"]["placement"].pop("tied_to", None)
