"""Which containers of Docker Compose get the traffic of a service."""

import pytest

from raftyard.actors.runtimes.containers.compose_rivals import ComposeRivals

OF_COMPOSE = {
    "Id": "theirs",
    "Names": ["/shop-db-1"],
    "Created": 0,
    "State": "running",
    "NetworkSettings": {"Networks": {}},
    "Labels": {
        f"com.docker.compose.{name}": value
        for name, value in {"project": "shop", "service": "db", "oneoff": "False"}.items()
    },
}


@pytest.mark.parametrize(
    ("assigned", "own", "gets_traffic"),
    [
        ({"shop_db": 1}, [], True),
        ({"shop_db": 1}, ["exited"], True),
        ({"shop_db": 2}, ["running"], True),
        ({"shop_db": 1}, ["running"], False),
        ({"shop_web": 1}, [], False),
        ({}, [], False),
    ],
)
def test_only_a_container_to_which_a_replica_has_yielded_gets_traffic(assigned, own, gets_traffic):
    rivals = ComposeRivals()
    replicas = [{"Id": "ours", "State": state, "Labels": {"raftyard.service": "shop_db"}} for state in own]
    told = rivals.look(replicas, [OF_COMPOSE, {"Id": "plain", "Labels": None}], assigned)
    assert ("theirs" in [row["Id"] for row in told]) == gets_traffic
    assert [stray.name for stray in rivals.strays] == ([] if gets_traffic else ["shop-db-1"])
