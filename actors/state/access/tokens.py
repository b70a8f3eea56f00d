"""Access tokens of people and programs: what each may do, and until when. Only cluster 0 stores tokens."""

from msgspec.structs import replace

from ..tables.cluster_tables import Handlers
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused, TokenRecord
lazy from ..tables.cluster_tables import ClusterTables

MOST_TOKENS = 1_000


def create(tables: ClusterTables, change: Change, command: c.CreateToken) -> Outcome:
    """Create a token. This is refused if the name is taken, because somebody may rely on the existing token."""
    if _find(tables, command.name) is not None:
        raise Refused("exists", f"there is already a token {command.name}; replace it, or choose another name")
    if len(tables.tokens) >= MOST_TOKENS:
        raise Refused("exists", f"there are {MOST_TOKENS} tokens, which is the maximum; remove some of them")
    token = TokenRecord(
        name=command.name,
        digest=command.digest,
        rights=command.rights,
        created_ms=change.at_ms,
        expires_ms=_until(change, command.valid_ms),
        proof_key=command.proof_key,
    )
    _put(tables, token)
    change.emit("token-created", token=token.name, rights=", ".join(token.rights))
    return Outcome()


def renew(tables: ClusterTables, change: Change, command: c.ReplaceToken) -> Outcome:
    """Replace a token. The new token has the same rights and the same total lifetime as the previous one."""
    known = _known(tables, command.name)
    valid_ms = known.expires_ms - known.created_ms if known.expires_ms else 0
    renewed = replace(
        known,
        digest=command.digest,
        created_ms=change.at_ms,
        expires_ms=_until(change, valid_ms),
        proof_key=command.proof_key,
    )
    _put(tables, renewed)
    change.emit("token-replaced", token=known.name)
    return Outcome()


def remove(tables: ClusterTables, change: Change, command: c.RemoveToken) -> Outcome:
    """Remove a token, so that it is no longer valid."""
    known = _known(tables, command.name)
    tables.tokens = tuple([token for token in tables.tokens if token is not known])
    change.emit("token-removed", token=known.name)
    return Outcome()


def _until(change: Change, valid_ms: int) -> int:
    return change.at_ms + valid_ms if valid_ms else 0


def _put(tables: ClusterTables, token: TokenRecord) -> None:
    others = [other for other in tables.tokens if other.name != token.name]
    tables.tokens = tuple(sorted([*others, token], key=lambda stored: stored.name))


def _find(tables: ClusterTables, name: str) -> TokenRecord | None:
    return next((token for token in tables.tokens if token.name == name), None)


def _known(tables: ClusterTables, name: str) -> TokenRecord:
    known = _find(tables, name)
    if known is None:
        raise Refused("unknown-token", f"there is no token {name}")
    return known


HANDLERS: Handlers = {c.CreateToken: create, c.ReplaceToken: renew, c.RemoveToken: remove}
