"""Images of private registries, and images without a registry, on all hosts of a cluster."""

from collections.abc import Iterator

import pytest
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard

from raftyard.actors.errors import Conflict, InvalidRequest, NotFound
from raftyard.actors.messages import cluster_actor
from raftyard.actors.requests import (
    AddRegistryLogin,
    ChangeService,
    DescribeJoining,
    DescribeRegistryLogins,
    RemoveRegistryLogin,
)
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.state.values.registry_logins import RegistryLogin

LOGIN = AddRegistryLogin(registry="https://Registry.test:5000/", username="ann", password="pw")


def known(hosts: ClusterHosts) -> set[tuple[tuple[str, str], ...]]:
    """With which passwords the engines pull, by registry."""
    engines = [host.engine for host in hosts.hosts.values()]
    return {tuple((name, one.password) for name, one in engine.images.logins.items()) for engine in engines if engine}


@pytest.mark.slow
def test_all_hosts_use_a_login_until_the_logout() -> None:
    with ClusterHosts(has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        added = hosts.ask("b", LOGIN)
        assert added == {"name": "registry.test:5000", "username": "ann"}
        hosts.until(lambda: known(hosts) == {(("registry.test:5000", "pw"),)})
        hosts.ask("a", AddRegistryLogin(registry="registry.test:5000", username="ann", password="new"))
        hosts.until(lambda: known(hosts) == {(("registry.test:5000", "new"),)})
        assert hosts.ask("c", DescribeRegistryLogins())["results"] == [added]
        hosts.ask("c", RemoveRegistryLogin(registry="registry.test:5000"))
        hosts.until(lambda: known(hosts) == {()})
        with pytest.raises(NotFound, match=r"there is no login for registry\.test:5000"):
            hosts.ask("c", RemoveRegistryLogin(registry="registry.test:5000"))


def test_engines_know_the_logins_again_after_a_restart() -> None:
    with EngineYard(nodes=1) as yard:
        yard.begin()
        yard.ask(LOGIN)
        yard.until(lambda: yard.engine.images.logins)
        yard.engine.images.logins = {}
        yard.crash(cluster_actor("0"))
        yard.until(lambda: yard.engine.images.logins)
        (login,) = yard.engine.images.logins.values()
        assert isinstance(login, RegistryLogin)


def test_a_login_that_the_registry_does_not_accept_is_not_stored() -> None:
    with EngineYard(nodes=1) as yard:
        yard.begin()
        with pytest.raises(Conflict, match=r"docker\.io does not accept this login: unauthorized"):
            yard.ask(AddRegistryLogin(username="ann", password="wrong"))
        assert yard.ask(DescribeRegistryLogins())["results"] == []


@pytest.mark.slow
def test_a_registry_that_cannot_be_reached_does_not_blame_the_password(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> Iterator[None]:
        yield from ()
        raise EngineRefused('Get "https://registry.test:5000/v2/": dial tcp: connect: connection refused')

    with EngineYard(nodes=1) as yard:
        monkeypatch.setattr(type(yard.engine.images), "check_login", refuse)
        yard.begin()
        with pytest.raises(Conflict, match="cannot be checked.*connection refused") as refusal:
            yard.ask(LOGIN)
        assert "password" not in refusal.value.hint


@pytest.mark.parametrize(
    ("login", "message"),
    [
        (AddRegistryLogin(registry="my registry", username="ann", password="pw"), "'my registry' is not a registry"),
        (AddRegistryLogin(username="", password="pw"), "this is not a username"),
        (AddRegistryLogin(username="a:b", password="pw"), "this is not a username"),
        (AddRegistryLogin(username="ann"), "this is not a password"),
    ],
)
def test_an_invalid_login_is_refused(login: AddRegistryLogin, message: str) -> None:
    with EngineYard(nodes=1) as yard:
        yard.begin()
        with pytest.raises(InvalidRequest, match=message):
            yard.ask(login)


@pytest.mark.slow
def test_an_image_that_one_host_has_runs_on_all() -> None:
    with ClusterHosts(has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        engines = [host.engine for host in hosts.hosts.values()]
        engines[1].images.build("missing", "sha256:1")
        hosts.ask("a", ChangeService(service="web", body={"image": "missing", "mode": "global"}))

        def running() -> list[str]:
            return [one.node for engine in engines for one in engine.seen() if one.state == "running"]

        hosts.until(lambda: len(running()) == 3, 20)
        assert all("sha256:1" in engine.images.present for engine in engines)


@pytest.mark.slow
def test_a_worker_gets_images_but_no_login_and_gives_nothing() -> None:
    with ClusterHosts(1, has_engines=True) as hosts:
        hosts.until(lambda: hosts.voters("a"))
        hosts.hosts["a"].table.new_secret = lambda: "for workers"
        hosts.ask("a", DescribeJoining(replace=True, for_workers=True))
        hosts.join("b", secret="for workers")
        hosts.ask("a", LOGIN)
        voter, worker = (hosts.hosts[name].engine for name in "ab")
        assert voter is not None
        assert worker is not None
        voter.images.build("missing", "sha256:1")
        worker.images.build("missing-too", "sha256:2")
        for image in ("missing", "missing-too"):
            hosts.ask("a", ChangeService(service=image, body={"image": image, "mode": "global"}))
        hosts.until(lambda: "sha256:1" in worker.images.present and voter.images.logins, 20)
        hosts.run(5)
        assert "sha256:2" not in voter.images.present
        assert worker.images.logins == {}
