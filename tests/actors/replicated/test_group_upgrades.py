"""Members in several processes are upgraded one by one, and a new version of the state machine waits for the last."""

from collections.abc import Iterator

import pytest
from simulated_hosts import GroupHosts, Text

from raftyard.actors import Conflict


class Louder(Text):
    """Knows a command that version 1 would take for a word."""

    version = 2
    previous = Text

    def apply(self, command: str) -> int:
        if command == "shout":
            self.words = [word.upper() for word in self.words]
            return len(self.words)
        return super().apply(command)


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Iterator[GroupHosts]:
    made = GroupHosts(monkeypatch)
    yield made
    made.close()


def upgrade(hosts: GroupHosts, name: str) -> None:
    hosts.kill(name)
    hosts.machine = Louder
    hosts.start(name)


@pytest.mark.slow
def test_the_group_works_while_its_processes_are_upgraded(hosts: GroupHosts) -> None:
    hosts.start()
    count = 0
    for upgraded in hosts.names:
        for name in hosts.names:
            count += 1
            assert hosts.call(name, "word") == count
        upgrade(hosts, upgraded)
        if upgraded != hosts.names[-1]:
            with pytest.raises(Conflict, match="agreed on version 1 of the state machine, not 2"):
                hosts.call(upgraded, "shout", version=2)
    assert hosts.call("a:1", "shout", version=2) == count
    assert [hosts.read(name, name) for name in hosts.names] == [["WORD"] * count] * 3
    assert hosts.call("b:1", "word") == count + 1


@pytest.mark.slow
def test_a_leader_with_a_newer_version_does_not_lock_out_an_older_process(hosts: GroupHosts) -> None:
    hosts.start()
    hosts.call("a:1", "word")
    for name in ("a:1", "b:1"):
        upgrade(hosts, name)
        hosts.call(name, "word")
    hosts.kill("c:1")
    assert hosts.call("a:1", "shout") == 4, "the previous version takes it for a word"
    hosts.machine = Text
    hosts.start("c:1")
    hosts.run(1.0)
    assert hosts.call("c:1", "word") == 5
    assert hosts.read("c:1", "c:1") == ["word", "word", "word", "shout", "word"]
    upgrade(hosts, "c:1")
    assert hosts.call("c:1", "shout", version=2) == 5


def test_a_new_group_begins_with_the_version_that_all_have(hosts: GroupHosts) -> None:
    hosts.machine = Louder
    hosts.start()
    assert hosts.call("b:1", "shout") == 0


def test_a_process_with_an_older_version_than_was_agreed_on_says_so(hosts: GroupHosts) -> None:
    hosts.machine = Louder
    hosts.start()
    hosts.call("a:1", "word")
    hosts.kill("c:1")
    hosts.machine = Text
    hosts.start("c:1")
    hosts.run_until(lambda: "start a program that has version 2" in hosts.failed("c:1").get("c:1", ""))
    assert hosts.call("a:1", "word") == 2
