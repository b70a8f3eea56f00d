"""Checks that a server could listen where its settings say, before the installer changes anything."""

import errno
import socket
from collections.abc import Mapping
from contextlib import suppress

import click

from raftyard.actors.errors import InvalidRequest, RaftyardError
from raftyard.actors.other_hosts.routes import remote_ip
from raftyard.actors.portable.ip_addresses import is_own, is_private, main_address
from raftyard.server.host_addresses import find_peer_host
from raftyard.server.settings import Settings

from ..client.installed_server import installed_client
from ..errors import Invalid, failed_by
from ..settings_text import variables_in
from .machine import ANSWER_S, is_service_active
from .settings_file import edited_settings


def with_translated_addresses(given: dict[str, str]) -> dict[str, str]:
    """Return the settings adapted to 1:1 NAT: a public address to listen on is replaced by the private address that it
    is translated to."""
    for name in ("DEFAULT_HOST", "PEER_HOST"):
        public = remote_ip(given.get(name, ""))
        if not public or is_own(public) or is_private(public):
            continue
        if (own := main_address()) and is_private(own) and (":" in own) == (":" in public):
            given = {"PUBLIC_HOST": public} | given | {name: own}
            click.echo(
                f"no interface has the address {public}; assuming that your provider translates it, and setting "
                f"{name}={own} PUBLIC_HOST={given['PUBLIC_HOST']}"
            )
    return given


def check_listening(settings: Settings) -> None:
    """Raise Failed if the settings name an address that this machine does not have, or a port that is in use."""
    for name in ("DEFAULT_HOST", "PUBLISH_HOST", "WEB_HOST"):
        address = getattr(settings, name.lower())
        if address and not is_own(address):
            raise Invalid(
                f"{name}={address}: no interface of this machine has this address; use one that `ip address` lists, "
                f"or listen on all of them with --set {name}=0.0.0.0"
            )
    if settings.peer_host:
        try:
            find_peer_host(settings, None)
        except InvalidRequest as error:
            raise failed_by(error) from None
    # A running server may have the port itself. If it does not, its restart fails and is undone.
    if _is_taken(settings.default_host, settings.port) and not is_service_active():
        raise Invalid(
            f"port {settings.port} is in use; stop what listens there, or run this command with "
            f"--set PORT={8100 if settings.port != 8100 else 8200}"
        )


def check_dashboard_domain(given: Mapping[str, str]) -> None:
    """Raise Invalid if the dashboard would take its domain from a service of the running server."""
    domain = variables_in(edited_settings(given)[0]).get("DASHBOARD_DOMAIN", "").strip().lower()
    if not domain or not is_service_active():
        return
    with suppress(RaftyardError):  # The status reports it later.
        for service in installed_client(ANSWER_S).services():
            if any(served["name"] == domain for served in service["spec"].get("domains", ())):
                raise Invalid(
                    f"DASHBOARD_DOMAIN={domain}: this domain belongs to service {service['name']}; "
                    "choose another one, or first remove it from that service"
                )


def _is_taken(address: str, port: int) -> bool:
    try:
        socket.create_server((address, port), family=socket.AF_INET6 if ":" in address else socket.AF_INET).close()
    except OSError as error:
        return error.errno == errno.EADDRINUSE
    return False
