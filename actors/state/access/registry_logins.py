"""Applies commands about the logins of registries."""

from msgspec.structs import replace

from ..tables.cluster_tables import ClusterTables, Handlers
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused

MOST_LOGINS = 100


def store(tables: ClusterTables, change: Change, command: c.StoreLogin) -> Outcome:
    """Store a login, replacing any earlier one for the same registry."""
    new = replace(command.login, index=change.index)
    others = [login for login in tables.logins if login.registry != new.registry]
    if len(others) >= MOST_LOGINS:
        raise Refused("exists", f"there are logins for {MOST_LOGINS} registries, which is the maximum; remove some")
    tables.logins = tuple(sorted([*others, new], key=lambda login: login.registry))
    change.emit("registry-login", registry=new.registry, username=new.username)
    return Outcome()


def remove(tables: ClusterTables, change: Change, command: c.RemoveLogin) -> Outcome:
    """Remove a registry's login. Hosts then only have their own logins for it."""
    rest = tuple([login for login in tables.logins if login.registry != command.registry])
    if rest == tables.logins:
        raise Refused("unknown-registry", f"there is no login for {command.registry}")
    tables.logins = rest
    change.emit("registry-logout", registry=command.registry)
    return Outcome()


HANDLERS: Handlers = {c.StoreLogin: store, c.RemoveLogin: remove}
