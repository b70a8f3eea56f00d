"""Tokens, and the permissions of stacks."""

from typing import Any, TypedDict

from .common import Metadata


class PermissionView(TypedDict):
    """One thing that a stack may use on a host."""

    cluster: str
    stack: str
    kind: str
    """`mount` or `privilege`."""
    name: str
    """The source of the mount, or a setting such as `cap_add=SYS_ADMIN`."""
    path: str
    """The path to which the source resolved when the permission was granted."""
    read_only: bool
    written: str
    """The relative path in the Compose file, if it has one."""


class PermissionHost(TypedDict):
    """What a command on the same machine needs to know to grant permissions."""

    installation: str
    cluster: str
    folder: str
    """Where permissions are stored. Empty if no containers run on this machine."""
    socket: str
    policy: dict[str, Any]
    """What the settings allow for all stacks."""
    nodes: list[str]
    is_alone: bool
    """Whether all nodes of the cluster are on this host."""
    published_at: str
    """The address of published ports that name none. Empty: all addresses."""


class PermissionList(TypedDict):
    """The permissions on the host that answers."""

    metadata: Metadata
    results: list[PermissionView]
    host: PermissionHost


class TokenView(TypedDict):
    """A token with its rights. Times are in UTC."""

    name: str
    rights: list[str]
    """`read`, `admin`, `exec`, `deploy:STACK` and `deploy:CLUSTER/STACK`."""
    created_at: str | None
    expires_at: str | None
    """None: never."""
    has_expired: bool


class NewTokenView(TokenView):
    """A new token, which is not shown again."""

    token: str


class TokenList(TypedDict):
    """All tokens that have been created. They are not stored, only their hashes."""

    metadata: Metadata
    results: list[TokenView]
