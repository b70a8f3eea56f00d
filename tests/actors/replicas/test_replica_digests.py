"""An upgrade keeps the replicas that run, because it calculates the same digests for their stored specs."""

import msgspec
import pytest

from raftyard.actors.replicas.desired_replicas import RuntimeOffer, replicas_of
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values.records import AssignedTasks, Assignments, Template

# 0.9.0 has calculated these digests on Python 3.11. Each default is left out once, and stated once.
RELEASED = [
    ('"secrets": [{"target": "/key"}]', "dac1753b6e9edd4d"),
    ('"secrets": [{"target": "/key", "mode": 292}]', "59a81bc3ff694881"),
    ('"volumes": [{"target": "/data", "owner": {"uid": 9}}]', "03efbda98848f7d2"),
    ('"volumes": [{"target": "/data", "owner": {"uid": 9, "mode": 493}}]', "4feccf746b40e278"),
    ('"reservations": {"gpus": 1}', "ef0bdb20453df683"),
    ('"reservations": {"gpus": 1, "gpu_milli": 1000}', "0540ae7dc50f327b"),
]


def digest_of(stored: str) -> str:
    spec = msgspec.json.decode(f'{{"image": "db:1", {stored}}}', type=ServiceSpec)
    template = Template(service="db", number=1, version=1, spec=spec)
    run = AssignedTasks(service="db", first_slot=1, first_task=1, count=1, slots_per_replica=1, version=1)
    sent = msgspec.msgpack.encode(Assignments(node="node_0", version=1, runs=(run,), templates=(template,)))
    [replica], _ = replicas_of(msgspec.msgpack.decode(sent, type=Assignments), RuntimeOffer(kinds=("container",)))
    return replica.digest


@pytest.mark.parametrize(("stored", "digest"), RELEASED)
def test_a_stored_spec_has_the_digest_of_the_last_release(stored: str, digest: str) -> None:
    assert digest_of(stored) == digest
