"""The options that describe a change to a service, for changes and for previews."""

import functools
import json
import re
import shlex
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import click
import msgspec

from raftyard.api.client import Client
lazy from raftyard.actors.parsing.domains import spelled_out
lazy from raftyard.actors.projects.file import read_yaml

from ..client.declaring import pairs
from ..errors import Invalid

_PORT = re.compile(r"(?:(?P<published>\d{1,5}):)?(?P<target>\d{1,5})(?:/(?P<protocol>tcp|udp))?", re.ASCII)
_spec_file = click.option(
    "--spec",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Read the complete spec from this JSON or YAML file.",
)

_domains = click.option(
    "--domain",
    "--domain-add",
    "domains",
    multiple=True,
    metavar="NAME[/PATH][:TARGET]",
    help="Route https://NAME to port TARGET of the replicas; repeatable.",
)


_image = click.option("--image", help="Container image.")
_ports = click.option(
    "-p",
    "--publish",
    "--publish-add",
    "ports",
    multiple=True,
    metavar="PORT:TARGET",
    help="Publish a port; repeatable.",
)
_variables = click.option(
    "-e", "--env", "--env-add", "variables", multiple=True, metavar="NAME=VALUE", help="Set a variable; repeatable."
)


class ServiceChange(msgspec.Struct, frozen=True, kw_only=True):
    """A complete spec, or the fields to change."""

    spec: dict[str, Any] | None = None
    patch: dict[str, Any]
    ports: tuple[dict[str, Any], ...] = ()
    closed: tuple[int, ...] = ()
    """`ports` are the ports to add, and `closed` are the target ports to stop publishing."""
    domains: tuple[str, ...] = ()
    left: tuple[str, ...] = ()
    """`domains` are the domains to add, and `left` are the domains to remove."""
    version: int | None = None
    """The version of the service on which the change is based, if that matters."""

    def on(self, client: Client, name: str) -> ServiceChange:
        """Return this change with the service's complete new lists of ports and domains in its patch, because a patch
        replaces whole lists."""
        if self.spec is not None or not (self.ports or self.closed or self.domains or self.left):
            return self
        service = client.ask("GET", f"services/{name}")
        lists = {}
        if self.ports or self.closed:
            lists["ports"] = self._ports(service["spec"].get("ports", ()))
        if self.domains or self.left:
            lists["domains"] = self._domains(name, service["spec"].get("domains", ()))
        return msgspec.structs.replace(self, patch=self.patch | lists, version=service["version"])

    def _ports(self, present: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
        new = [_number(port) for port in self.ports]
        kept = [port for port in present if _number(port) not in new and _target(port) not in self.closed]
        return [*kept, *self.ports]

    def _domains(self, service: str, present: Iterable[dict[str, Any]]) -> list[Any]:
        there = {_site(domain): domain for domain in present}
        for text in self.left:
            if there.pop(_site(text), None) is None:
                raise Invalid(f"{service} has no domain {text}; it has {', '.join(there) or 'none'}")
        for text in self.domains:
            # A domain that is added again keeps its guards.
            there[_site(text)] = there.get(_site(text), {}) | {"name": text, "target": 0}
        return list(there.values())


def _site(domain: str | dict[str, Any]) -> str:
    """Identify a site, such as `shop.example.com/api`, whatever port it routes to."""
    found: Any = spelled_out(domain)
    return f"{found['name']}{found.get('path', '')}"


def _target(port: dict[str, Any]) -> int:
    """The port in the replicas."""
    found: int = port.get("target") or port["published"]
    return found


def _number(port: dict[str, Any]) -> tuple[int, int, str]:
    """Identify a published port. Ports without a fixed number are told apart by their targets."""
    return port["published"], 0 if port["published"] else _target(port), port.get("protocol", "tcp")


version_option = click.option("--version", type=click.IntRange(min=0), help="Fail unless the service has this version.")


def with_change[Command: Callable[..., Any]](command: Command) -> Command:
    """Adds the options of `with_new_spec`, and the options that remove something. The command receives a
    ServiceChange."""

    @_spec_file
    @click.option("--patch", metavar="JSON", help="Change these fields, as in a PATCH request.")
    @click.option("--replicas", type=click.IntRange(min=0), help="Number of replicas.")
    @_image
    @_ports
    @click.option(
        "--publish-rm",
        "closed",
        type=click.IntRange(1, 65_535),
        multiple=True,
        metavar="TARGET",
        help="Stop publishing this port of the replicas; repeatable.",
    )
    @_domains
    @click.option("--domain-rm", "left", multiple=True, metavar="NAME[/PATH]", help="Remove a domain; repeatable.")
    @_variables
    @click.option("--env-rm", "unset", multiple=True, metavar="NAME", help="Remove a variable; repeatable.")
    @click.option("--command", "--args", "line", metavar="TEXT", help="Command to run, quoted as in a shell.")
    @click.option("--force", is_flag=True, help="Replace all replicas, even if nothing changes.")
    @functools.wraps(command)
    def wrapped(
        *arguments: Any,
        spec: Path | None,
        patch: str | None,
        replicas: int | None,
        image: str | None,
        ports: tuple[str, ...],
        closed: tuple[int, ...],
        domains: tuple[str, ...],
        left: tuple[str, ...],
        variables: tuple[str, ...],
        unset: tuple[str, ...],
        line: str | None,
        force: bool,
        **options: Any,
    ) -> Any:
        changes = _fields(
            image=image,
            command=None if line is None else _words(line),
            replicas=replicas,
            env=pairs(variables) | dict.fromkeys(unset) or None,
            force_update=time.time_ns() // 1_000_000 if force else None,
        )
        published = tuple([_port(port) for port in ports])
        if spec is not None:
            lists = _fields(ports=published or None, domains=domains or None)
            change = ServiceChange(spec=_spec(spec) | changes | lists, patch={})
        elif patch is not None or changes or published or closed or domains or left or options.get("pull"):
            fields = _patch(patch)
            if isinstance(fields.get("env"), dict) and "env" in changes:
                changes["env"] = fields["env"] | changes["env"]
            change = ServiceChange(patch=fields | changes, ports=published, closed=closed, domains=domains, left=left)
        else:
            raise click.UsageError("specify what to change, for example with --image, --env, --publish or --patch")
        return command(*arguments, change=change, **options)

    return wrapped  # type: ignore[return-value]


def _words(line: str) -> list[str]:
    try:
        return shlex.split(line)
    except ValueError as error:
        raise click.UsageError(f"--command cannot be read: {error}") from None


def _fields(**given: Any) -> dict[str, Any]:
    """Leave out the fields that are None."""
    return {field: value for field, value in given.items() if value is not None}


def with_new_spec[Command: Callable[..., Any]](command: Command) -> Command:
    """Adds the most common options for containers, named as in Docker. The command receives the complete `spec`."""

    @click.argument("run", nargs=-1, metavar="[COMMAND]...")
    @_image
    @click.option("--replicas", type=click.IntRange(min=0), help="Number of replicas [default: 1].")
    @_ports
    @_domains
    @_variables
    @_spec_file
    @functools.wraps(command)
    def wrapped(
        *arguments: Any,
        run: tuple[str, ...],
        image: str | None,
        replicas: int | None,
        ports: tuple[str, ...],
        domains: tuple[str, ...],
        variables: tuple[str, ...],
        spec: Path | None,
        **options: Any,
    ) -> Any:
        fields = _fields(
            image=image,
            command=run or None,
            replicas=replicas,
            ports=[_port(port) for port in ports] or None,
            domains=list(domains) or None,
            env=pairs(variables) or None,
        )
        return command(*arguments, spec=({} if spec is None else _spec(spec)) | fields, **options)

    return wrapped  # type: ignore[return-value]


def _port(text: str) -> dict[str, Any]:
    found = _PORT.fullmatch(text)
    if found is None:
        raise click.UsageError(f"--publish {text}: expected PORT:TARGET, for example 8080:80 or 53:53/udp")
    return {
        "published": int(found["published"] or 0),
        "target": int(found["target"]),
        "protocol": found["protocol"] or "tcp",
    }


def _spec(file: Path) -> dict[str, Any]:
    found = read_yaml(file)
    if not isinstance(found, dict):
        raise Invalid(f"{file}: expected the fields of a service spec")
    return found


def _patch(text: str | None) -> dict[str, Any]:
    try:
        found = json.loads(text or "{}")
    except ValueError as error:
        raise click.UsageError(f"--patch is not valid JSON: {error}") from None
    if not isinstance(found, dict):
        raise click.UsageError('--patch must be an object, for example {"replicas": 5}')
    return found
