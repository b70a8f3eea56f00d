"""A host that may not join is told why. All on loopback."""

from collections.abc import Iterator
from typing import Any

import pytest
from msgspec.structs import replace
from yard_process import free_base

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts

pytest.importorskip("zmq", reason="pip install -e '.[test]'")

from raftyard.actors.other_hosts import joining
from raftyard.actors.other_hosts.host_transport import HostTransport
from raftyard.actors.other_hosts.joining import CannotJoin, JoinAnswer, Token, ask_to_join, new_key, public_key
from raftyard.actors.transport.hello import Hello

SECRET = "0123456789abcdef" * 2
WORKER_SECRET = "f0" * 16
NEWCOMER = HostRecord(id="0000000b", address="127.0.0.1:4321", key=public_key(new_key()), version="1.0")


class Host:
    """One that is asked, and gives the answers in `answers`, the last one again and again."""

    def __init__(self) -> None:
        key = new_key()
        self.record = HostRecord(id="0000000a", address=f"127.0.0.1:{free_base()}", key=public_key(key), version="1.0")
        self.token = Token(self.record.key.encode(), SECRET)
        self.asked: list[HostRecord] = []
        self.answers = [
            JoinAnswer(status="wait"),
            JoinAnswer(status="admitted", hosts=Hosts(all=(self.record,))),
        ]
        self.transport = HostTransport(self.record, key, {}, lambda *_: None, lambda _: None)
        self.secrets: list[str] = []
        hosts = Hosts(all=(self.record,), secret=SECRET, worker_secret=WORKER_SECRET)
        self.transport.follow(hosts, self.answer)

    def answer(self, host: HostRecord, secret: str) -> JoinAnswer:
        self.asked.append(host)
        self.secrets.append(secret)
        return self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]


@pytest.fixture
def host(monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    monkeypatch.setattr(joining, "ASK_AGAIN_MS", 20)
    made = Host()
    yield made
    made.transport.close()


def join(host: Host, /, **other: Any) -> Hosts:
    asked = {"token": host.token, "host": NEWCOMER, "within_s": 10.0} | other
    return ask_to_join(host.record.address, **asked)


def test_a_host_with_a_token_asks_until_the_cluster_has_decided(host: Host) -> None:
    assert Token.read(str(host.token)) == host.token
    assert join(host).all == (host.record,)
    assert host.asked == [NEWCOMER] * max(2, len(host.asked))  # A late answer repeats the request.


def test_workers_have_a_token_of_their_own(host: Host) -> None:
    host.answers = host.answers[1:]
    join(host, token=host.token._replace(secret=WORKER_SECRET))
    join(host)
    assert list(dict.fromkeys(host.secrets)) == [WORKER_SECRET, SECRET]  # A late answer repeats the request.


@pytest.mark.slow
def test_a_wrong_token_a_refusal_and_an_incompatible_version_are_told_apart(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    for wrong in (host.token._replace(secret="f" * 32), host.token._replace(key=NEWCOMER.key.encode())):
        with pytest.raises(CannotJoin, match="wrong token"):
            join(host, token=wrong)
    monkeypatch.setattr(Hello, "__str__", lambda hello: f"9-9 {hello.version}")
    with pytest.raises(CannotJoin, match=r"incompatible version: it runs Raftyard 1\.0, and this host 2\.0"):
        join(host, host=replace(NEWCOMER, version="2.0"))
    monkeypatch.undo()
    with pytest.raises(CannotJoin, match="refuses this host: its id, address or key is not valid"):
        join(host, host=HostRecord(id="0000000b", address="nowhere", key="short"))
    assert host.asked == []
    host.answers = [JoinAnswer(status="refused", reason="the address is taken")]
    with pytest.raises(CannotJoin, match="refuses this host: the address is taken"):
        join(host)


@pytest.mark.slow
def test_an_unreachable_or_undecided_cluster_is_named_in_the_error(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    host.answers = [JoinAnswer(status="wait")]
    with pytest.raises(CannotJoin, match="did not decide"):
        join(host, within_s=0.1)
    monkeypatch.setattr(joining, "SILENCE_S", 0.1)
    host.transport.close()
    with pytest.raises(CannotJoin, match="is unreachable"):
        join(host)


@pytest.mark.parametrize("text", ["", "RY1", "RY1-a-b", "RY2-a-b", "RY1-ä-b"])
def test_an_invalid_token_is_refused(text: str) -> None:
    with pytest.raises(InvalidRequest, match="token"):
        Token.read(text)
