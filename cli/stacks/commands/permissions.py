"""`raftyard permission`: what single stacks may use on a host."""

import os

import click

from raftyard.actors.problems.words import counted
from raftyard.actors.projects.server_host import ServerHost
from raftyard.api.client import Client
from raftyard.projects.server_facts import describe_host
lazy from raftyard.actors.projects.needs import find_needs, missing_needs

from ...client.declaring import Commands, name_of, shown_as, with_client
from ...errors import Failed
from ...output.printing import Answer, Column, Table
from ..questions import echo_needs, require_consent
lazy from ...client.answered_specs import decode_spec


def _describe_access(permission: Answer) -> str:
    if permission["kind"] != "mount":
        return "use"
    return "read" if permission["read_only"] else "write"


_PERMISSIONS: Table[Answer] = Table(
    Column("Permission", "name"),
    Column("Stack", "stack"),
    Column("Access", _describe_access),
)


@click.group("permission", cls=Commands)
def permission() -> None:
    """Manage what stacks may use on this host."""


@permission.command("list")
@click.argument("stack", required=False)
@shown_as(_PERMISSIONS)
def _list(client: Client, stack: str | None) -> Answer:
    """List the paths and privileges that stacks may use."""
    permissions = [item for item in client.ask("GET", "permissions")["results"] if stack in (None, item["stack"])]
    return {"metadata": {"count": len(permissions)}, "results": permissions}


@permission.command("grant")
@name_of("stacks")
@click.option("-y", "--yes", "is_agreed", is_flag=True, help="Do not ask for confirmation.")
@with_client
def _grant(client: Client, name: str, is_agreed: bool) -> None:
    """Allow what a deployed stack needs on this host.

    Lists the paths and privileges, and asks first. Run it on the host itself, as root or as the server's user.
    """
    host = _require_this_host(client)
    services = {service["name"]: service for service in client.ask("GET", f"stacks/{name}")["services"]}
    specs = {service: decode_spec(shown["spec"]) for service, shown in services.items()}
    missing = missing_needs(host, name, find_needs(host, name, specs, {}))
    if not missing:
        click.echo(f"stack {name} needs no further permissions on this host")
        return
    echo_needs(name, missing)
    require_consent(f"Allow this for stack {name}?", is_agreed=is_agreed)
    host.grant_permissions([need.permission for need in missing])
    click.echo(f"{counted(len(missing), 'permission')} granted to stack {name}")
    refused = {
        problem["service"] for problem in client.ask("GET", "health")["problems"] if problem["kind"] == "not-allowed"
    }
    for service in sorted(refused.intersection(services)):
        client.ask("POST", f"services/{service}/restart")
        click.echo(f"{service} is starting")


@permission.command("revoke")
@name_of("stacks")
@click.argument("items", nargs=-1, metavar="[PERMISSION]...")
@with_client
def _revoke(client: Client, name: str, items: tuple[str, ...]) -> None:
    """Withdraw some or all permissions of a stack.

    Running replicas keep their access until they stop. Run it on the host itself, as root or as the server's user.
    """
    host = _require_this_host(client)
    granted = {item.name: item for item in host.permissions_of(name)}
    revoked = [item if item in granted else os.path.abspath(item) for item in items] or [*granted]
    unknown = [item for item, full in zip(items, revoked, strict=False) if full not in granted]
    if unknown or not granted:
        what = f"no permission {unknown[0]}" if unknown else "no permissions"
        raise Failed(f"stack {name} has {what} on this host; see `raftyard permission list`")
    host.revoke_permissions([granted[item] for item in revoked])
    click.echo(
        f"{counted(len(revoked), 'permission')} of stack {name} revoked; "
        "running replicas keep their access until they stop"
    )


def _require_this_host(client: Client) -> ServerHost:
    host = describe_host(client)
    if not host.is_here:
        raise Failed(
            "permissions can only be changed on the host that runs the containers, with the right admin; run this "
            "command there with sudo"
        )
    return host
