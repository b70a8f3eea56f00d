"""Requests that hosts refuse from one that only runs replicas."""

from typing import Any

import pytest

from raftyard.actors import messages as m
from raftyard.actors.other_hosts.worker_limits import refusal
from raftyard.actors.raft.events import VoteRequest
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c

ME, OTHER = "0000000a", "0000000b"
COPY: dict[str, Any] = {"reply_to": "a", "cluster": "0", "node": "node_0", "receiver": "b", "name": "shop_data"}
COPY |= {"job": 1, "session": 1, "taken": 0}


def place_of(actor: str) -> str | None:
    return {"cluster/0/node/node_0": OTHER, "cluster/0/node/node_1": ME}.get(actor)


def submit(command: c.Command, about: str | None = None) -> m.Submit:
    question = None if about is None else (about, None)
    return m.Submit(
        session="s",
        sequence=1,
        acknowledged=0,
        command=c.encode(command),
        reply_to="cluster/0",
        question=question,
    )


@pytest.mark.parametrize(
    "message",
    [
        VoteRequest(cluster="0", sender="node_1", to="node_0", term=99, incarnation=1, last_index=9, last_term=9),
        m.LeaderClaim(node="node_1", term=99),
        m.HostMoved(id=OTHER, address="a:1", api="a:2"),
        m.DescribeState(question=m.Question(about="copy")),
        submit(c.AdmitHost(id=OTHER, address="a:1", key="k", api="a:2", secret="s")),
        submit(c.ReplaceJoinSecret(secret="known")),
        submit(c.RemoveHost(id=OTHER)),
        submit(c.MoveHost(id=OTHER, address="a:1", api="a:2")),
        m.Submit(session="s", sequence=1, acknowledged=0, command=b"?", reply_to="cluster/0"),
        submit(c.RemoveHost(id=ME), about="certificates"),
        submit(c.PutService(name="web", spec=ServiceSpec())),
        submit(c.RemoveService(name="web")),
        submit(c.Authored(author="admin", command=c.RemoveService(name="web"))),
        submit(c.CreateToken(name="mine", digest="ab", rights=("admin",))),
        submit(c.RemoveNode(name="node_0")),
        submit(c.UpdateNode(name="node_0", availability="drain")),
        submit(c.RemoveCluster(id="1")),
        m.BeatReply(node="node_0", term=1),
        m.ReceiveVolume(**COPY, settings=m.VolumeSettings(options={"type": "none", "o": "bind", "device": "/etc"})),
        m.TellLink(cluster="0", source="node_0", target="node_1", verb="cut", ref=1, reply_to="cluster/0"),
        m.RemoveEngineVolume(ref=1, reply_to="cluster/0", name="x", cluster="0", node="node_0", volume="v"),
    ],
    ids=lambda message: type(message).__name__,
)
def test_a_worker_cannot_act_for_voters_or_other_hosts(message: Any) -> None:
    assert refusal(ME, "cluster/0", message, place_of)
    assert not refusal(ME, "cluster/0.web/node/1", message, place_of)


@pytest.mark.parametrize(
    "message",
    [
        m.HostMoved(id=ME, address="a:1", api="a:2"),
        m.DescribeState(question=m.Question(about="services")),
        m.BeatReply(node="node_1", term=1),
        m.ReceiveVolume(**COPY, settings=m.VolumeSettings()),
        submit(c.RemoveHost(id=ME)),
        submit(c.AddNode(name="node_1", host="h", port=None, capacity=1, host_id=ME)),
        submit(c.RemoveNode(name="node_1")),
    ],
    ids=lambda message: type(message).__name__,
)
def test_a_worker_can_run_replicas_and_read(message: Any) -> None:
    assert not refusal(ME, "cluster/0", message, place_of)
