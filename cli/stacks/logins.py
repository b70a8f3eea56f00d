"""Offers the user's own registry logins to a cluster whose pulls were denied."""

from contextlib import suppress

import click

from raftyard.actors.errors import NotPermitted, command_line
from raftyard.actors.parsing.printable import printable
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.actors.state.values.registry_logins import RegistryLogin, registry_of
from raftyard.api.calling.rollouts import read_rollout
from raftyard.api.client import Client
lazy from raftyard.actors.responses import StackDetail

from ..client.docker_logins import find_docker_login, send_login
from ..errors import Failed
from ..wrapping import echo_wrapped


def offer_logins(client: Client, deployed: StackDetail, *, may_ask: bool) -> bool:
    """After a failed deployment, send the cluster the registry logins that the user agrees to share, or print the
    command that does so. Returns whether the cluster has received a new login."""
    rollout = read_rollout(client, versions_in([deployed]), 0.0)
    problems = [service["problem"] for service in rollout["services"] if "problem" in service] + rollout["problems"]
    denied = [problem["denied_image"] for problem in problems if "denied_image" in problem]
    is_sent = False
    for registry in dict.fromkeys(map(registry_of, denied)):
        try:
            login = find_docker_login(registry)
        except Failed as error:
            _echo(str(error))
            continue
        if login is not None:
            is_sent |= _offer_login(client, login, may_ask=may_ask)
    return is_sent


def _offer_login(client: Client, login: RegistryLogin, *, may_ask: bool) -> bool:
    own = f"you are logged in to {login.registry} as {login.username}"
    try:
        stored = {entry["name"]: entry["username"] for entry in client.ask_server("GET", "registries")["results"]}
    except NotPermitted:
        command = command_line("registry", "login", login.registry)
        _echo(f"{own}, but hosts do not use your login; an administrator can give them one with: {command}")
        return False
    theirs = f"their own login as {stored[login.registry]}" if login.registry in stored else "no login there"
    _echo(f"{own}, but the hosts have {theirs}")
    with suppress(click.Abort):
        if may_ask and click.confirm("Store your login in the cluster, for all stacks, and try again?", err=True):
            send_login(client, login, err=True)
            return True
    _echo(f"to give them yours, run: {command_line('registry', 'login', login.registry, '--from-docker')}")
    return False


def _echo(text: str) -> None:
    echo_wrapped(f"raftyard: {printable(text)}", err=True)
