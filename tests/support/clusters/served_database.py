"""The command line and the dashboard of a database on simulated hosts. Time passes while they ask or sleep."""

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from threading import RLock
from typing import Any

import click.testing
import pytest
from database_hosts import DatabaseHosts

from raftyard.actors.errors import TimedOut
from raftyard.actors.system import Promise
from raftyard.api import Client, create_server
from raftyard.api.calling import polling
from raftyard.cli import main
from raftyard.cli.output import rollout
from raftyard.server.rest_to_actors import ActorClusters


class ServedDatabase:
    """What `ActorClusters` needs of a system, and a clock for commands that wait. The first host that runs answers.
    While a browser is open, tests hold the `lock` to use the hosts."""

    def __init__(self, hosts: DatabaseHosts) -> None:
        self.hosts, self.lock, self.url = hosts, RLock(), ""
        self.is_closed = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self.hosts.system(self.hosts.up()[0]), name)

    def ask_later(self, actor: str, message: Any, **_: Any) -> Promise:
        with self.lock:
            if self.is_closed:
                raise TimedOut("the test has ended")
            promise = self.hosts.system(self.hosts.up()[0]).ask_later(actor, message)
            self.hosts.until(lambda: promise.kept, 30.0)
        return promise

    def ask(self, actor: str, message: Any, **_: Any) -> Any:
        return self.ask_later(actor, message).result()

    def monotonic(self) -> float:
        return self.hosts.now_s

    def sleep(self, seconds: float) -> None:
        self.hosts.run(seconds)

    @property
    def client(self) -> Client:
        return Client(self.url)

    def run(self, words: str, exit_code: int = 0) -> str:
        """The output of `raftyard WORDS`."""
        ran = click.testing.CliRunner().invoke(main, shlex.split(words), catch_exceptions=False)
        assert ran.exit_code == exit_code, ran.output
        return ran.output


@contextmanager
def served_database(count: int = 3) -> Iterator[ServedDatabase]:
    """Nothing is deployed yet."""
    with DatabaseHosts(count) as hosts, pytest.MonkeyPatch.context() as patch:
        served = ServedDatabase(hosts)
        server = create_server(ActorClusters(served), page="secure")  # type: ignore[arg-type]
        server.start()
        served.url = f"http://localhost:{server.open(0)}"
        patch.setenv("RAFTYARD_API", served.url)
        for module in (polling, rollout):
            patch.setattr(module, "time", served)
        try:
            yield served
        finally:
            server.stop(1.0)
            with served.lock:  # A request of the browser may still be running the hosts.
                served.is_closed = True
