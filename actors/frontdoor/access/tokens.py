"""Tokens with names and rights: created, replaced and removed in the log of cluster 0, and known to every request."""

import hashlib
import hmac
from collections.abc import Callable
from typing import Any

import msgspec

from ...errors import InvalidRequest, NotFound, Unavailable
from ...leader.answers.access import TOKENS
from ...messages import Author, LeaderView
from ...parsing.tokens import read_token
from ...requests import CreateToken, DescribeTokens, RemoveToken, ReplaceToken
from ...responses import Done, NewTokenView, TokenList, TokenView
from ...state.values import commands
from ...state.values.records import TokenRecord
from ...system import Promise
from ...system.wall import time_in
from ..base.part import Part, PartContext, handles

SHORTEST = 20
"""The minimum length of a token, in characters, so that it cannot be guessed."""


class TokenTable:
    """The tokens of the clusters. Written by the front door of cluster 0, and read by any thread. `now_ms` is the time
    of day."""

    def __init__(self, now_ms: Callable[[], int] = lambda: 0) -> None:
        self._now_ms = now_ms
        self.all: tuple[TokenRecord, ...] | None = None
        """All tokens, or None until a leader has reported them."""

    def know(self, tokens: tuple[TokenRecord, ...]) -> None:
        self.all = tokens

    def find(self, token: str) -> TokenRecord | None:
        """The record of a valid token. Raises Unavailable if there has been no leader since the start."""
        digest, matching = digest_of(token), None
        for record in self._known():
            if hmac.compare_digest(record.digest, digest):
                matching = record
        return matching if matching is not None and not self.has_expired(matching) else None

    def proof_keys(self) -> tuple[str, ...]:
        """The proof keys of all valid tokens, with which the server proves its certificate. Hosts that only run
        replicas have none. Raises Unavailable like `find`."""
        valid = [record for record in self._known() if not self.has_expired(record)]
        return tuple([record.proof_key for record in valid if record.proof_key])

    def _known(self) -> tuple[TokenRecord, ...]:
        if self.all is None:
            raise Unavailable("no leader yet, so the tokens are not known", hint="retry in 1 s")
        return self.all

    def has_expired(self, token: TokenRecord) -> bool:
        return bool(token.expires_ms) and self._now_ms() >= token.expires_ms


def digest_of(token: str) -> str:
    """Hash a token. Tokens are random, so a salt or a slow function would add nothing."""
    return hashlib.sha256(token.encode()).hexdigest()


class Tokens(Part):
    """Changes the tokens in the log."""

    def __init__(self, shared: PartContext, table: TokenTable) -> None:
        super().__init__(shared)
        self._table = table

    def viewed(self, view: LeaderView) -> None:
        self._table.know(view.tokens)

    @handles(DescribeTokens)
    def list(self, _: DescribeTokens) -> TokenList:
        """All tokens, without their secrets, which are not stored."""
        if self._table.all is None:
            raise self._claims.no_leader()
        views = [self._view(token) for token in self._table.all]
        return TokenList(metadata={"count": len(views)}, results=views)

    @handles(CreateToken)
    def create(self, request: CreateToken) -> Promise[NewTokenView]:
        wanted, digest = read_token(request.body), _checked(request.secret)
        command = commands.CreateToken(
            name=wanted.name,
            digest=digest,
            rights=wanted.rights,
            valid_ms=wanted.valid_ms,
            proof_key=request.proof_key,
        )
        return self._change(command, request.by).then(lambda _: self._shown(wanted.name, request.secret))

    @handles(ReplaceToken)
    def replace(self, request: ReplaceToken) -> Promise[NewTokenView]:
        command = commands.ReplaceToken(
            name=request.token, digest=_checked(request.secret), proof_key=request.proof_key
        )
        return self._change(command, request.by).then(lambda _: self._shown(request.token, request.secret))

    @handles(RemoveToken)
    def remove(self, request: RemoveToken) -> Promise[Done]:
        changed = self._change(commands.RemoveToken(name=request.token), request.by)
        return changed.then(lambda _: Done(status="ok", name=request.token))

    def _change(self, command: commands.Command, by: Author) -> Promise:
        """Apply a change of tokens, and refresh this host's table. The change takes effect on this host before the
        client is answered, and on other hosts as soon as they learn of it."""

        def know(answer: dict[str, Any]) -> None:
            self._table.know(msgspec.convert(answer["tokens"], tuple[TokenRecord, ...]))

        return self._sender.change(command, by, about=TOKENS()).then(know)

    def _shown(self, name: str, secret: str) -> NewTokenView:
        record = next((token for token in self._table.all or () if token.name == name), None)
        if record is None:
            raise NotFound(f"token {name} was removed in the meantime", hint="create it again")
        return NewTokenView(token=secret, **self._view(record))

    def _view(self, token: TokenRecord) -> TokenView:
        return TokenView(
            name=token.name,
            rights=list(token.rights),
            created_at=_time(token.created_ms),
            expires_at=_time(token.expires_ms),
            has_expired=self._table.has_expired(token),
        )


def _checked(secret: str) -> str:
    if len(secret) < SHORTEST:
        hint = "pass a random one as secret, for example secrets.token_urlsafe(32)"
        raise InvalidRequest(f"a token has at least {SHORTEST} characters", path="$.secret", hint=hint)
    return digest_of(secret)


def _time(time_ms: int) -> str | None:
    return time_in("UTC", time_ms).isoformat(timespec="seconds") if time_ms else None
