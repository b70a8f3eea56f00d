"""The name by which the proxy knows a replica, which the request log and the status show."""

from msgspec.structs import replace
from wanted_replicas import wanted

from raftyard.actors.ingress.ports.serving_replicas import published_ports
from raftyard.actors.runtimes.interface import ObservedReplica
from raftyard.actors.state.specs.service import HostPort


def test_a_replica_in_the_additional_slot_of_a_release_has_the_number_that_ps_shows() -> None:
    replica = wanted(ports=(HostPort(published=8080, target=80, mode="ingress"),))
    replica = replace(replica, slot=3, other_number=2)
    seen = ObservedReplica(
        id="7", key=replica.key, kind="container", state="running", digest="d1", slot=3, address="172.17.0.2"
    )
    (port,) = published_ports([(replica, seen)], {}, {})
    assert [name for _, name in port.names] == ["shop_web.2"]
