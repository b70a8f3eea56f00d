"""How commands find the server that `raftyard install` has installed on this machine."""

import os

from raftyard.actors.installed_paths import ADDRESS, SETTINGS
from raftyard.server.installed_settings import settings_of_installed_server
lazy from raftyard.api.client import Client
lazy from raftyard.server.setting_values import PORT, read_variables
lazy from raftyard.server.tokens import find_token

lazy from .server_address import load_for_client


def installed_client(timeout_s: float) -> Client:
    """Return a client for the installed server, whatever other server the environment names."""
    url, token = load_for_client(SETTINGS.parent, {}, settings_of_installed_server)
    return Client(url, token=token, timeout_s=timeout_s)


def find_installed_server() -> dict[str, str]:
    """Return the installed server's settings, which only root can read. Other users get only its address, so that they
    do not send their requests to an application on the default port. If they run their own server on that port, the
    result is empty."""
    if (settings := settings_of_installed_server()) or not os.access(ADDRESS, os.R_OK):
        return settings
    return {} if find_token(f"http://localhost:{PORT}") else read_variables(ADDRESS)
