"""Logins of registries in the log of cluster 0: users list, add and remove them, and this host's engines use them."""

from functools import partial

import msgspec

from ...causes.other_programs import may_blame_login
from ...errors import Conflict
from ...leader.answers.access import LOGINS
from ...messages import LeaderView
from ...parsing.registries import read_login, read_registry
from ...replicas.engine_messages import CheckLogin, KnownLogins, engine_actor
from ...requests import AddRegistryLogin, DescribeRegistryLogins, RemoveRegistryLogin
from ...responses import Done, RegistryLoginList, RegistryLoginView
from ...state.values import commands
from ...state.values.registry_logins import RegistryLogin
from ...system import Promise
from ..base.part import Part, PartContext, handles, kept

CHECK_S = 40.0
"""How long a registry may take to check a login."""
_ENGINE = engine_actor("container")


class RegistryLogins(Part):
    """Handles requests about registry logins, and passes the logins to this host's engines. Hosts that only run
    replicas get no logins."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._told: tuple[int, ...] | None = None
        """Identifies the logins that this host's engines have received, in the form of `LeaderView.logins`."""

    # -- for the engines

    def viewed(self, view: LeaderView) -> None:
        """Fetch the logins for this host's engines if they have changed. The leader repeats its view every few
        seconds."""
        is_worker = self._directory.hosts.is_worker
        if is_worker or view.logins == self._told or not self._door.context.is_alive(_ENGINE):
            return
        self._told = view.logins
        self._ask().on_settled(self._tell)

    def _ask(self) -> Promise[tuple[RegistryLogin, ...]]:
        return self._questions.ask_leader(LOGINS()).then(
            lambda logins: msgspec.convert(logins, tuple[RegistryLogin, ...])
        )

    def _tell(self, logins: Promise) -> None:
        if logins.error is None:
            self._door.context.send(_ENGINE, KnownLogins(logins=logins.value))
        else:
            self._told = None  # There is no leader at the moment. The next view repeats this.

    # -- for users

    @handles(DescribeRegistryLogins)
    def list(self, _: DescribeRegistryLogins) -> Promise[RegistryLoginList]:
        """All registries, without passwords."""
        self._directory.hosts.check_controls(self._door.id)
        return self._ask().then(_shown)

    @handles(AddRegistryLogin)
    def add(self, request: AddRegistryLogin) -> Promise[RegistryLoginView]:
        """Store a login. If this host has an engine, the engine first checks the login with the registry."""
        self._directory.hosts.check_controls(self._door.id)
        login = read_login(request.registry, request.username, request.password)

        def checked(problem: str) -> Promise:
            if may_blame_login(problem):
                raise Conflict(f"{login.registry} does not accept this login: {problem}", hint="check the password")
            if problem:
                hint = "check the address, and that this host's container engine can reach it"
                raise Conflict(f"the login for {login.registry} cannot be checked: {problem}", hint=hint)
            return self._sender.change(commands.StoreLogin(login=login), request.by).then(lambda _: _view(login))

        return self._check(login).then(checked)

    def _check(self, login: RegistryLogin) -> Promise[str]:
        """Have the engine check a login. The promise resolves to the problem, or to an empty string."""
        if not self._door.context.is_alive(_ENGINE):
            return kept("")
        late = f"there is no answer within {CHECK_S:g} s"
        return self._questions.ask_one(_ENGINE, partial(CheckLogin, login=login), CHECK_S, late)

    @handles(RemoveRegistryLogin)
    def remove(self, request: RemoveRegistryLogin) -> Promise[Done]:
        """Remove a login, so that hosts no longer use it."""
        registry = read_registry(request.registry)
        done: Done = {"status": "ok", "name": registry}
        return self._sender.change(commands.RemoveLogin(registry=registry), request.by).then(lambda _: done)


def _shown(logins: tuple[RegistryLogin, ...]) -> RegistryLoginList:
    return RegistryLoginList(metadata={"count": len(logins)}, results=[_view(login) for login in logins])


def _view(login: RegistryLogin) -> RegistryLoginView:
    return RegistryLoginView(name=login.registry, username=login.username)
